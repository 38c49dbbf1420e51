#!/bin/bash
# A read that races with a truncation returns old bytes or end of file, never zeros.
# lane: gate,long
# parallel: yes
# tiers: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

rounds=1500
! in_gate || rounds=60
race() { python3 "$T_TOP/selftests/coherence/truncation.py" "$1" "$2" $rounds; } # READER WRITER

cluster_start
cluster_mount a
cluster_mount b workers_max=2
is "$(race a a)" 0 "a truncation on the same mount"
is "$(race a b)" 0 "a truncation on another mount"
if ! in_gate; then
	is "$(race b a)" 0 "the same with two workers"
	exec 3<a
	mount -t tmpfs tmpfs a
	is "$(race /dev/fd/3 b)" 0 "the same while the client cannot reach its mount point"
	umount a
	exec 3<&-
fi
cluster_end
done_testing
