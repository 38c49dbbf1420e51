"""bpftool_check.py DIRECTORY STATUS HOME OLD NEW: checks what the guide's commands printed.

Each numbered file in DIRECTORY has a command and its output. STATUS is that of /mnt/data. The
other arguments are the process IDs of the clients of /mnt/home, of a lazily unmounted /mnt/data,
and of the present one, which made seven directories and is being watched by top. Speaks TAP.
"""

import json
import re
import sys
from collections import Counter
from pathlib import Path

directory = Path(sys.argv[1])
status = json.loads(Path(sys.argv[2]).read_text())
home, old, new = map(int, sys.argv[3:6])
mounts = {home: "/mnt/home", old: "/mnt/data", new: "/mnt/data"}
outputs = dict(path.read_text().split("\n", 1) for path in directory.glob("[0-9]*"))
results = []


def check(got: object, wanted: object, what: str) -> None:
    results.append(got == wanted)
    print(f"{'ok' if results[-1] else 'not ok'} {len(results)} - {what}")
    if not results[-1]:
        print(f"# got {got!r}, wanted {wanted!r}")


def output(words: str) -> str:
    (command,) = (command for command in outputs if words in command)
    return outputs.pop(command)


def entries(words: str) -> dict[int, str]:
    """The entries of a listing, by ID."""
    found = re.findall(r"^(\d+): (.*(?:\n\t.*)*)", output(words), re.MULTILINE)
    return {int(number): text for number, text in found}


def rows(words: str) -> dict[str, dict[str, int]]:
    return {row["key"]["op"]: row["value"] for row in json.loads(output(words))}


def field(pattern: str, text: str) -> str:
    match = re.search(pattern, text)
    return match[1] if match else ""


shown = [json.loads(field(r"claudefs = (.*)", text)) for text in entries("prog show").values()]
check({s["pid"]: s["mountpoint"] for s in shown}, mounts, "prog show names each mount")
check(len({s["device"] for s in shown}), 3, "with a device of its own")
dumped = [each["elements"][0]["value"] for each in json.loads(output("claudefs_mount"))]
check(dumped, shown, "the maps `mount` say the same")

programs = json.loads((directory / "programs.json").read_text())
programs = [each for each in programs if "claudefs" in each.get("metadata", {})]
program_owner = {each["id"]: each["metadata"]["claudefs"]["pid"] for each in programs}
check(Counter(program_owner.values()), {home: 8, old: 8, new: 10}, "every program has its mount")
check({each["name"][:9] for each in programs}, {"claudefs_"}, "and the product's name")

btf_owner = {each["btf_id"]: program_owner[each["id"]] for each in programs}
map_owner = {number: program_owner[each["id"]] for each in programs for number in each["map_ids"]}
maps = json.loads((directory / "maps.json").read_text())
map_owner |= {m["id"]: btf_owner[m["btf_id"]] for m in maps if m.get("btf_id") in btf_owner}
names = {m["id"]: m.get("name", "") for m in maps}
named = {number for number, name in names.items() if name.startswith("claudefs_")}
check(named, {n for n in map_owner if ".rodata" not in names[n]}, "so has every map")

pinned: Counter[tuple[str, int]] = Counter()
for number, text in entries("--bpffs map show").items():
    if name := field(r"pinned /sys/fs/bpf/claudefs/([a-z-]+@?)\d*/maps/", text):
        pinned[name, map_owner[number]] += 1
wanted_pins = {("mnt-home", home): 14, ("mnt-data@", old): 14, ("mnt-data", new): 14}
check(pinned, wanted_pins, "map show gives each pinned map's directory")

answers = entries("claudefs_answer")
check(sorted(map_owner[n] for n in answers), sorted(mounts), "each mount has a struct_ops")
links = entries("link show").values()
linked = Counter(program_owner.get(int(field(r"prog (\d+)", text) or 0)) for text in links)
check([linked[pid] for pid in mounts], [7, 7, 9], "link show names the programs")
struct_ops = [field(r"map (\d+)", text) for text in links if text.startswith("struct_ops")]
check(len(struct_ops), 3, "and has the fast paths' links")
if any(struct_ops):  # bpftool 7.1 does not print it
    check(set(map(int, struct_ops)), set(answers), "with their maps")

lookup = rows("maps/hits")["lookup"]
counted = {key: status["tiers"]["bpf"][f"lookup_{key}"] for key in ("hit", "miss", "stale")}
counted["hit_percent"] = counted["hit"] * 100 // sum(counted.values())
check(lookup, counted, "hits has the counters of status")
check(lookup["hit"] >= 7, True, "which include the lookups")
mkdir = rows("maps/latency")["mkdir"]
check((mkdir["count"], mkdir["errors"]), (7, 0), "latency counts the new mount's mkdirs")
check(0 < mkdir["p50_us"] <= mkdir["p90_us"] <= mkdir["p99_us"], True, "with ordered percentiles")
check(0 < mkdir["mean_us"] <= mkdir["max_us"], True, "and a mean below the maximum")
check(list(outputs), [], "every command of the guide is checked")
print(f"1..{len(results)}")
