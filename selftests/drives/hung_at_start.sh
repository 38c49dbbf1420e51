#!/bin/bash
# A server starts although a data disk hangs, and uses it once it answers. For the disk with the
# journal it waits, and says so.
# lane: long
# timeout: 600
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/failures/gray.sh"

has_logged() { grep -q "$1" claudefsd3.log; }
thaw() { fsfreeze -u "$T_DIR/shelf" 2>/dev/null || :; }
starts_without() { # WHAT PATH
	server_start 3
	gray_names "$1" "$2 is missing or unreadable"
	try "... and so does the log" has_logged "$2 hangs: serving without it"
	try "... the server votes" "$T_BIN/claudefs" status "$NETNS_NET.3:9510"
}

mkdir shelf && truncate -s 3G shelf.fs && mkfs.ext4 -q shelf.fs || exit 1
mount -o loop shelf.fs shelf || skip_all "this needs loop devices"
cleanup umount "$T_DIR/shelf"
gray_begin disks
cleanup thaw
servers_stop 3
slow_disk_format 13
try "a third disk is formatted" "$T_BIN/claudefs" format --size 2G --cluster "$SERVERS_UUID" --target-id 23 shelf/23.img
printf '[target.1]\npath = %s\n[target.2]\npath = %s\n' "$T_DIR/13.img" "$T_DIR/shelf/23.img" >>3.conf
server_start 3
try "a server has three disks" wait_for 90 gray_is_well
gray_load

servers_stop 3
gray_disk 13 $GRAY_HANG
starts_without "a data disk hangs at the start" 13.img
load_advances 1 "... writers go on" 0 1
gray_disk 13 0
gray_recovers "... it answers"

servers_stop 3
fsfreeze -f shelf
starts_without "only its writes hang" 23.img
thaw
gray_recovers "... they complete"

servers_stop 3
gray_disk 3 $GRAY_HANG
server_start 3
try "the log names a hung journal disk" wait_for 30 has_logged "/3.img hangs: this server cannot start without it"
gray_recovers "... it answers"
gray_end
