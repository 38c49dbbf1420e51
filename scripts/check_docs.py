#!/usr/bin/python3
# SPDX-License-Identifier: MIT
"""check_docs.py FILE...: reports broken relative links and anchors, and lines over 100 columns.

Table rows and the synopsis of a manual page cannot be wrapped, and may be longer.
"""
import functools
import re
import sys
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import unquote, urlsplit

from markdown_it import MarkdownIt
from markdown_it.token import Token

COLUMNS = 100
Problem = tuple[int, str]


@functools.cache
def parse(page: Path) -> list[Token]:
    return MarkdownIt().enable("table").parse(page.read_text(encoding="utf-8"))


def anchors(page: Path) -> set[str]:
    """The anchors that GitHub gives the headings; a repeated one is numbered."""
    found: set[str] = set()
    tokens = parse(page)
    for token, inline in zip(tokens, tokens[1:]):
        if token.type != "heading_open":
            continue
        text = "".join(child.content for child in inline.children or [])
        anchor = base = re.sub(r"[^\w -]", "", text.lower()).replace(" ", "-")
        repeats = 0
        while anchor in found:
            repeats += 1
            anchor = f"{base}-{repeats}"
        found.add(anchor)
    return found


def broken_links(page: Path) -> Iterator[Problem]:
    line = 1
    for token in parse(page):
        line = token.map[0] + 1 if token.map else line
        for child in token.children or []:
            link = str(child.attrs.get("href") or child.attrs.get("src") or "")
            url = urlsplit(link)
            if not link or url.scheme or url.netloc:
                continue
            target = page.parent / unquote(url.path) if url.path else page
            if not target.exists():
                yield line, f"{link}: no such file"
            elif url.fragment and target.suffix == ".md":
                if unquote(url.fragment) not in anchors(target):
                    yield line, f"{link}: no such heading"


def long_lines(page: Path) -> Iterator[Problem]:
    synopsis = False
    for number, line in enumerate(page.read_text(encoding="utf-8").splitlines(), 1):
        if page.suffix == ".scd" and line.startswith("# "):
            synopsis = line == "# SYNOPSIS"
        # In a manual page, leading tabs are markup.
        width = len(line.lstrip("\t"))
        if width > COLUMNS and not synopsis and not line.lstrip().startswith("|"):
            yield number, f"{width} columns"


def main(pages: list[Path]) -> int:
    status = 0
    for page in pages:
        problems = list(long_lines(page))
        if page.suffix == ".md":
            problems += broken_links(page)
        for line, text in sorted(problems):
            print(f"{page}:{line}: {text}")
            status = 1
    return status


if __name__ == "__main__":
    sys.exit(main([Path(name) for name in sys.argv[1:]]))
