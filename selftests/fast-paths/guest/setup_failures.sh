#!/bin/bash
# setup_failures.sh MODULES: runs in the guest, and speaks TAP. See ../module_failures.sh.
. "$T_TOP/selftests/lib/vm_guest.sh"
guest_modules fuse && guest_scratch scratch /mnt && mkdir /mnt/t || exit 1
insmod "$1/claudefs_fuse.ko" && insmod "$1/claudefs_gate.ko" || exit 1
export T_DIR=/mnt/t T_ISOLATED=''
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/uring.sh"
. "$T_TOP/selftests/lib/fast_paths/failures.sh"

has_no_scheduler() { [ "$(</sys/kernel/sched_ext/state)" = disabled ]; }
server_refuses() { # STEP
	: >"$FAILED"
	fails "$1 fails: a server with sched = ext says so" "no scheduler: " timeout "$(slow 20)" \
		"$T_PROGS/fail_calls" "$1" 1 $FOREVER "$FAILED" "$T_BIN/claudefsd" --sched ext \
		--listen 127.0.0.1:9600 --state-dir "$T_DIR/state2" --target "$T_DIR/second.img"
	try "... and leaves no scheduler" wait_for 10 has_no_scheduler
}

failures_begin
mount_failing bpf=off ring 3 $FOREVER
try "a mount without rings works" mount_works
cluster_umount a
for step in gate backing; do
	sweep onwards bpf=off $step
done
sweep onwards bpf_mem=1M map_delete 100
sweep once bpf_mem=1M map_mmap
for step in link map program; do
	sweep onwards bpf_mem=1M $step "${T_STRIDE:-5}"
done
cluster_end

"$T_BIN/claudefs" format --size 256M second.img >/dev/null
for step in btf map map_update program link; do
	server_refuses $step
done
done_testing
