#!/bin/bash
# A backup from before a data key was abandoned does not bring that key back.
# lane: ci
# parallel: yes
# timeout: 600
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/tier.sh"
. "$T_TOP/selftests/encryption/lib.sh"

restore() { # BACKUP PREFIX
	tier_configure claudefsd.conf "prefix = $2"
	cfs meta restore --config claudefsd.conf --yes "$1"
}

create_keys key
s3_start fake
cluster_start 256M
restart_on fs key
cluster_mount a
tier_write a/file 1
try "a file is uploaded" wait_for 60 tier flush a
try "a backup is taken" cfs meta backup before "$CLUSTER_ADDR"
cluster_umount a
restart_on fresh key
try "the data key is abandoned" take_over --abandon-key
cluster_mount a
try "the file is uploaded again" wait_for 60 tier flush a
tier_evict a/file
try "another backup is taken" cfs meta backup after "$CLUSTER_ADDR"
cluster_umount a
cluster_stop

fails "a restore refuses the abandoned prefix" 'another data key' restore after fs
like "$(restore before fresh)" 'keeps that of the bucket.*Done' "the older backup gets the new key"
tier_configure claudefsd.conf "prefix = last"
cluster_restart
try "an empty prefix is taken over" take_over
is "$(data_key_id last)" "$(data_key_id fresh)" "it has the key of the restored blobs"
copy_keys fresh last blobs/
restart_on last key
cluster_mount a
try "the file is intact" wait_for 60 tier_verify a/file 1
cluster_end
done_testing
