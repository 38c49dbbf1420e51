"""json_print.py NAME EXPRESSION: prints a Python expression over the JSON on standard input.

The document is called NAME, and M is a mebibyte. The cases run this thousands of times, so it
calls the scanner behind json.load() directly: importing json takes twice as long as all the rest.
"""
import _json
import sys


class Settings:
    """What json.JSONDecoder passes to the scanner by default."""

    strict = True
    object_hook = object_pairs_hook = None
    parse_int = int
    parse_float = parse_constant = float


def parse(text: str) -> object:
    try:
        document, end = _json.make_scanner(Settings)(text, 0)
    except Exception:  # noqa: BLE001 - the types differ between Python versions
        end = None
    if end != len(text):
        sys.exit(f"not a JSON document: {text[:200]!r}")
    return document


name, expression = sys.argv[1:]
eval(f"print({expression})", {name: parse(sys.stdin.read().strip()), "M": 1 << 20})
