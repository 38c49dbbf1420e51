#!/bin/bash
# A mount is cut off while SQLite commits, and another mount takes the database's lock. The commit
# succeeds if the cluster had applied it, and is otherwise withdrawn and fails.
# lane: long
# parallel: idle
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/netns.sh"
cluster_real || skip_all "there is no client to cut off"
python3 -c 'import ctypes; ctypes.CDLL("libsqlite3.so.0")' || skip_all "no shared SQLite library"
host=4
NETNS_SERVERS+=("$host")
netns_begin
LEASE_MS=4000 netns_three
MOUNT_NETNS=${netns_holders[host]} cluster_mount a
cluster_mount b

netns_outage_on_request partition $host &
network=$!
PYTHONPATH=$T_TOP/selftests/lib tap_from python3 -B "$T_TOP/selftests/outages/sqlite_commit.py"
wait $network
for name in a b; do cluster_umount $name; done
servers_stop
cluster_end
done_testing
