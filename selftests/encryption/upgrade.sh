#!/bin/bash
# An upgraded cluster stores nothing with a key until released servers can no longer join it.
# lane: long
# parallel: yes
# timeout: 900
# shellcheck source=selftests/lib/tap.sh
. "$T_TOP/selftests/lib/tap.sh"
# shellcheck source=selftests/lib/cluster.sh
. "$T_TOP/selftests/lib/cluster.sh"
# shellcheck source=selftests/lib/s3.sh
. "$T_TOP/selftests/lib/s3.sh"
# shellcheck source=selftests/lib/tier.sh
. "$T_TOP/selftests/lib/tier.sh"
# shellcheck source=selftests/encryption/lib.sh
. "$T_TOP/selftests/encryption/lib.sh"
UPGRADE_FROM=0.3
# shellcheck source=selftests/upgrade/lib.sh
. "$T_TOP/selftests/upgrade/lib.sh"

upgrade_begin
create_keys key
s3_start fake
released cluster_start 512M
set_key key
tier_restart
cluster_mount a
write_markers a
tier_expect_health "the tier waits for the format level" 'key_file needs format level 4'
fails "so does a backup" 'needs format level 4' cfs meta backup backup "$CLUSTER_ADDR"
try "the bucket stays empty" s3_has_none fs/
try "the upgrade is finalized" cfs cluster finalize "$CLUSTER_ADDR"
tier_expect "the tier starts" 's["state"] == "active"'
tier_evict a
try "the released command takes a backup" released cfs meta backup backup "$CLUSTER_ADDR"
fails "nothing shows the marker" '' shows_marker s3/objects backup
cluster_umount a
released cluster_mount a
try "the released client reads the files" has_markers a
cluster_end
try "that backup is restored" cfs meta restore --config claudefsd.conf --yes backup
done_testing
