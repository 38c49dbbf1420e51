#!/bin/bash
# A client that does not answer its recalls holds up only the volumes in which it has dirty data, in
# either direction. A sync waits for those, and then has everything.
# lane: long
# parallel: yes
# timeout: 900
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/mirror/lib.sh"

# There are more of them than active lanes.
stalled=(s1 s2 s3 s4 s5 s6)
texts=0

arrives() { # FROM TO HOME WHAT
	local text=$((++texts))
	echo $text | dd of="$1/home/$3/file" conv=fsync status=none
	try "$4" wait_for 30 grep -qx $text "$2/home/$3/file"
}

stall() { # FROM TO
	local home
	site_mount "$1" writer writeback_delay=3600
	claudefs mirror pause "$1/home"
	for home in "${stalled[@]}"; do echo "dirty at $1" >"writer/home/$home/from-$1"; done
	echo "dirty at $1" | dd of=writer/home/idle/file conv=notrunc status=none
	suspend_pid "$(cluster_pid writer)"
	claudefs mirror resume "$1/home"

	arrives "$1" "$2" ann "site $1: a volume goes on beside a stalled client"
	arrives "$1" "$2" ann "and again"
	claudefs mirror set a/home --interval $((++texts % 2 + 1))s
	arrives "$1" "$2" ann "also after a change of the settings"
	site_spawn syncer claudefs mirror sync "$1/home"
	sleep 20 # longer than the agent waits for a silent cluster
	arrives "$1" "$2" ann "and while a sync waits"
	try "which it still does" cluster_alive syncer
	is "$(mirror_get "$1/home" error)" "" "the wait is no error"

	kill -CONT "$(cluster_pid writer)"
	try "the sync ends when the client goes on" cluster_reap syncer 0
	is "$(cat "$2"/home/{s?/from-"$1",idle/file} | uniq -c | xargs) $(mirror_get "$1/home" incomplete)" \
		"7 dirty at $1 False" "and has all its data"
	cluster_umount writer
}

# A stopped client is then as one that is alive, but cannot store its data.
SITE_SERVER=([a]='lease_ms = 300000' [b]='lease_ms = 300000')
tree_begin
for home in ann idle "${stalled[@]}"; do add_home "$home" 0; done
try "the directory is mirrored" mirror_pair home --interval 1s
expect_sync a/home b/home "its volumes arrive"
stall a b
try "the second site is promoted" claudefs mirror promote b/home
stall b a
expect_sync b/home a/home "both sites have the same files"
mirror_end
