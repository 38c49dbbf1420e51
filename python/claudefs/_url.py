"""URLs of the form claudefs://HOST[:PORT][,HOST[:PORT]...]/PATH. Paths are not percent-encoded."""

import os

SCHEME = "claudefs://"
StrPath = str | os.PathLike[str]
_DEFAULT_PORT = 9510


class StrippedUrl(str):
    """The path of a URL, which remembers the servers. fsspec gives a whole list to the first URL's file system."""

    servers = ""


def split(url: StrPath) -> tuple[str, str]:
    """Return the servers, which may be "", and the absolute path of a URL or a path."""
    servers, path = url.servers if isinstance(url, StrippedUrl) else "", os.fsdecode(url)
    if path.startswith(SCHEME):
        servers, _, path = path.removeprefix(SCHEME).partition("/")
    return servers, "/" + path.strip("/")


def path_of(url: StrPath) -> str:
    """Return the absolute path of a URL or a path."""
    return split(url)[1]


def strip(url: StrPath) -> str:
    """As path_of(), but path_on() can still check the result."""
    servers, path = split(url)
    if not servers:
        return path
    stripped = StrippedUrl(path)
    stripped.servers = servers
    return stripped


def _addresses(servers: str) -> set[str]:
    return {each.removesuffix(f":{_DEFAULT_PORT}") for each in servers.lower().split(",")}


def share_a_server(first: str, second: str) -> bool:
    """Return whether two lists of servers name one cluster. Aliases are not resolved."""
    return first == second or not _addresses(first).isdisjoint(_addresses(second))


def path_on(servers: str, url: StrPath) -> str:
    """As path_of(), but raise ValueError for a URL that names none of these servers."""
    named, path = split(url)
    if named and not share_a_server(named, servers):
        raise ValueError(f"{path!r} is on {named!r}, but this file system is on {servers!r}")
    return path
