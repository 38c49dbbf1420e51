#!/bin/bash
# After a restart, the server knows all that a mount has cached: also the attributes of files with
# several names, and what has left the cache of the client but not that of the kernel.
# lane: gate
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

LEASE_MS=300000
cluster_start
cluster_mount a
cluster_mount small cache_entries=256
cluster_mount b
mkdir b/dir b/{1..300}
touch b/linked b/dir/{file,removed}
ln b/linked b/other
cluster_umount b
stat {a,small}/{linked,dir/file,dir/removed} >/dev/null
stat small/{1..300}/{x,y,z} 2>/dev/null
cluster_kill9 server
cluster_restart
cluster_mount b
chmod 600 b/linked b/dir/file
rm b/dir/removed
for mount in a small; do
	is "$(stat -c %a $mount/linked)" 600 "$mount: a file with two names"
	is "$(stat -c %a $mount/dir/file)" 600 "$mount: a file with one"
	fails "$mount: a removed name" "No such file" stat $mount/dir/removed
done
cluster_end
done_testing
