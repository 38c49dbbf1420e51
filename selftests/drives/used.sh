#!/bin/bash
# A format erases foreign signatures, and doctor names one that is left. An enlarged disk is shown,
# and the guide's steps gain its space.
# lane: ci
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
. "$T_TOP/selftests/lib/mistakes.sh"
servers_begin
CLUSTER_ADDR=127.0.0.1:9511
PATH=$T_BIN:$PATH:/usr/sbin:/sbin

sign() { # FILE TEXT OFFSET
	printf '%b' "$2" | dd of="$1" bs=1 seek="$3" conv=notrunc status=none
}
sign_raid() { sign "$1" 'Intel Raid ISM Cfg Sig. 1.0.00' $((256 * 1024 * 1024 - 1024)); }
signatures() { wipefs --noheadings --output TYPE "$1" | sort -u | xargs; }
listed() { claudefs target ls "$CLUSTER_ADDR" | grep -Eq "$1"; }

truncate -s 256M used.img
mkswap used.img 2>/dev/null >&2
sign_raid used.img
sign used.img '\x0d\xd0\x01\xc0' $((1024 * 1024))
is "$(signatures used.img)" "VMFS_volume_member isw_raid_member swap" "a disk has three signatures"
try "it is formatted" claudefs format --force used.img
is "$(signatures used.img)" "" "none is left"

for extra in 512 1024 3584 3700; do
	size=$((256 * 1024 * 1024 + extra))
	truncate -s "$size" odd.img
	sign odd.img 'Intel Raid ISM Cfg Sig. 1.0.00' $((size / 512 * 512 - 1024))
	like "$(claudefs format odd.img 2>&1)" 'holds isw_raid' "with $extra odd bytes, one is found"
	try "it is formatted" claudefs format --force odd.img
	is "$(stat -c %s odd.img):$(signatures odd.img)" "$size:" "its size stays, and none is left"
	rm odd.img
done

two_disks 1 ''
sign_raid 1.img
truncate -s 768M 1.data
server_start 1
health_expect healthy 0 1
report=$(claudefs doctor --config 1.conf 2>&1 | tr -s '\n ' ' ')
like "$report" '1\.img has a isw_raid_member signature.*target replace' "doctor names a leftover"
lacks "and not a clean target" '1\.data has a' echo "$report"

write_files old
try "target ls shows the unused space" wait_for 30 listed '^101 .* 512\.0 MiB '
try "the target is drained" claudefs target drain 101 "$CLUSTER_ADDR"
try "and becomes empty" wait_for 60 listed '^101 .*drained'
try "it is removed" claudefs target remove --config 1.conf 101
configure 1 1.img
try "its disk is added again" claudefs target add --config 1.conf --force "$T_DIR/1.data"
try "with its whole size" wait_for 30 listed ' [5-7][0-9]{2}\.[0-9] MiB +[5-7][0-9]{2}\.[0-9] MiB '
lacks "nothing is unused" unused claudefs target ls "$CLUSTER_ADDR"
nodes_verify "the disk has grown"
servers_stop 1
done_testing
