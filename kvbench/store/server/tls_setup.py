"""Gives a member's server its TLS contexts."""

from kvbench.store.server.server_records import Server
from kvbench.store.server.settings import MemberSettings
from kvbench.tls.contexts import ClientContext, Context, ServerContext


def install_contexts(settings: MemberSettings, server: Server) -> list[Context]:
    """Make the contexts and enter their addresses. Keep the result while the server runs. Raises CredentialsError."""
    contexts: list[Context] = []
    for field, files in (("client_context", settings.client_tls), ("peer_context", settings.peer_tls)):
        if files.cert:
            contexts.append(ServerContext(files.cert, files.key, files.ca))
            server.state[field] = contexts[-1].address
    if settings.peer_tls.cert:
        cert, key, ca = settings.peer_tls
        for way, (host, _) in zip(server.ways, settings.addresses, strict=False):
            context = ClientContext(host, ca, cert, key)
            way["context"], way["server_name"] = context.address, context.server_name
            contexts.append(context)
    return contexts
