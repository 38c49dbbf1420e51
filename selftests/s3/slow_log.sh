#!/bin/bash
# A command reports a missing blob only when the metadata has that finding, however slow the log is.
# lane: gate
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/tier.sh"
. "$T_TOP/selftests/lib/failures/slow_disk.sh"

cleanup slow_disk_unplug
SERVERS_UUID=$(</proc/sys/kernel/random/uuid) SERVER_SIZE=256M slow_disk_format 0
T_TARGETS=$T_DIR/0.img tier_start 256M "checkpoint_seconds = 86400"
cluster_mount a
tier_write a/lost 1
tier_evict a/lost
try "nothing is left to upload" tier flush a
s3_rm "$(tier_blobs)"

slow_disk_delay 0 700
like "$(tier where a/lost 2>&1)" "1.0 MiB are only in missing or corrupt blobs" "where notices a missing blob"
like "$(claudefs info a/lost)" "lost +1.0 MiB in missing.*in S3 +0 B" "info then shows the loss"
like "$(tier_health)" "missing or corrupt" "and so does health"
slow_disk_repair 0
cluster_end
done_testing
