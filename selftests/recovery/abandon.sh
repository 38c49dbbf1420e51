#!/bin/bash
# A disk with an unreadable file is drained, but leaves only with --abandon. Until then, a good
# read brings the file back.
# lane: ci
# parallel: yes
# timeout: 300
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
. "$T_TOP/selftests/lib/disks.sh"
. "$T_TOP/selftests/lib/recover.sh"

SERVER_SIZE=256M CLUSTER_ADDR=$NODES_ADDR
servers_begin
server_make 1 ""
health_expect healthy 0 1
try "a disk is added" disk 1 add --size 256M second.img
fails "a dry run refuses what the command would" "has the only journal" \
	disk 1 replace --dry-run --size 256M 1 third.img
try "one for a data disk passes" disk 1 replace --dry-run --size 256M "$(disk_id second.img)" third.img
try "so does one with --abandon" \
	disk 1 replace --dry-run --abandon --size 256M "$(disk_id second.img)" third.img
try "neither has made a disk" test ! -e third.img
try "or begun a drain" disk_is "$(disk_id second.img)" placement in
try "the first is drained" target drain 1
try "... to the end" wait_for 60 disk_is 1 placement drained
cluster_mount a
health_write_files 20
damage_write a/marked
cluster_sync a
nodes_sums a >sums
cluster_umount a

old=$(disk_id second.img)
try "the disk misreads one file" damage_toggle second.img
fails "its replacement stops at that" "all readable data has left.*--abandon" \
	disk 1 replace --size 256M "$old" third.img
try "a dry run gives nothing up" target remove --force --dry-run "$old"
sleep 2 # the leader plans once a second
like "$(health 1 || true)" "data_lost.*target $old of .* keeps data that it cannot read" "health says why"
try "the disk reads correctly again" damage_toggle second.img
health_expect healthy 0 1
try "the replacement ends" disk 1 replace --size 256M "$old" third.img
nodes_verify "no file is lost"

try "the new disk gets a bad block" damage_toggle third.img
old=$(disk_id third.img)
fails "its replacement stops too" "all readable data has left" disk 1 replace --size 256M "$old" fourth.img
try "--abandon ends it" disk 1 replace --size 256M --abandon "$old" fourth.img
sed -i /marked/d sums
nodes_verify "the other files are intact"
servers_stop
server_start 1
health_expect data_lost 2 1
is "$(cfs meta lost "$CLUSTER_ADDR" || true)" "lost: /marked" "the loss is known after a restart"
servers_stop
cluster_end
done_testing
