#!/bin/bash
# bpf_opens.sh MODULE PART...: runs in the guest: opens that the BPF program answers. Speaks TAP.
. "$T_TOP/selftests/lib/vm_guest.sh"
guest_modules fuse && guest_scratch scratch /mnt && mkdir /mnt/t && cd /mnt/t || exit 1
export T_DIR=/mnt/t T_ISOLATED='' T_START_SECONDS=120
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/vm_bpf.sh"
FILES=300 # more than the smallest map holds
LEASE_MS=20000

requests() { # MOUNT [REGEX]: that have reached its daemon
	state "$1" | sed 's/.*"fuse":{\([^}]*\)}.*/\1/' | tr , '\n' |
		awk -F: -v kinds="${2:-open|flush|release|read|lookup|getattr|statx|getxattr}" \
			'$1 ~ "^\"(" kinds ")\"$" {n += $2} END {print n + 0}'
}
answered() { tier "$1" | sed -n "s/.*\"$2_hit\":\([0-9]*\).*/\1/p"; } # MOUNT OPERATION
table() { cat /sys/fs/bpf/claudefs/*-"$1"/opens; }
has_no_descriptor() { ! table "$1" | awk 'NR > 1 && $2' | grep .; }
epoch() { (cd "$1/d" && xargs cat <"$T_DIR/names") | cmp - contents; }
warm_mount() { # NAME OPTIONS
	cluster_mount "$1" "bpf=on,$2"
	wait_for 20 state "$1"
	try "$1: a cold epoch" epoch "$1"
	wait_for 20 has_released "$1"
}
has_released() { [ "$(requests "$1" release)" -ge $FILES ]; }
races() { # MOUNT [CHECK...]
	local before
	before=$(answered "$1" open)
	tap_from env HERE="$T_DIR/$1" OTHER="$T_DIR/b" "$T_PROGS/open_races" "$T_DIR/$1/races" "${@:2}"
	try "$1: the program has answered opens" test "$(answered "$1" open)" -gt "$before"
	try "$1: no descriptor is left" wait_for 20 has_no_descriptor "$1"
}

is_read_today() { "$T_BIN/claudefs" sync a && [ "$(find "$1" -atime -1)" ]; } # FILE
is_offered() { table a | grep -q "^$(stat -c %i "$1") .* yes "; } # FILE

part_atime() {
	local before
	touch -a -d '90 days ago' b/d/1
	dd if=a/d/1 of=/dev/null iflag=noatime status=none
	fails "O_NOATIME moves no access time" "" is_read_today a/d/1
	cat a/d/1 >/dev/null
	try "a read of a file that was offered before does" is_read_today a/d/1

	cat a/d/{2,3} >/dev/null
	before=$(answered a open)
	exec 3<a/d/2
	is "$(answered a open)" $((before + 1)) "the program opens a file"
	date -s '2 days' >/dev/null
	try "... which stays in use for days" wait_for 60 is_read_today a/d/2
	exec 3<&-
	fails "the other offers have expired" "" is_offered a/d/3
	fails "... without an access" "" is_read_today a/d/3
	cat a/d/3 >/dev/null
	try "... so the next read is recorded" is_read_today a/d/3
	try "... and renews the offer" is_offered a/d/3
	epoch a
	"$T_BIN/claudefs" sync a
	before=$(requests a open)
	try "an epoch after the report" epoch a
	is "$(requests a open)" "$before" "... sends the client no OPEN"
}

part_epoch() {
	local before pid
	before=$(requests a)
	try "a warm epoch" epoch a
	is $(($(number requests a) - before)) 0 "... sends the client no request"
	is "$(answered a open) $(answered a flush) $(answered a release)" "$FILES $FILES $FILES" "... the program answers them"
	pid=$(cluster_pid a)
	suspend_pid "$pid"
	try "... also while the client is stopped" timeout 20 cat a/d/{1..100}
	kill -CONT "$pid"

	exec 3<a/d/1 4<a/d/1
	like "$(table a | grep "^$(stat -c %i a/d/1) ")" " 2 yes no no$" "the table counts descriptors"
	is "$(table a | grep -c ' yes no no$')" $FILES "... and lists the offered files"
	before=$(answered a ioctl)
	try "a file is no terminal" test ! -t 3
	is "$(answered a ioctl)" $((before + 1)) "... which the program answers"
	try "the map is pinned" test -e /sys/fs/bpf/claudefs/*-a/maps/opens
	exec 3<&- 4<&-
	like "$("$T_BIN/claudefs" top --once a)" "opens: .*BPF $((FILES + 102)) " "top shows the opens"
	echo 1 >/proc/sys/vm/drop_caches
	before=$(requests a open)
	try "an epoch without the kernel's pages" epoch a
	is $(($(number requests a open) - before)) 0 "... still needs no OPEN"
	try "... and leaves no descriptor" wait_for 20 has_no_descriptor a
	try "warmup works on files that the program opens" "$T_BIN/claudefs" warmup a/d/{101..110}
}

part_races() { races a; }

read_cold() { echo 1 >/proc/sys/vm/drop_caches && cat <&3; }
part_ends() {
	local reader
	(until [ -e stop ]; do cat a/d/{5..20} >/dev/null || exit; done) &
	reader=$!
	exec 3<a/d/2
	try "the program is switched off" "$T_BIN/claudefs" fastpath a bpf off
	is "$(read_cold)" 2 "... a descriptor goes on"
	exec 3<&-
	try "... and on again" "$T_BIN/claudefs" fastpath a bpf on

	exec 3<a/d/3
	try "the client is evicted" "$T_BIN/claudefs" client evict \
		"$(state a | sed 's/.*"session":\([0-9]*\),.*/\1/')" "$CLUSTER_ADDR"
	wait_for 60 grep -q "closed session" client-a.log
	echo x | dd of=b/d/3 conv=notrunc status=none
	is "$(cat <&3)" x "... a descriptor sees a later write"
	echo 3 | dd of=b/d/3 conv=notrunc status=none
	exec 3<&-
	touch stop
	wait $reader
	is $? 0 "a reader met no error meanwhile"
	try "no descriptor is left" wait_for 20 has_no_descriptor a
}

part_backlog() {
	local name before
	warm_mount queued uring=on
	mountpoint -q /sys/fs/fuse/connections || mount -t fusectl none /sys/fs/fuse/connections
	for name in a queued; do
		try "$name: an epoch" epoch $name
		tap_from /usr/bin/python3 -IS "$T_TOP/selftests/fast-paths/guest/bpf_backlog.py" flood $name/d/{31..40}
		try "$name: no descriptor is left" wait_for 20 has_no_descriptor $name
		before=$(answered $name open)
		tap_from /usr/bin/python3 -IS "$T_TOP/selftests/fast-paths/guest/bpf_backlog.py" hold $name/d/{31..40}
		try "$name: ... most of which the program has opened" test $(($(answered $name open) - before)) -gt 1500
	done
	cluster_umount queued
}

part_variants() {
	local before
	warm_mount small uring=off,bpf_mem=64K
	try "with a full map: a warm epoch" epoch small
	is $(($(answered small open) + $(requests small open))) $((2 * FILES)) "... the client opens the other files"
	try "... which exist" test "$(requests small open)" -gt $FILES
	cluster_umount small

	warm_mount local uring=off,local_lock=all
	try "with local locks: a warm epoch" epoch local
	is "$(answered local open) $(($(answered local flush) + $(requests local flush)))" "$FILES 0" "... needs no FLUSH"
	cluster_umount local

	warm_mount ring uring=on
	before=$(requests ring)
	try "with io_uring: a warm epoch" epoch ring
	wait_for 20 has_no_descriptor ring
	is $(($(requests ring) - before)) $FILES "... sends one RELEASE for each file"
	races ring flock unlink race_write race_unlink
	cluster_umount ring

	warm_mount kept persist
	exec 3<kept/d/4
	try "a persistent mount's client is replaced" "$T_BIN/claudefs" upgrade kept
	is "$(read_cold)" 4 "... a descriptor goes on"
	exec 3<&-
	cluster_umount kept

	cluster_mount cto bpf=on,uring=off,cache=cto
	races cto own_write race_truncate
	cluster_umount cto
	try "the gate's module loads" insmod "${module/claudefs_fuse/claudefs_gate}"
	cluster_mount gated bpf=on,uring=off
	races gated own_write race_truncate race_lock
	cluster_umount gated
}

module=$1
insmod "$module" || { not_ok "the module loads"; exit 1; }
cluster_start
cluster_mount b bpf=off,uring=off
mkdir b/d b/races
seq $FILES | tee contents >names
for ((i = 1; i <= FILES; i++)); do echo $i >b/d/$i; done
warm_mount a uring=off
for part in "${@:2}"; do "part_$part"; done
cluster_end
try "the module is unloaded" wait_for 30 rmmod claudefs_fuse
done_testing
