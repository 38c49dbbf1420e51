#!/bin/bash
# A read that waits for hung storage nodes does not keep another mount from changing its file, with
# replicas or with erasure coding. The nodes hang until the change has returned.
# lane: long
# parallel: idle
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/tolerance/lib.sh"

layouts=(replicated 2+1)
declare -A readers=() changers=()
is_blocked() { grep -q '^State:.D' "/proc/$1/status"; } # PID

nodes_separate $'copies = 2\nerasure = on' 4 5 6
head -c 2M /dev/urandom >data
cluster_mount b
mkdir "${layouts[@]/#/b/}"
try "a directory is erasure-coded" wait_for 60 claudefs layout set b/2+1 2+1
for layout in "${layouts[@]}"; do dd if=data of="b/$layout/file" bs=2M conv=fsync status=none; done
cluster_mount a
mapfile -t storage < <(cat server{4,5,6}.pid)
suspend_pid "${storage[@]}"

for layout in "${layouts[@]}"; do
	cmp -n 1M data "a/$layout/file" &
	readers[$layout]=$!
	try "$layout: a reader waits" wait_for 30 is_blocked $!
	truncate -s 1M "b/$layout/file" &
	changers[$layout]=$!
done
for layout in "${layouts[@]}"; do
	try "$layout: another mount truncates the file" wait_for 30 tap_gone "${changers[$layout]}"
done
kill -CONT "${storage[@]}"
for layout in "${layouts[@]}"; do
	wait "${changers[$layout]}" && wait "${readers[$layout]}"
	is $? 0 "$layout: both calls succeed"
done
for name in a b; do cluster_umount $name; done
servers_stop
cluster_end
done_testing
