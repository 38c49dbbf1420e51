#!/bin/bash
# mounts.sh: MOUNTS real mounts each make a burst of 64 parallel lookups and reads, and then idle.
. "$T_TOP/tools/bench/fleet.d/lib.sh"

IDLE_SECONDS=15
cluster_start
cluster_mount writer
dataset_make writer/set 64 || exit 1
cluster_umount writer

# The server pauses, so that all 64 requests are outstanding at once.
burst() { # MOUNT
	local server reader
	server=$(cluster_pid server)
	kill -STOP "$server"
	user_python selftests/lib/waiters.py read "$T_DIR/$1"/set/{0..63} &
	reader=$!
	sleep 0.2
	kill -CONT "$server"
	wait $reader
}
most_connections() {
	ss -Htnp state established dst "$CLUSTER_ADDR" | grep -o 'pid=[0-9]*' | sort | uniq -c | sort -n |
		awk 'END { print $1 }'
}

working=0
for i in $(seq "$MOUNTS"); do
	cluster_mount "m$i" nolocal_reads,cachesize=32M
	burst "m$i" || exit 1
done
sleep $IDLE_SECONDS
connections=$(most_connections)
for i in $(seq "$MOUNTS"); do echo "$i" >"m$i/file$i" && sync "m$i/file$i" && working=$((working + 1)); done
row "mounts that work after a burst of 64 threads each, to all $MOUNTS" $working "$MOUNTS" '>=' 1
row "the most connections of one, once idle" "$connections" 1 '<=' 4
finish
