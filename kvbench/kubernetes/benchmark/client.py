"""Writes objects of any kind. Their paths come from the API server's discovery."""

import json
import threading
from http import HTTPStatus

from kvbench.config.api_objects import Content
from kvbench.control.manifests import compact
from kvbench.targets.kubernetes_api import Access, ApiError, Caller


class Client:
    """Has a connection for each thread that uses it. Calls raise ApiError, OSError or HTTPException."""

    def __init__(self, access: Access) -> None:
        self.access = access
        self._callers: dict[int, Caller] = {}
        self._paths: dict[tuple[str, str], str] = {}
        self._namespaces: set[str] = set()

    @property
    def caller(self) -> Caller:
        """This thread's connection."""
        thread = threading.get_ident()
        if thread not in self._callers:
            self._callers[thread] = Caller(self.access)
        return self._callers[thread]

    def send(self, method: str, path: str, content: Content | None = None, ignore: int = 0) -> Content:
        """The answer to a request. ``ignore``: a status that is no error."""
        request = method, path, None if content is None else compact(content).encode()
        try:
            status, body = self.caller.call(*request)
        except ConnectionError:  # The server closes connections that were idle.
            status, body = self.caller.call(*request)
        if status >= HTTPStatus.BAD_REQUEST and status != ignore:
            raise ApiError(status, body)
        return dict(json.loads(body)) if status != ignore else {}

    def collection(self, content: Content, namespace: str = "") -> str:
        """Where objects like this one are created. Creates the namespace if they need one."""
        version, kind = content.get("apiVersion", "v1"), content["kind"]
        if (version, kind) not in self._paths:
            group = f"/apis/{version}" if "/" in version else f"/api/{version}"
            for each in self.send("GET", group, ignore=HTTPStatus.NOT_FOUND).get("resources", ()):
                if "/" not in each["name"]:
                    scope = "/namespaces/{}" if each["namespaced"] else ""
                    self._paths[version, each["kind"]] = f"{group}{scope}/{each['name']}"
        if (version, kind) not in self._paths:
            problem = f"it has no {kind} in {version}; use the version of Kubernetes that the file comes from"
            raise ApiError(HTTPStatus.NOT_FOUND, problem.encode())
        if "{}" in self._paths[version, kind]:
            self.create_namespace({"metadata": {"name": namespace}})
        return self._paths[version, kind].format(namespace)

    def path(self, content: Content, namespace: str = "") -> str:
        """The path of a named object."""
        metadata = content["metadata"]
        return f"{self.collection(content, namespace or metadata.get('namespace', ''))}/{metadata['name']}"

    def create_namespace(self, content: Content) -> None:
        """Create a namespace unless it exists."""
        if content["metadata"]["name"] not in self._namespaces:
            self.send("POST", "/api/v1/namespaces", content, ignore=HTTPStatus.CONFLICT)
            self._namespaces.add(content["metadata"]["name"])

    def create(self, content: Content, namespace: str = "") -> Content:
        """Returns the object as it was stored. A field that this version lacks is an error."""
        return self.send("POST", f"{self.collection(content, namespace)}?fieldValidation=Strict", content)

    def set_status(self, content: Content, status: Content) -> None:
        """Merge ``status`` into that of a stored object."""
        self.send("PATCH", f"{self.path(content)}/status", {"status": status})

    def delete(self, path: str) -> None:
        """Delete an object if it is still there."""
        self.send("DELETE", path, ignore=HTTPStatus.NOT_FOUND)

    def close(self) -> None:
        """Close all connections."""
        for caller in self._callers.values():
            caller.close()
