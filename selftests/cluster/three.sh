#!/bin/bash
# Three servers, two copies of each object: whichever of them is killed, mounts go on, and what was acknowledged is there, also when only
# the other two are left to read it from. One that comes back has what it missed; one that comes back with an empty disk gets everything.
# lane: long
# timeout: 900
# parallel: idle
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"

servers_begin
servers_three
cluster_mount a
cluster_mount b

mkdir "$T_DIR/a/old" "$T_DIR/a/new"
for i in 1 2 3 4 5 6; do head -c $((i * 1300000)) /dev/urandom >"$T_DIR/a/old/$i"; done
for i in $(seq 50); do echo "$i" >"$T_DIR/a/old/small$i"; done
cluster_sync a
sums() { (cd "$T_DIR/$1/$2" && find . -type f -print0 | sort -z | xargs -0 sha256sum); }
sums a old >"$T_DIR/old.sums"
is "$(sums b old)" "$(cat "$T_DIR/old.sums")" "another mount reads the same"

for victim in $(servers_leader) 1 2 3; do
	cluster_kill9 "server$victim" 137
	try "server $victim is killed: a file is written and synced" \
		timeout "$(slow 120)" dd if=/dev/urandom "of=$T_DIR/a/new/$victim" bs=1M count=6 conv=fsync status=none
	try "... a directory is made by the other mount" timeout "$(slow 60)" mkdir -p "$T_DIR/b/new/dir$victim"
	cluster_umount b
	cluster_mount b
	is "$(sums b old)" "$(cat "$T_DIR/old.sums")" "... what was there is read without its copies"
	is "$(sums b new)" "$(sums a new)" "... and so is what is new"
	server_start "$victim"
	try "... it comes back" wait_for 60 servers_up
done
sed '/^members/d; /^copies/d' "$T_DIR/2.conf" >"$T_DIR/alone.conf"
cluster_kill9 server2 137
server_start 2 alone
try "a member is one, whatever its configuration says now" wait_for 60 servers_up
cluster_kill9 server2 137

# a lost disk: an empty one in its place gets everything from the others, who can then be spared one after the other
mv "$T_DIR/2.img" "$T_DIR/2.lost"
server_format 2
server_start 2
refilled() { [ "$(server_status 2 's["refilled_objects"]')" -gt 4 ] 2>/dev/null; }
try "an empty target takes the place of a lost one" wait_for 60 servers_up
try "... and is filled from the other copies" wait_for 120 refilled
backfilled() { [ "$(server_status 2 's["members"][0]["filled"]')" = True ]; }
try "... completely" wait_for 120 backfilled
for victim in 1 3; do
	cluster_kill9 "server$victim" 137
	cluster_umount b
	cluster_mount b
	is "$(sums b old)" "$(cat "$T_DIR/old.sums")" "... with it and another one everything is read"
	server_start "$victim"
	try "... $victim is back" wait_for 60 servers_up
done

rm -r "$T_DIR/a/old"
is "$(ls "$T_DIR/b")" new "what is removed is gone for both"
cluster_umount a
cluster_umount b
servers_stop
cluster_end
done_testing
