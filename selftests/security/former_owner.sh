#!/bin/bash
# After a chown on another mount, the former owner changes nothing, however it reaches the inode.
# lane: gate
# timeout: 300
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/shard_client.sh"

cluster_real || skip_all "this needs a real server"
[ "$(id -u)" = 0 ] || skip_all "changing owners needs root"

cluster_start
add_shards 1
cluster_mount a
cluster_mount b
cluster_mount_unobserved unobserved
mkdir -m 1777 a/d
mkdir a/d/{mounted,bound} bound shifted
volume_on 1 a/d/volume
CLUSTER_ADDR=$CLUSTER_ADDR:/d/mounted cluster_mount mounted
mount --bind b/d/bound bound
cleanup eval '! mountpoint -q bound || umount -l bound'
tap_from python3 -IS "$T_TOP/selftests/security/former_owner.py" "$(by_lane 10 200)"
umount bound
cluster_end
done_testing
