"""Fixtures and TAP output. The cases in selftests/python start the servers and run these tests."""

import subprocess
import sys
import textwrap
import uuid

import fsspec
import pytest

from support import SERVERS


@pytest.fixture
def fs():
    return fsspec.filesystem("claudefs", servers=SERVERS)


@pytest.fixture
def top(fs):
    path = f"/{uuid.uuid4().hex}"
    fs.mkdir(path)
    return path


@pytest.fixture
def url(fs, top):
    return fs.unstrip_protocol(top)


@pytest.fixture
def start(top):
    """Starts a program with `fs` rooted at `top`, and waits until it calls ready(), which awaits its input."""
    children = []

    def start_child(code):
        prelude = f"""
            import claudefs, os, signal, sys
            signal.signal(signal.SIGINT, signal.default_int_handler)
            fs = claudefs.ClaudeFileSystem({SERVERS!r}, root={top!r}, timeout=None, local_reads=False)
            def ready():
                print("ready", flush=True)
                sys.stdin.readline()
        """
        command = [sys.executable, "-c", textwrap.dedent(prelude) + textwrap.dedent(code)]
        children.append(subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))
        assert children[-1].stdout.readline() == "ready\n"
        return children[-1]

    yield start_child
    for child in children:
        child.kill()
        child.wait()


def pytest_terminal_summary(terminalreporter):
    forms = {
        "passed": "ok {} - {}",
        "skipped": "ok {} - {} # SKIP",
        "failed": "not ok {} - {}",
        "error": "not ok {} - {}",
    }
    results = [(form, report) for kind, form in forms.items() for report in terminalreporter.stats.get(kind, [])]
    for number, (form, report) in enumerate(results, 1):
        terminalreporter.write_line(form.format(number, report.nodeid.rpartition("tests/")[2]))
    terminalreporter.write_line(f"1..{len(results)}")
