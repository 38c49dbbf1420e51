#!/bin/bash
# sched.sh: runs in the guest, on two CPUs, and speaks TAP. See ../sched.sh.
. "$T_TOP/selftests/lib/vm_guest.sh"
guest_modules fuse && mount -t tmpfs tmpfs /mnt && mkdir /mnt/t && cd /mnt/t || exit 1
export T_DIR=/mnt/t T_ISOLATED='' PATH=$PATH:/usr/sbin:/sbin
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
SCX=/sys/kernel/sched_ext CGROUPS=/sys/fs/cgroup CPU1=/sys/devices/system/cpu/cpu1/online
SECOND=("$T_BIN/claudefsd" --listen 127.0.0.1:9600 --state-dir "$T_DIR/state2" --target "$T_DIR/second.img")

status() { "$T_BIN/claudefs" status "$CLUSTER_ADDR" | grep -E '^(! )?scheduler'; }
status_is() { [[ $(status) =~ $1 ]]; } # REGEX
expect_status() { # REGEX WHAT
	wait_for 10 status_is "$1"
	like "$(status)" "$1" "$2"
}
policies() { # of the server's threads, as the kernel numbers them
	awk '{sub(/.*\) /, ""); print $39}' "/proc/$(cluster_pid server)"/task/*/stat | sort -u | xargs
}
restart_as_batch() { chrt -b -p 0 $$ && cluster_restart && chrt -o -p 0 $$; }
class_count() { # KEY COUNTER
	bpftool map lookup name cfs_scx_stats key "$1" 0 0 0 | awk -v name="\"$2\":" '$1 == name { n += $2 } END { print n + 0 }'
}
# With a nice 19 job on each CPU, the server must take a CPU for each request that wakes it.
busy_machine() { # WHAT
	local cpu before jobs=()
	for cpu in 0 1; do
		taskset -c $cpu nice -n 19 bash -c 'while :; do :; done' &
		jobs+=($!)
	done
	before=$(class_count 1 preemptions)
	try "$1: a busy machine serves requests" mkdir "$(mktemp -d a/XXXXXX)"/{1..30}
	try "$1: metadata threads preempt other programs" test $(($(class_count 1 preemptions) - before)) -ge 30
	kill "${jobs[@]}"
	wait "${jobs[@]}" 2>/dev/null
}
hotplug() { echo 0 >$CPU1 && echo 1 >$CPU1; }
loads_after() { [ "$(<$SCX/enable_seq)" -gt "$1" ]; }
is_throttled() { mkdir a/d && rmdir a/d && grep -q '^nr_throttled [1-9]' $CGROUPS/server/cpu.stat; }
is_unloaded() { [ "$(<$SCX/state)" = disabled ] && ! bpftool prog show | grep -q ' cfs_scx_'; }
is_unsupervised() { ! grep -qsx cfs-sched "/proc/$(cluster_pid server)"/task/*/comm; }
refuses() { # WHAT CAUSE [COMMAND...]: the server and doctor, run through COMMAND, name the cause
	fails "$1: a server with sched = ext does not start" "no scheduler: .*$2" \
		timeout "$(slow 20)" "${@:3}" "${SECOND[@]}" --sched ext
	like "$("${@:3}" "$T_BIN/claudefs" doctor --json | grep -A 2 '"sched_ext"')" "$2" "$1: doctor says so too"
}

default_mode() {
	cluster_start 1G
	cluster_stop
	restart_as_batch
	cluster_mount a
	like "$(status)" '^scheduler off: .*whole machine.*sched = ext$' "by default it is off, and status says why"
	is "$(policies)" 3 "the server keeps the policy that it was started with"
	like "$("$T_BIN/claudefs" doctor)" 'sched_ext +yes' "doctor finds that it would load"
	is "$(<$SCX/enable_seq)" 0 "neither has attached a scheduler"
	echo +cpu >$CGROUPS/cgroup.subtree_control
	mkdir $CGROUPS/server
	cluster_pid server >$CGROUPS/server/cgroup.procs
	echo '1000 100000' >$CGROUPS/server/cpu.max
	try "the server's cpu.max is enforced" wait_for 10 is_throttled
	echo max >$CGROUPS/server/cpu.max
	cluster_umount a
	cluster_stop
}

whole_machine() {
	sed -i '/^\[server\]/a sched = ext' claudefsd.conf
	restart_as_batch
	cluster_mount a
	is "$(status)" "scheduler ext" "sched = ext loads it"
	is "$(<$SCX/root/ops) $(<$SCX/switch_all)" "claudefs_meta 1" "for the whole machine"
	is "$(policies)" 3 "and changes no policy"
	is "$(bpftool prog show | awk '$2 == "struct_ops" { print substr($4, 1, 8) }' | sort -u)" cfs_scx_ \
		"its programs bear the product's name"
	busy_machine ext
	try "files can be written" cp -r "$T_TOP/user/sched" a/
	try "and read" diff -r "$T_TOP/user/sched" a/sched
	fails "a second server with sched = ext does not start" "no scheduler: another .*claudefs_meta" \
		timeout "$(slow 20)" "${SECOND[@]}" --sched ext
	try "one with the default does" "${SECOND[@]}" --daemon --pid-file "$T_DIR/second.pid" --log-file "$T_DIR/second.log"
	stop_pid "$(<second.pid)"
}

cpu_limits() { # with more cgroups than one step of the search visits
	mkdir $CGROUPS/many $CGROUPS/other{1..150}
	echo +cpu >$CGROUPS/many/cgroup.subtree_control
	mkdir $CGROUPS/many/{1..150}
	echo '50000 100000' >$CGROUPS/many/77/cpu.max
	expect_status "! scheduler: CPU limits are not enforced, such as $CGROUPS/many/77/cpu.max" \
		"status warns of a CPU limit that is set later"
	echo max >$CGROUPS/many/77/cpu.max
	expect_status '^scheduler ext$' "until it is lifted"
	is "$(grep -c 'CPU limits are not enforced' claudefsd.log)" 1 "the log has the warning once"
	rmdir $CGROUPS/many/{1..150} $CGROUPS/many $CGROUPS/other{1..150}
}

full_cgroup() {
	echo +memory >$CGROUPS/cgroup.subtree_control
	mkdir $CGROUPS/full
	echo $$ >$CGROUPS/full/cgroup.procs
	cluster_restart
	echo $$ >$CGROUPS/cgroup.procs
	cluster_pid server >$CGROUPS/cgroup.procs # its maps stay charged to the cgroup that loaded them
	echo 0 >$CGROUPS/full/memory.max
	tap_from /usr/bin/python3 -IS "$T_TOP/selftests/tuning/guest/sched_forks.py"
	try "some threads had no state" test "$(class_count 2 stateless)" -gt 0
	is "$(status)" "scheduler ext" "the scheduler goes on"
	echo max >$CGROUPS/full/memory.max
	cluster_stop
}

interruptions() {
	local loads
	loads=$(<$SCX/enable_seq)
	try "a CPU goes offline and online" hotplug
	try "the scheduler is loaded again" wait_for 10 loads_after "$loads"
	expect_status '^scheduler ext$' "and status says so"
	busy_machine reloaded

	mount -t tmpfs tmpfs /sys/kernel/btf
	echo 0 >$CPU1
	expect_status 'off: .*has no BTF.*; reloading$' "a reload that fails says why"
	umount /sys/kernel/btf
	expect_status '^scheduler ext$' "and is repeated, here with a CPU offline"
	try "which serves requests" mkdir a/offline
	loads=$(<$SCX/enable_seq)
	echo 1 >$CPU1
	try "it follows the CPU's return" wait_for 10 loads_after "$loads"

	echo S >/proc/sysrq-trigger
	expect_status 'off: the kernel ended it: .*sysrq.*; restart the server' "status reports SysRq-S"
	try "after which it is not reloaded" wait_for 10 is_unsupervised
	try "and nothing of it remains" wait_for 10 is_unloaded
	try "the mount still works" mkdir a/after
	cluster_end
}

endings() {
	cluster_restart
	is "$(status)" "scheduler ext" "a restart loads it again"
	cluster_stop
	try "it ends with the server" wait_for 10 is_unloaded
	cluster_restart
	cluster_kill9 server
	try "also with one that is killed" wait_for 10 is_unloaded
}

obstacles() {
	refuses "without capabilities" CAP_SYS_ADMIN setpriv --bounding-set -all
	mount -t tmpfs tmpfs $SCX
	refuses "without sched_ext" "has no sched_ext"
	umount $SCX
	mountpoint -q /sys/kernel/security || mount -t securityfs securityfs /sys/kernel/security
	echo confidentiality >/sys/kernel/security/lockdown # lasts until the reboot
	refuses "under lockdown" lockdown
}

"$T_BIN/claudefs" format --size 256M second.img >/dev/null
default_mode
whole_machine
cpu_limits
interruptions
full_cgroup
endings
tap_from "$T_PROGS/schedshares"
obstacles
done_testing
