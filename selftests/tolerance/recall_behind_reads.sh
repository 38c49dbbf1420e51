#!/bin/bash
# Two of four storage nodes are down, so writes go on. Reads that wait for them take all of the
# kernel's background requests, and keep the pages of another file locked. The recall of that file
# outlasts the leader's limit of 60 leases, and the mount keeps its session.
# lane: long
# parallel: idle
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/tolerance/lib.sh"

FILES=48 LEASE_S=2 RECALL_LEASES=60
SERVER_SIZE=512M SERVER_LINES="lease_ms = $((LEASE_S * 1000))"
is_readable() { timeout -s KILL "$(slow 5)" dd if="b/$1" of=/dev/null bs=4k count=1 iflag=direct status=none; }
is_blocked() { grep -qs fuse "/proc/$1/stack"; }

nodes_separate "copies = 2" 4 5 6 7
head -c 2M /dev/urandom >data
cluster_mount b
for ((i = 0; i < FILES; i++)); do cp data "b/$i"; done
cluster_umount b
cluster_mount a workers_max=16,uring=off,nolocal_reads
cluster_mount b nolocal_reads
servers_stop 4 5
try "writes go on" dd if=data of=b/probe bs=1M conv=fsync status=none
for ((i = 0; i < FILES; i++)); do
	if is_readable $i; then echo $i >>readable; else echo $i >>away; fi 2>/dev/null &
	probes+=($!)
done
wait "${probes[@]}"
good=$(head -n 1 readable) stuck=$(head -n 1 away)
try "one file is readable, and another is not" test "$good" -a "$stuck" || exit 1

exec {file}<"a/$good"
head -c 4096 <&"$file" >/dev/null # the mount gets a lease
python3 - "a/$stuck" <<'END' &
import concurrent.futures, os, sys
file = os.open(sys.argv[1], os.O_RDONLY)
os.posix_fadvise(file, 0, 0, os.POSIX_FADV_RANDOM)
with concurrent.futures.ThreadPoolExecutor(100) as pool:
    list(pool.map(lambda page: os.pread(file, 4096, page * 8192), range(100)))
END
waiters=$!
reads_are_blocked() { grep -qs fuse_get_req "/proc/$waiters"/task/*/stack; }
try "the reads have taken all background requests" wait_for 30 reads_are_blocked
cat <&"$file" >/dev/null &
reader=$!
exec {file}<&-
try "a read of the other file waits" wait_for 30 is_blocked $reader
dd if=/dev/zero of="b/$good" bs=1M count=2 conv=notrunc,fsync status=none &
writer=$!
sleep $(((RECALL_LEASES + 5) * LEASE_S))
like "$(cat claudefsd{1,2,3}.log)" "slow to answer a recall" "the recall waits"
lacks "the mount is not evicted" "did not answer a recall" cat claudefsd{1,2,3}.log

for i in 4 5; do server_start $i; done
for pid in $waiters $reader $writer; do
	wait "$pid"
	is $? 0 "a waiting program succeeds"
done
try "the mount reads the new data" cmp -n 2M /dev/zero "a/$good"
for name in a b; do cluster_umount $name; done
servers_stop
cluster_end
done_testing
