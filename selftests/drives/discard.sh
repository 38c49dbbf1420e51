#!/bin/bash
# A format discards a block device, and a server discards the segments that it frees.
# lane: ci
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
. "$T_TOP/selftests/lib/mistakes.sh"
servers_begin
CLUSTER_ADDR=127.0.0.1:9511
discarded_mib() { awk '{ print int($14 / 2048) }' "/sys/block/${loop#/dev/}/stat"; }
has_discarded() { (($(discarded_mib) - before >= $1)); } # MIB

truncate -s 256M ssd.img
fallocate -p -l 4096 ssd.img || skip_all "the file system cannot punch holes"
loop=$(losetup -f --show ssd.img) || skip_all "there is no loop device"
cleanup losetup -d "$loop"
two_disks 1 ''
ln -s "$loop" ssd
configure 1 ssd
before=$(discarded_mib)
try "the device is formatted" claudefs format --cluster "$SERVERS_UUID" --target-id 1 "$loop"
try "and discarded" has_discarded 256
server_start 1
health_expect healthy 0 1
write_files old
cluster_mount a
free_mib=$(df --output=avail -m a | tail -n 1)
try "it is nearly filled" dd if=/dev/zero of=a/big bs=1M count=$((free_mib * 9 / 10)) conv=fsync
before=$(discarded_mib)
rm a/big
cluster_umount a
try "freed space is discarded" wait_for 120 has_discarded 8
servers_stop 1
server_start 1
health_expect healthy 0 1
nodes_verify "the other files are intact"
servers_stop 1
done_testing
