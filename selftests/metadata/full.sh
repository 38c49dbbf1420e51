#!/bin/bash
# Each kind of metadata fills a single server's target, and then its state directory. Writers get
# ENOSPC, a restart and a mount work, everything can be deleted, and the space returns.
# lane: long
# timeout: 900
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/fill.sh"

free_mib() { df --output=avail -m "$1" | tail -n 1; }
reports_full() { # a checkpoint frees the journal's space, which must be filled too
	local more
	if more=$(mktemp -d -p a); then python3 "$T_TOP/selftests/lib/fill.py" "$T_DIR/$more" xattr; fi
	"$T_BIN/claudefs" health "$CLUSTER_ADDR" | grep 'journal target 0 is full'
}
has_free() { [ "$(free_mib "$1")" -ge "$2" ]; } # DIRECTORY MIB

held_mib=24 # the journal and the cleaner may each have begun a segment
cluster_real || skip_all "this would fill a real file system"
mkdir state
mount -t tmpfs -o size=600m state state || skip_all "tmpfs cannot be mounted"
cleanup umount -l "$T_DIR/state"
LEASE_MS=2000 cluster_start 256M
cluster_mount a
empty=$(free_mib a)
cluster_umount a

for round in xattr inline symlink:nowsync directory:nowsync; do
	diag "$round"
	IFS=: read -r kind options <<<"$round"
	cluster_mount a "$options"
	[ "$kind" = xattr ] || dd if=/dev/zero of=a/data bs=1M count=130 conv=fsync status=none
	fill_until_enospc a "$kind"
	[ "$kind" != xattr ] || try "health names the target" wait_for 30 reports_full
	cluster_umount a
	cluster_kill9 server
	[ "$kind" != inline ] || rm -r state/shard0
	cluster_restart
	cluster_mount a "$options"
	fill_empty a
	try "df shows the space again" wait_for 60 has_free a $((empty - held_mib))
	cluster_umount a
done
try "the state directory gets its space back" wait_for 60 has_free state 560

diag "a full state directory"
cluster_mount a
fallocate -l $(($(free_mib state) - 12))M state/filler
fill_until_enospc a xattr
try "the state directory is the cause" grep -F "state directory $T_DIR/state is full" claudefsd.log
cluster_umount a
cluster_stop
cat /dev/zero >>state/filler 2>/dev/null
cluster_restart
cluster_mount a
fill_empty a
cluster_umount a
cluster_stop
try "fsck finds nothing" cluster_fsck
cluster_end
done_testing
