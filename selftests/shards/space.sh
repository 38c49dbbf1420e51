#!/bin/bash
# Shards share the free space of one server, compact their files, and name those that are damaged.
# lane: long
# timeout: 900
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
. "$T_TOP/selftests/lib/shards.sh"

SERVER_SIZE=600M CLUSTER_ADDR=$NODES_ADDR
free_mib() { df -k --output=avail "$1" | awk 'NR == 2 { print int($1 / 1024) }'; }
less_free() { [ "$(free_mib "$1")" -lt "$2" ]; }
more_free() { [ "$(free_mib "$1")" -ge "$2" ]; }
fill() { # FILE: writes until ENOSPC; all that was accepted must then be stored
	python3 -c 'import errno, os, sys
fd, size = os.open(sys.argv[1], os.O_CREAT | os.O_WRONLY), 0
try:
    while True:
        size += os.write(fd, b"x" * 2**20)
except OSError as e:
    assert e.errno == errno.ENOSPC
os.fsync(fd)
print(size)' "$1"
}

servers_begin
server_make 1 "" "metrics_port = 9611"
health_expect healthy 0 1
is "$(shard add)" "shard 1 runs on node 1" "a single server takes a shard"
is "$(shard add)" "shard 2 runs on node 1" "... and another"
cluster_mount a
shards_volumes a 0 1 2
like "$(shard remove 1)" "still has volumes \(1\)" "a shard with a volume is not removed"
like "$(shard remove --force 1)" "still has volumes" "... not even by force"
is "$(shards_value 's[1]["placement"]')" active "... and stays in use"
like "$(health_metrics 1)" 'claudefs_meta_shard_volumes\{shard="2"\} 1' "the metrics have each shard"

free=$(free_mib a)
try "one shard can reserve most of the space" fallocate -l $((free * 3 / 4))M a/v1/reserved
try "the others see that" wait_for 20 less_free a/v2 $((free / 2))
fails "... and cannot reserve it again" "No space left" fallocate -l $((free / 2))M a/v2/reserved
rm a/v?/reserved
try "it comes back" wait_for 30 more_free a/v2 $((free * 3 / 4))

writers=()
for id in 0 1 2; do
	fill a/v$id/full >size$id &
	writers+=($!)
done
for id in 0 1 2; do
	wait "${writers[id]}"
	is $? 0 "the writer on shard $id gets ENOSPC from write, and not from fsync"
done
cluster_mount b
is "$(stat -c %s b/v?/full)" "$(cat size?)" "all accepted data is stored"
try "together they have used the space" test $((($(<size0) + $(<size1) + $(<size2)) >> 20)) -gt $((free * 3 / 4))
rm a/v[01]/full
try "what one shard frees, another can write at once" \
	dd if=/dev/zero of=a/v2/more bs=1M count=$((($(<size0) + $(<size1)) >> 21)) conv=fsync status=none
rm a/v2/{full,more}

dd if=/dev/urandom of=a/v1/worn bs=1M count=$((free * 4 / 5)) conv=fsync status=none
# The refusal names the targets if one of them is fuller than the rest.
like "$(shard add)" "too little space is free|has 64 MiB free" "a nearly full cluster takes no further shard"
for ((at = 0; at < free * 4 / 5; at += 4)); do fallocate -p -o ${at}M -l 3800K a/v1/worn; done
sum=$(cksum <a/v1/worn)
try "compaction frees the holes of an added shard's file" wait_for 240 more_free a $((free / 2))
is "$(cksum <b/v1/worn)" "$sum" "... and keeps its content"

{ head -c 100000 /dev/urandom && echo the-only-marker && head -c 100000 /dev/urandom; } >a/v2/victim
try "a quota is set" "$T_BIN/claudefs" quota set --bytes 204K a/v2
shards_expect_health "health warns of an added shard's quota" "byte quota is used by /v2"
cluster_umount a
cluster_umount b
servers_stop
cluster_flip 1.img the-only-marker
server_start 1
try "the server starts" wait_for 60 servers_led
cluster_mount c
fails "a corrupt file cannot be read" "Input/output error" sha1sum c/v2/victim
shards_expect_health "health names it" "lost: /v2/victim"
cluster_umount c
servers_stop
done_testing
