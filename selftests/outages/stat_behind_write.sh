#!/bin/bash
# A stat can be killed while a write holds the file's last page and waits for a stopped client.
# lane: ci
# timeout: 90
# parallel: idle
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

has_ended() { ! kill -0 "$1" 2>/dev/null; } # PID
writes_to_stdout() { grep -qE '^[0-9]+ 0x1 \S+ 0x3 ' "/proc/$1/syscall"; } # PID
LEASE_MS=300000 cluster_start
for name in reader writer; do cluster_mount $name; done
echo old-content >reader/file
is "$(dd if=writer/file iflag=direct status=none)" old-content "both mounts share the file"

suspend_pid "$(cluster_pid reader)"
printf new 1<>writer/file &
writer=$!
try "the write waits" wait_for 20 writes_to_stdout $writer
timeout --foreground -s KILL 1 stat --cached=never writer/file >/dev/null &
try "a killed stat ends" wait_for 20 has_ended $!
kill -CONT "$(cluster_pid reader)"
wait $writer
is "$(<reader/file)" new-content "the write succeeds"
cluster_end
done_testing
