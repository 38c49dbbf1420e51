"""URLs of the form claudefs://HOST[:PORT][,HOST[:PORT]...]/PATH. Paths are not percent-encoded."""

import os

SCHEME = "claudefs://"
StrPath = str | os.PathLike[str]


def split(url: StrPath) -> tuple[str, str]:
    """Return the servers, which may be "", and the absolute path of a URL or a path."""
    servers, path = "", os.fsdecode(url)
    if path.startswith(SCHEME):
        servers, _, path = path.removeprefix(SCHEME).partition("/")
    return servers, "/" + path.strip("/")


def path_of(url: StrPath) -> str:
    """Return the absolute path of a URL or a path."""
    return split(url)[1]
