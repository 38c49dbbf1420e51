"""One process of the system search that touches the file system. It gives up root before it works."""

import argparse
import ctypes
import os
import signal
from pathlib import Path

import tree
from access import Access, MountAccess
from access_library import LibraryAccess
from access_nfs import NfsAccess
from history import Recorder, View
from jobs import Board, Reader, User

PR_SET_PDEATHSIG = 1


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("task", choices=("populate", "work", "inspect"))
    parser.add_argument("directory", type=Path, help="of the seed")
    parser.add_argument("name")
    parser.add_argument("client")
    way = parser.add_mutually_exclusive_group(required=True)
    way.add_argument("--mount", metavar="DIRECTORY")
    way.add_argument("--library", nargs=4, metavar=("FILE", "SERVERS", "CACHE", "TLS"))
    way.add_argument("--nfs", type=int, metavar="PORT")
    parser.add_argument("--uid", type=int, default=0)
    parser.add_argument("--seed", default="")
    parser.add_argument("--traits", nargs="*", default=[])
    parser.add_argument("--view", type=View, default=View.LIVE)
    parser.add_argument("--as-of", type=float, nargs="*", default=[], metavar="TIME")
    return parser.parse_args()


def connect_as_user(options: argparse.Namespace) -> Access:
    library = ctypes.CDLL(options.library[0]) if options.library else None
    os.umask(0)
    os.setgroups([])
    os.setgid(options.uid)
    os.setuid(options.uid)
    if library:
        return LibraryAccess(library, f"/{tree.VOLUME}", f"/{options.client}", *options.library[1:])
    return NfsAccess(options.nfs, options.name) if options.nfs else MountAccess(options.mount)


def become_job() -> None:
    """Each user has a login session of its own, which ends with the search."""
    os.setsid()
    ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, signal.SIGKILL)


def main(options: argparse.Namespace) -> None:
    if options.task == "populate":
        tree.populate(Path(options.mount))
        return
    recorder = Recorder(options.directory / "history", options.name, options.client)
    recorder.view, recorder.as_of = options.view, options.as_of
    board = Board(options.directory / "board")
    access = connect_as_user(options)
    if options.task == "work":
        become_job()
        User(access, recorder, board, options.seed, options.traits).work(options.directory / "stop")
    else:
        results = [path for paths in board.results() for path in paths]
        Reader(access, recorder).inspect(results, only_unchanging=options.view == View.BACKUP)


if __name__ == "__main__":
    main(parse())
