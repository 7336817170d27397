"""Replaces the names in keys by numbers."""

from kvbench.load.resource_types import RESOURCE_TYPES, ROOTS, STORED_AS

API_NAMES = {stored: name for name, stored in STORED_AS.items()}


def _parts(key: bytes) -> list[str]:
    return key.decode("latin-1").removeprefix("/").split("/")


def _resource_depth(parts: list[str]) -> int:
    """How many leading parts name the key's resource. Outside Kubernetes, that is the top directory."""
    if len(parts) < 3 or (parts[0] not in ROOTS and parts[1] not in RESOURCE_TYPES):
        return min(len(parts) - 1, 1)
    return 3 if len(parts) > 3 and ("." in parts[1] or parts[1] == "services") else 2


def is_kubernetes_key(key: bytes) -> bool:
    """Whether the key is laid out like one of kube-apiserver's."""
    return _resource_depth(_parts(key)) > 1


def resource_prefix(key: bytes) -> bytes:
    """What all keys of the same resource begin with."""
    return key[: len(key) - len(key.split(b"/", _resource_depth(_parts(key)) + key.startswith(b"/"))[-1])]


class Anonymiser:
    """Numbers names in order of appearance, and pads each number with zeros to the length of its name."""

    def __init__(self) -> None:
        self._numbers: dict[tuple[str, bool, bool], int] = {}

    def key(self, key: bytes, is_prefix: bool = False) -> str:
        """The anonymous form, without a leading slash. A prefix must end in a slash, and keeps it."""
        parts = _parts(key)
        depth = _resource_depth(parts)
        is_built_in = "/".join(parts[1:depth]) in RESOURCE_TYPES
        is_relative = not key.startswith(b"/")
        for position, part in enumerate(parts[:-1] if is_prefix else parts):
            is_public = is_built_in if position else part in ROOTS and not is_relative
            if position >= depth or not is_public:
                # A key never shares its number with a directory: ZooKeeper cannot delete a znode that has children.
                name = part, position == len(parts) - 1, position == 0 and is_relative
                parts[position] = str(self._numbers.setdefault(name, len(self._numbers))).zfill(len(part))
        return "/".join(parts)

    def resource(self, prefix: bytes) -> str:
        """A label for a ``resource_prefix``."""
        parts = self.key(prefix, is_prefix=True).split("/")[:-1]
        stored = "/".join(parts[1:])
        if stored in RESOURCE_TYPES:
            return API_NAMES.get(stored, parts[-1])
        return "-".join(["other", *(str(int(part)) for part in parts if part.isdigit())])
