"""A gRPC server with a known throughput and share of failures: ``throttled_server.py PORT PUTS_PER_S FAIL_EVERY``."""

import asyncio
import sys
import time
from typing import Any

import grpc


class Throttled(grpc.GenericRpcHandler):
    """Answers every call with an empty message, and puts one after the other at a fixed rate."""

    def __init__(self, rate: int, fail_every: int) -> None:
        self.rate, self.fail_every = rate, fail_every
        self.free_at, self.puts = 0.0, 0

    def service(self, details: Any) -> Any:
        return grpc.unary_unary_rpc_method_handler(self.put if details.method.endswith("/Put") else self.other)

    async def other(self, request: bytes, context: Any) -> bytes:
        return b""

    async def put(self, request: bytes, context: Any) -> bytes:
        self.puts += 1
        if self.fail_every and self.puts % self.fail_every == 0:
            await context.abort(grpc.StatusCode.INTERNAL, "planted failure")
        self.free_at = max(self.free_at, time.monotonic()) + 1 / self.rate
        await asyncio.sleep(self.free_at - time.monotonic())
        return b""


async def serve(port: int, rate: int, fail_every: int) -> None:
    server = grpc.aio.server(handlers=[Throttled(rate, fail_every)])
    server.add_insecure_port(f"127.0.0.1:{port}")
    await server.start()
    await server.wait_for_termination()


if __name__ == "__main__":
    asyncio.run(serve(*map(int, sys.argv[1:])))
