#!/bin/bash
# The files of a release without totals are counted after the migration, and quotas then hold.
# lane: long
# parallel: yes
# timeout: 900
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/kept.sh"
UPGRADE_FROM=0.1b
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
released cluster_mount old
mkdir -p old/data/{many,limited}
try "the release stores files" kept_fill old/data/tree
touch old/data/many/{1..2000}
cluster_sync old
kept_describe old/data/tree >old.wanted
cluster_umount old
cluster_stop
cluster_restart
cluster_mount a
volumes_expect "its files are counted" "v['count'] == 1"
is "$(totals a/data)" "$(recount a/data)" "the totals equal a recount"
mkdir a/data/.snap/one
try "they are overwritten and removed" kept_destroy a/data/tree
try "a snapshot keeps them" kept_matches old a/data/.snap/one/tree
try "a quota is set" claudefs quota set a/data/limited --bytes 4M
like "$(store a/data/limited/exceeds 6)" "quota exceeded" "and holds"
cluster_sync a
is "$(totals a/data)" "$(recount a/data)" "the totals still equal a recount"
cluster_end
try "fsck" cluster_fsck
done_testing
