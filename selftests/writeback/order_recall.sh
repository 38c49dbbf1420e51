#!/bin/bash
# A write that waits for its job's other files keeps a page locked. Other mounts can still use the
# file meanwhile, whichever lease the writer has, and every mount then sees both changes.
# lane: ci
# parallel: idle
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"

SERVER_SIZE=256M SERVER_LINES="lease_ms = 20000" CLUSTER_ADDR=$NODES_ADDR
nodes_pair
cluster_mount a writeback_delay=3600
cluster_mount b
head -c 1M /dev/urandom >payload

# The small files are in the metadata, so only the copies need the storage node.
cat >job.py <<'END'
import os, shutil, sys
lease = sys.argv[1]
fd = os.open(f"a/{lease}", os.O_RDWR)
os.pwrite(fd, b"4", 3)
os.fsync(fd)
shutil.copyfile("payload", f"a/{lease}.copy")
open(f"{lease}.ready", "w").close()
open(f"{lease}.go").read()
os.pwrite(fd, b"A", 0)
END
is_writing() { grep -qs '^[0-9]* 0x[0-9a-f]* 0x[0-9a-f]* 0x1 0x0 ' "/proc/$1/syscall"; } # PID: in the last pwrite(2)
declare -A jobs
for lease in shared exclusive; do
	printf 123 | dd of="b/$lease" conv=fsync status=none
	mkfifo "$lease.go"
	setsid python3 job.py "$lease" &
	jobs[$lease]=$!
	cleanup stop_pid $!
	try "$lease: the job has closed its copy" wait_for 30 test -e "$lease.ready"
done
is "$(<b/shared)" 1234 "a reader lowers one lease"

suspend_pid "$(cluster_pid server2)"
for lease in shared exclusive; do
	: >"$lease.go"
	try "$lease: the overwrite waits" wait_for 30 is_writing "${jobs[$lease]}"
	try "$lease: another mount changes the file" timeout -s KILL "$(slow 15)" \
		dd of="b/$lease" bs=1 seek=1 conv=notrunc,fsync status=none if=<(printf B)
	is "$(timeout -s KILL "$(slow 15)" cat "b/$lease")" 1B34 "$lease: and does not see the overwrite"
	try "$lease: which still waits" is_writing "${jobs[$lease]}"
done
kill -CONT "$(cluster_pid server2)"
for lease in shared exclusive; do
	wait "${jobs[$lease]}"
	is $? 0 "$lease: the overwrite succeeds"
	is "$(<"a/$lease") $(<"b/$lease")" "AB34 AB34" "$lease: both mounts see both changes"
	try "$lease: and the copy" cmp payload "b/$lease.copy"
done
cluster_umount a
cluster_umount b
servers_stop
done_testing
