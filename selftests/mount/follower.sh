#!/bin/bash
# Every server of a cluster accepts a mount, whether or not the mount is fuseblk. With the switch for
# Linux 5.14, a mount uses no optional kernel feature.
# lane: ci
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"

servers_begin
servers_three
for server in 1 2 3; do
	CLUSTER_ADDR=127.0.0.1:951$server
	cluster_mount default
	cluster_mount plain syncfs=off
	CLAUDEFS_TEST_KERNEL=5.14 cluster_mount old
	echo "$server" >old/file
	is "$(cat default/file plain/file)" "$server"$'\n'"$server" "three kinds of mount work through server $server"
	if [ "$server" = 1 ]; then
		is "$(findmnt -no FSTYPE "$T_DIR/old")" fuse.claudefs "as on Linux 5.14, the mount is not fuseblk"
		like "$(cat client-old.log)" "kernel speaks FUSE 7\.34" "it negotiates protocol 7.34"
		is "$(sed -n 's/.* fast path \([a-z]*\): on.*/\1/p' client-old.log)" plain "and has no fast path"
	fi
	for name in default plain old; do cluster_umount "$name"; done
done
servers_stop 1 2 3
cluster_end
done_testing
