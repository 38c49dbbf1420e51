#!/bin/bash
# Every modification clears set-uid, set-gid and security.capability as on ext4, on every mount and
# in the kernel's cache.
# lane: gate
# parallel: yes
# tiers: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

cluster_start
cluster_mount a
cluster_mount b
mkdir ext4
truncate -s 16M ext4.img
if mkfs.ext4 -q ext4.img && mount -o loop ext4.img ext4; then
	cleanup umount "$T_DIR/ext4"
	tap_from python3 "$T_TOP/selftests/posix/privs.py" ext4 a b
else
	skip "ext4 cannot be mounted for comparison"
fi

as_other() { (cd a && setpriv --reuid 61001 --regid 61001 --clear-groups sh -c "$1"); }
install -o 61002 -m 4777 /usr/bin/id b/id
cmp /usr/bin/id a/id # ends the exclusive lease, so that the kernel may cache the mode
is "$(as_other './id -u')" 61002 "a set-uid program runs as its owner"
is "$(as_other 'echo >>id && ./id -u')" 61001 "but not after another user has appended to it"
cluster_end
done_testing
