#!/bin/bash
# A thread that gets no CPU to apply a reply leaves nothing stale in the kernel, and delays other
# mounts only on its own files. The long lane adds longer starvation, and a client that cannot see
# its callers. See starved.py.
# lane: gate,long
# oldest: long
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
cluster_real || skip_all "there is no client"
(($(nproc) > 1)) || skip_all "this needs two processors"
chrt --fifo 2 true || skip_all "real-time scheduling is not allowed"

round=0
starve() { # MOUNT CLIENT_PID WHEN SECONDS SCENARIO...
	local top=round$((++round))
	tap_from python3 -S "$T_TOP/selftests/coherence/starved.py" "$1/$top" "b/$top" "${@:2}"
}

LEASE_MS=3000 cluster_start
cluster_mount b
folders=(b/round{1..7}/{size,mode,owner,removal,absence,listing,revalidation,append})
mkdir -p "${folders[@]/%//sub}"
touch "${folders[@]/%//f}" "${folders[@]/%//other}"
cluster_umount b # so that it holds no exclusive lease
cluster_mount a
cluster_mount b
session=$(cluster_session a)
# An eviction makes the kernel distrust the attributes in flight, so the groups starve separately.
attributes=(size mode owner listing)
names=(removal absence revalidation)
starve a "$(cluster_pid a)" during "$(by_lane 0.7 8)" "${attributes[@]}" append
starve a "$(cluster_pid a)" beside "$(slow 30)" size mode append
if ! in_gate; then
	starve a "$(cluster_pid a)" during 3 "${names[@]}"
	starve a "$(cluster_pid a)" after 4.5 "${attributes[@]}"
	starve a "$(cluster_pid a)" after 4.5 "${names[@]}"
	cluster_mount_unobserved c
	starve c "$(pgrep -P "$(cluster_pid c)")" during 1 "${attributes[@]}"
	starve c "$(pgrep -P "$(cluster_pid c)")" after 4.5 "${names[@]}"
fi
is "$(cluster_session a)" "$session" "the mount has not been evicted"
cluster_end
done_testing
