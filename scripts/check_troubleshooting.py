#!/usr/bin/python3
# SPDX-License-Identifier: MIT
"""check_troubleshooting.py TREE: compares the troubleshooting page with the messages of `health`.

A kind of message is a format string in one of the calls of PRODUCERS. An entry is a code span in
the first cell of a table row, below the page's heading "Health messages". It quotes the start of a
format, and must fit exactly one kind. For each value it has a PLACEHOLDER, or a string of the same
source file.
"""

import re
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

PAGE = "docs/guide/troubleshooting.md"
HEADING = "\n## Health messages\n"
ARGUMENT = r"(?:[^,()]|\((?:[^()]|\([^()]*\))*\))+,"
# The files, and a pattern for the start of each call in them, up to the argument with the format.
PRODUCERS = (
    ("server/**/*.c", rf"cfs_notes_add\({ARGUMENT}{ARGUMENT}"),
    ("server/cluster/health/*.c", r"json_(?:sprintf|string)\("),
    ("server/cluster/health/*.c", rf"add_problem\({ARGUMENT}{ARGUMENT}"),
    ("server/cluster/health/*.c", rf"cfs_health_bare_report\({ARGUMENT}"),
    ("server/cluster/health/health.c", rf"snprintf\({ARGUMENT}{ARGUMENT}"),
    ("server/cluster/map/maintenance.c", r"json_sprintf\("),
    ("server/cluster/nodes/encryption.c", r"json_sprintf\("),
    ("server/cluster/outlook/advice.c", rf"WARN\({ARGUMENT}"),
    ("server/s3/report.c", rf"describe\({ARGUMENT}{ARGUMENT}"),
    ("server/s3/*.c", rf"snprintf\(\s*\w+->text,{ARGUMENT}"),
    ("user/s3/credentials.c", rf"snprintf\(warning,{ARGUMENT}"),
    ("tools/claudefs/cmd_health.c", rf"bare_report\({ARGUMENT}{ARGUMENT}"),
)
VALUE = "*"
# Two prefixes of other messages, the state of a file, and a warning of `shard remove`.
NOT_MESSAGES = {
    "server *: *",
    "shard *: *",
    "unreachable",
    "*; --force destroys all its volumes, with their snapshots and trash",
}
LITERAL = r'"(?:[^"\\\n]|\\.)*"'
PIECE = rf"{LITERAL}|\b[A-Z]\w+\b"
INTEGER_MACRO = r"PRI\w+|JSON_INTEGER_FORMAT"
CONVERSION = r"%[-+#\d.*]*[hlzj]*[a-zA-Z%]"
PLACEHOLDER = r"\b(?:N|ID|NAME|PATH|DATE|TIME|LAYOUT|TARGET|REASON)\b|\.\.\."

Words = tuple[str, ...]


class Kind(NamedTuple):
    path: Path
    words: Words
    values: set[Words]  # what an entry may have in the place of a value


def read_source(path: Path) -> str:
    return path.read_text(encoding="utf-8").replace("\\\n", "")


def text_macros(tree: Path) -> dict[str, str]:
    macros: dict[str, str] = {}
    for path in (*tree.glob("server/**/*.[ch]"), *tree.glob("include/**/*.h")):
        macros.update(re.findall(rf"#define (\w+)((?:[ \t]+(?:{PIECE}))+)", read_source(path)))
    return macros


def expand(pieces: str, macros: dict[str, str]) -> str:
    """Joins adjacent string literals and macros, as the compiler does."""
    text = ""
    for piece in re.findall(PIECE, pieces):
        if piece.startswith('"'):
            text += piece[1:-1]
        elif re.fullmatch(INTEGER_MACRO, piece):
            text += "d"
        elif piece in macros:
            text += expand(macros[piece], macros)
        else:
            sys.exit(f"cannot find the text of the macro {piece}")
    return text


def words(text: str) -> Words:
    """Drops punctuation, and values that are attached to a word, such as a plural's ending."""
    return tuple(word.strip(VALUE) or VALUE for word in re.findall(r"[\w*]+", text))


def messages(tree: Path) -> Iterator[tuple[str, Kind]]:
    macros = text_macros(tree)
    for files, call in PRODUCERS:
        for path in sorted(tree.glob(files)):
            source = read_source(path)
            strings = [text for text in re.findall(LITERAL, source) if "%" not in text]
            values = {words(text) for text in (VALUE, *strings) if words(text)}
            for pieces in re.findall(rf"{call}((?:\s*(?:{PIECE}))+)", source):
                text = expand(pieces, macros)
                text = re.sub(CONVERSION, lambda found: "%" if found[0] == "%%" else VALUE, text)
                if re.search("[A-Za-z]", text) and text not in NOT_MESSAGES:
                    yield text, Kind(path.relative_to(tree), words(text), values)


def entries(tree: Path) -> Iterator[str]:
    tables = (tree / PAGE).read_text(encoding="utf-8").partition(HEADING)[2]
    for cell in re.findall(r"^\|([^|]+)\|", tables, re.MULTILINE):
        yield from re.findall(r"`([^`]+)`", cell)


def remainders(quoted: Words, form: Words, values: set[Words]) -> Iterator[Words]:
    """Yields the rest of the format, for each way in which it can start with the quoted words."""
    if not quoted:
        yield form
    elif form:
        for start in values if form[0] == VALUE else {form[:1]}:
            if quoted[: len(start)] == start:
                yield from remainders(quoted[len(start) :], form[1:], values)


def kinds_of(entry: str, kinds: dict[str, Kind]) -> list[str]:
    """An entry that quotes a whole format does not stand for longer ones."""
    quoted = words(re.sub(PLACEHOLDER, VALUE, entry))
    rests = {text: set(remainders(quoted, kind.words, kind.values)) for text, kind in kinds.items()}
    return [text for text in kinds if () in rests[text]] or [text for text in kinds if rests[text]]


def problems(tree: Path) -> Iterator[str]:
    kinds = dict(messages(tree))
    unexplained = dict(kinds)
    for entry in entries(tree):
        found = kinds_of(entry, kinds)
        if len(found) == 1:
            unexplained.pop(found[0], None)
        else:
            yield f"{PAGE}: {len(found)} messages start with: {entry}"
    for text, kind in unexplained.items():
        yield f"{kind.path}: no entry for: {text}"


if __name__ == "__main__":
    sys.exit("\n".join(problems(Path(sys.argv[1]))) or 0)
