#!/bin/bash
# No restore silently ends a cluster's requirement of encryption.
# lane: ci
# parallel: yes
# timeout: 600
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/tier.sh"
. "$T_TOP/selftests/encryption/lib.sh"

backup() { try "a backup is taken: $1" cfs meta backup "$1" "$CLUSTER_ADDR"; }
restore() { cfs meta restore --config claudefsd.conf --yes "$1"; }
restore_bucket() { cfs s3 restore --config claudefsd.conf --take-over --no-owner-check "$@"; }
set_required() { sed -i '/^\[server\]/a encryption = required' claudefsd.conf; }
unset_required() { sed -i '/^encryption/d' claudefsd.conf; }
starts_with() { # WHAT REQUIRED
	cluster_restart
	is "$(cluster_status 's["encryption"]["required"]')" "$2" "$1"
}
flush_and_stop() {
	cluster_mount a
	write_markers a
	try "a recovery point is made" wait_for 60 tier flush a
	cluster_umount a
	cluster_stop
}

imitate_luks
s3_start fake
cluster_start 256M
try "the cluster has formed" wait_for 60 cfs health "$CLUSTER_ADDR"
cluster_stop
set_required
cluster_restart
backup before
try "it requires encryption" wait_for 60 cfs cluster enable encryption "$CLUSTER_ADDR"
backup after
cluster_stop

unset_required
fails "a server without the setting restores no backup that requires it" 'set encryption = required' restore after
fails "nor an older one over metadata that does" 'set encryption = required' restore before
set_required
try "with the setting, the older one is restored" restore before
starts_with "the requirement stays" True
cluster_stop
try "the newest is restored" restore after
tier_configure claudefsd.conf
starts_with "it has the requirement" True
flush_and_stop

try "the bucket is restored" restore_bucket --force
tier_configure claudefsd.conf
cluster_restart
try "the new cluster requires encryption" tier_health_says '; required'
flush_and_stop
unset_required
mkdir empty
sed "s|^state_dir.*|state_dir = $T_DIR/empty|; s|^path.*|path = $T_DIR/empty.img|" claudefsd.conf >plain.conf
owner=$(s3_get fs/owner)
fails "a server without the setting does not restore it" 'set encryption = required' \
	cfs s3 restore --config plain.conf --size 256M --take-over --no-owner-check
is "$(s3_get fs/owner)" "$owner" "the prefix keeps its owner"
like "$(restore_bucket --force)" 'the restored one does not.*restored recovery point' "--force does, with a warning"
starts_with "that cluster has no requirement" False
cluster_stop
done_testing
