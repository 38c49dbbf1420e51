#!/bin/bash
# Cold small files leave the metadata and stay as they were. A scan fetches each pack once, packed
# files can be changed, and the space of removed ones is reclaimed.
# lane: ci
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/packing/lib.sh"
. "$T_TOP/selftests/lib/volume_commands.sh"

FILES=600
attributes() (cd "$1" && find . -type f -printf '%p %i %s %b %T@ %C@\n' | sort)
held() { claudefs snapshot ls --json a/tree | json 'j["snapshots"][0]["held_bytes"]'; }
has_dead() { [ "$(cluster_status 's["shard"]["dead_objects"]')" -ge "$1" ]; }

[ "$(id -u)" = 0 ] || skip_all "needs root"
pack_start
cluster_mount a
cd "$T_DIR" || exit 1
claudefs volume create a/tree
pack_populate model 6 100
cp -r model/. a/tree
cp -r model/d0 a/other
claudefs snapshot create a/tree before >/dev/null
before=$(attributes a/tree) bytes=$(total bytes a/tree)

like "$(claudefs volume pack a/tree 2>&1)" "metadata backups will no longer contain" "the command warns"
is "$(claudefs volume ls --json a/tree | json 'j["volumes"][0]["pack"]')" True "volume ls shows the setting"
refused "a directory above it is packed" "a part cannot be turned off" claudefs volume pack --off a/tree/d0
pack_remount a
try "the files are packed" wait_for 60 pack_reaches files $FILES
is "$(pack_value files)" $FILES "but none outside the tree"
packs=$(pack_value packs)
try "into $packs packs" test "$packs" -le 30
is "$(attributes a/tree) $(total bytes a/tree)" "$before $bytes" "times, blocks and totals are unchanged"
is "$(held)" 0 "the snapshot holds no data"
is "$(pack_sums a/tree/.snap/before)" "$(pack_sums model)" "and reads as before"

pack_remount a
tar -C a/tree -cf tree.tar .
is "$(pack_fetches a)" "$packs" "a cold tar fetches each pack once"
mkdir untarred && tar -C untarred -xf tree.tar
try "and has the right data" diff -r model untarred
pack_remount a
tar -C a/tree/.snap/before -cf snapshot.tar .
is "$(pack_fetches a)" "$packs" "a tar of the snapshot also fetches each pack once"

for top in model a/tree; do
	echo appended >>$top/d0/f0
	printf middle | dd of=$top/d0/f1 bs=1 seek=100 conv=notrunc status=none
	truncate -s 200 $top/d0/f2
	truncate -s 9000 $top/d0/f3
	echo replaced >$top/d0/f4
	cp $top/d0/f5 $top/d0/copy
	cat $top/d0/f6 $top/d0/f7 >$top/d0/joined
	fallocate -p -o 10 -l 100 $top/d0/f8
done
claudefs clone a/tree/d1 a/clone >/dev/null
pack_remount a
is "$(pack_sums a/tree)" "$(pack_sums model)" "packed files can be written, truncated and copied"
try "and cloned" diff -r model/d1 a/clone
try "a rollback" claudefs snapshot restore --force a/tree before
pack_remount a
try "brings their data back" diff -r untarred a/tree

claudefs snapshot ls --json a/tree | json '"\n".join(s["name"] for s in j["snapshots"])' |
	xargs -n 1 claudefs snapshot rm a/tree
find a/tree untarred -type f ! -name '*0' -delete
rm -r a/clone
try "the files that remain get new packs" wait_for 60 pack_reaches moved_files $((100 + 40))
try "sparse packs are freed" wait_for 60 has_dead "$packs"
pack_remount a
try "and the remaining files have moved" diff -r untarred a/tree

try "packing is turned off" claudefs volume pack --off a/tree
cp -r model/d1 a/tree/later
files=$(pack_value files)
pack_remount a
sleep 1
wait_for 60 pack_reaches walks $(($(pack_value walks) + 2))
is "$(pack_value files) $(pack_value failures)" "$files 0" "then new files stay inline"
cluster_umount a
cluster_stop
try "fsck finds nothing wrong" cluster_fsck
cluster_end
done_testing
