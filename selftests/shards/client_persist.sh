#!/bin/bash
# A persistent mount keeps its sessions on three shards over kills and an upgrade: every operation
# happens exactly once, and locks stay held.
# lane: long
# timeout: 600
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/shard_client.sh"
. "$T_TOP/selftests/persist/lib.sh"
kernel_need fuse-resend

cluster_start
add_shards 2
cluster_mount a persist,persist_deaths=100
cluster_mount b
pids=()
for i in 0 1 2; do
	volume_on $i a/v$i
	"$T_PROGS/once" run --dir "$T_DIR/a/v$i/once" --procs 2 >once$i.out 2>&1 &
	pids+=($!)
	"$T_PROGS/once" lock --dir "$T_DIR/a/v$i" >lock$i.out 2>&1 &
	pids+=($!)
	wait_for 20 grep -q locked lock$i.out
done
for pid in "${pids[@]}"; do cleanup stop_pid "$pid" 1; done
sessions() { mount_value a '*(row["session"] for row in s.values())'; }
before=$(sessions)

is "$(kill_loop a 15 "${pids[@]}")" 15 "the daemon is killed under load"
wait_for 30 daemon_answers a
try "... and upgraded" claudefs upgrade "$T_DIR/a"
is "$(sessions)" "$before" "all sessions are taken over"
for i in 0 1 2; do try "shard $i: the locks are held" "$T_PROGS/once" held --dir "$T_DIR/b/v$i"; done
kill -TERM "${pids[@]}"
for pid in "${pids[@]}"; do
	wait "$pid"
	is $? 0 "a program has noticed nothing" || diag "$(tail -n 3 ./*.out)"
done
try "both mounts see the same" diff -r --no-dereference a b
try "caching resumes everywhere" wait_for 60 mount_shows a 'all(row["caching"] for row in s.values())' True
cluster_end
done_testing
