#!/bin/bash
# A rebuild that cannot fit takes neither the trash nor reserved space, and df stays true.
# lane: long
# parallel: yes
# timeout: 240
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/tolerance/lib.sh"

racks_found a a b 'down_out_seconds = 2'
racks_offer 4 'role = storage' 'rack = b'
try "the racks become equal" node add 127.0.0.1:9514
try "the cluster settles" wait_for 60 nodes_settled
try "a volume" claudefs volume create a/v
try "with a trash" claudefs trash on a/v
try "and a file" racks_write a/v/old 1
racks_fill 52
try "space is reserved" fallocate -l 16M a/reserved
rm a/v/old/*

servers_stop 4
racks_expect "the rebuild stops" \
	'"recovery is blocked" in str(h["problems"]) and not h["recovery"]["dirty_groups"]'
sleep 6 # longer than down_out_seconds, and many passes over the trash
is "$(health_value 1 'h["volumes"]["trash_entries"]')" 1 "the trash is complete"
like "$(node remove --force --dry-run 4)" "would not fit" "the rebuild cannot be forced"

free=$(racks_df avail)
head -c "$((free + 30))M" /dev/urandom >source
# A write needs a grant of four times its size, so small ones reach the end.
accepted=$(LC_ALL=C dd if=source of=a/burst bs=128k 2>&1 | awk '/copied/ { print $1 }')
diag "df had $free of $(racks_df size) MiB free, and $((accepted >> 20)) MiB were accepted"
# A segment of these small targets counts as 7.5 MiB, and holds seven objects of 1 MiB.
# Rounding and the last grant account for 2 MiB.
try "the free space can be written" test $((accepted >> 20)) -ge $((free * 14 / 15 - 2))
try "and synced" sync a/burst
try "so can the reservation" dd if=source of=a/reserved bs=1M count=16 conv=notrunc,fsync
cluster_mount b
try "no accepted byte is lost" cmp -n "$accepted" source b/burst
cluster_umount b
server_start 4
racks_end
