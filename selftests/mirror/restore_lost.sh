#!/bin/bash
# The guide's steps restore a lost file from the replica, although rounds are due between them.
# lane: long
# parallel: idle
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/mirror_faults.sh"
. "$T_TOP/selftests/lib/recover.sh"

guide() { # SED-ADDRESS: runs those commands of the guide
	sed -n "$1{s|first# ||; s|/backup/|b/|; s|/mnt/claudefs|a|g; p}" "$T_TOP/docs/guide/recovery.md" | sh -e
}
lists_the_file() {
	site_in a claudefs meta lost --null "$CLUSTER_ADDR" >lost.list
	grep -qzx /proj/file lost.list
}

SITE_SIZE=([a]=256M [b]=256M)
mirror_begin
mirror_pair proj --interval 2s
damage_write original
cp original a/proj/file
sync a/proj/file
claudefs mirror sync a/proj
try "the primary's copy is corrupted" damage_toggle site-a/store.img
cluster_umount a
cluster_mounts=(b)
site_mount a
try "a read finds that" unreadable a/proj/file
try "the file is listed" wait_for 60 lists_the_file

try "the mirror is prepared" guide '/^    first# claudefs mirror pause/'
try "the lost file is renamed" guide '/^    xargs -0/,/<lost.list/'
sleep 10 # several intervals
try "the replica's copy is fetched" guide '/^    rsync -aHAX/,/--files-from/'
try "the file is restored" cmp original a/proj/file
rm a/proj/file.damaged
try "the mirror goes on" guide '/^    first# claudefs mirror resume/'
expect_sync a/proj b/proj "a further round"
try "the replica has the file too" cmp original b/proj/file
mirror_stop
cluster_end
done_testing
