#!/bin/bash
# kill -9 of a client just after a synchronous write (O_DSYNC, O_SYNC, a mount with -o sync) returned: its bytes are there, however the kernel
# handles the file: with pages, or past them, as files opened for appending and mounts without caches have it.
# lane: gate
# timeout: 120
# parallel: idle
# tiers: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
cluster_real || skip_all "there is no client to kill"

put() { # NAME FLAGS: one line, by a write that must be durable
	echo "$1" | dd of="a/$1" oflag="$2" conv=notrunc status=none || not_ok "$1: written"
}

LEASE_MS=3000 cluster_start
cluster_mount a
put pages dsync
put append append,dsync
put append-sync append,sync
cluster_kill9 a
cluster_mount a cache=none
put uncached dsync
cluster_kill9 a
cluster_mount a sync
put mount append
cluster_kill9 a
cluster_mount a
for name in pages append append-sync uncached mount; do
	is "$(cat "a/$name")" "$name" "$name: the line is there"
done
cluster_end
done_testing
