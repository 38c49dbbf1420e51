#!/bin/bash
# A finalized cluster counts the files of the latest release. A client of that release keeps
# working, is held to quotas, and has its dirty data in snapshots.
# lane: long
# parallel: yes
# timeout: 900
# shellcheck source=selftests/lib/tap.sh
. "$T_TOP/selftests/lib/tap.sh"
# shellcheck source=selftests/lib/cluster.sh
. "$T_TOP/selftests/lib/cluster.sh"
# shellcheck source=selftests/lib/kept.sh
. "$T_TOP/selftests/lib/kept.sh"
UPGRADE_FROM=0.1b
# shellcheck source=selftests/upgrade/lib.sh
. "$T_TOP/selftests/upgrade/lib.sh"
upgrade_begin

totals() { # DIR
	claudefs du --json "$1" | python3 -c 'import json, sys
t = json.load(sys.stdin)["usage"][0]
print(t["bytes"], t["files"], t["directories"])'
}
recount() { # DIR
	find "$1" -mindepth 1 -printf '%i %y %b\n' | sort -u |
		awk '$2 == "d" { dirs++; next } { files++; bytes += $3 * 512 } END { print bytes, files, dirs }'
}
store() { dd if=/dev/urandom of="$1" bs=1M count="$2" conv=fsync status=none 2>&1; } # FILE MIB

released cluster_start 1G
released cluster_mount old writeback_delay=600
mkdir -p old/data/{many,limited}
try "the release stores files" kept_fill old/data/tree
touch old/data/many/{1..2000}
cluster_sync old
kept_describe old/data/tree >old.wanted
cluster_stop
cluster_restart
cluster_mount a
like "$(claudefs du a 2>&1)" "claudefs cluster finalize" "totals need a finalized cluster"
try "the cluster is finalized" wait_for 60 claudefs cluster finalize "$CLUSTER_ADDR"
volumes_expect "its files are counted" "v['count'] == 1"
is "$(totals a/data)" "$(recount a/data)" "the totals equal a recount"
try "the released client still reads them" kept_matches old old/data/tree

read -r bytes files dirs < <(totals a/data)
head -c 3M /dev/urandom >dirty
exec 5>old/data/dirty
cat dirty >&5
is "$(totals a/data)" "$bytes $((files + 1)) $dirs" "it has a new file, whose data is dirty"
mkdir a/data/.snap/one
echo later >&5
exec 5>&-
try "it overwrites and removes the old files" kept_destroy old/data/tree
try "the snapshot has its dirty data" cmp dirty a/data/.snap/one/dirty
try "and the old files" kept_matches old a/data/.snap/one/tree

try "a quota is set" claudefs quota set a/data/limited --bytes 4M --inodes 3
try "the released client writes below it" store old/data/limited/fits 3
like "$(store old/data/limited/exceeds 2)" "No space left" "but not beyond its bytes"
touch old/data/limited/third
like "$(touch old/data/limited/fourth 2>&1)" "No space left|quota exceeded" "or its inodes"
read -r bytes files _ < <(totals a/data/limited)
is "$((bytes <= 4 << 20)) $files" "1 3" "the limits have held"
try "it can still delete" rm old/data/limited/{fits,exceeds}
try "and then write" store old/data/limited/again 3
cluster_sync old
is "$(totals a/data)" "$(recount a/data)" "the totals still equal a recount"
cluster_end
try "fsck" cluster_fsck
done_testing
