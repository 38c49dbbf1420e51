#!/bin/bash
# The races of concurrent.sh give the same results when the callers, or the clients, are starved:
# at nice 19 or SCHED_IDLE beside busy loops, and under a cgroup's CPU limit.
# lane: long
# timeout: 1800
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
cluster_real || skip_all "there is no client"

# Prints a new cgroup that gets 30 ms of CPU time in 300 ms.
limited_cgroup() {
	local group=/sys/fs/cgroup/cpu/claudefs-test-$T_SEED
	if [ -e /sys/fs/cgroup/cpu/cpu.cfs_quota_us ]; then
		mkdir "$group" && echo 300000 >"$group/cpu.cfs_period_us" &&
			echo 30000 >"$group/cpu.cfs_quota_us"
	else
		group=/sys/fs/cgroup/${group##*/}
		mkdir "$group" && echo 30000 300000 >"$group/cpu.max"
	fi && echo "$group"
}

starve() { # HOW PID: its later threads and children inherit that
	case $1 in
	nice) for task in /proc/"$2"/task/*; do renice -n 19 -p "${task##*/}"; done >/dev/null ;;
	idle) chrt --all-tasks --idle --pid 0 "$2" ;;
	cgroup) echo "$2" >"$group/cgroup.procs" ;;
	esac
}

races() { # HOW WHOM
	local top=$1-$2
	mkdir "a/$top"
	(
		[ "$2" != callers ] || starve "$1" "$BASHPID"
		exec "$T_PROGS/contend" --procs 4 --rounds "$(long 4 40)" "$T_DIR/a/$top" "$T_DIR/b/$top"
	)
}

group=$(limited_cgroup 2>/dev/null) && cleanup rmdir "$group"
cluster_start
cluster_mount b
for how in nice idle cgroup; do
	for whom in callers client; do
		if [[ $how = cgroup && -z $group ]]; then
			skip "this machine allows no CPU limit" "$whom in a cgroup"
			continue
		fi
		cluster_mount a
		session=$(cluster_session a)
		[ $whom != client ] || starve $how "$(cluster_pid a)"
		loops=()
		[ $how = cgroup ] || for ((i = $(nproc); i > 0; i--)); do
			sh -c 'while :; do :; done' &
			loops+=($!)
		done
		diag "$how, $whom"
		tap_from races $how $whom
		for loop in "${loops[@]}"; do stop_pid "$loop"; done
		is "$(cluster_session a)" "$session" "the mount has not been evicted"
		cluster_umount a
	done
done
cluster_end
done_testing
