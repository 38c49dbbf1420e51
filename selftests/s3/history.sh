#!/bin/bash
# where, evict, pin, unpin and flush do their job on snapshots and clones, or refuse at once, and a
# file in the trash loses its pin. The long lane repeats this on an added shard, and moves a volume.
# lane: ci,long
# parallel: yes
# timeout: 600
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/tier.sh"

soon() { timeout "$(slow 20)" "$T_BIN/claudefs" s3 "$@"; }
mib() { # PATH: on flash, evicted, pinned
	tier_json '*(n // M for n in (s["flash_only_bytes"] + s["cached_bytes"], s["evicted_bytes"], s["pinned_bytes"]))' \
		soon where "$1"
}
scatter() { # FILE: more extents than one log record changes
	python3 - "$1" <<-'EOF'
		import os, sys
		fd = os.open(sys.argv[1], os.O_WRONLY | os.O_CREAT, 0o644)
		for i in range(1200):
		    os.pwrite(fd, b"x", i * 8192 + 8192)
		os.fsync(fd)
	EOF
}

exercise() { # SHARD
	local v=a/v$1 snap=a/v$1/.snap/one
	try "a volume on shard $1" claudefs volume create "$v" --shard "$1"
	claudefs trash on "$v"
	mkdir "$v/dir"
	claudefs volume create "$v/nested" --shard "$1"
	tier_write "$v/dir/kept" 2
	tier_write "$v/dir/deleted" 1
	try "pin" soon pin "$v/dir"
	mkdir "$snap"
	is "$(mib "$snap")" "3 0 3" "where: a snapshot with a nested volume"
	is "$(mib "$v/.snap")" "3 0 3" "where: all snapshots"
	like "$(soon pin "$snap/dir" 2>&1; echo "exit $?")" "snapshot cannot be pinned.*exit 1" "pin: refused for a snapshot"
	try "unpin: a snapshot" soon unpin "$snap"
	try "evict: a snapshot of pinned files" soon evict "$snap"
	is "$(mib "$v/dir")" "3 0 3" "the live files keep their pins"
	try "flush: a snapshot" soon flush "$snap"

	scatter "$v/dir/scattered"
	rm "$v/dir/deleted" "$v/dir/scattered"
	tier_expect "files in the trash lose their pins" 's["pinned_bytes"] == 2 * M'
	try "evict: a snapshot" soon evict "$snap"
	is "$(mib "$snap")" "2 1 2" "what only it and the trash have has left the flash"
	try "the file is restored" claudefs trash restore "$v/dir/deleted"
	is "$(mib "$v/dir/deleted")" "0 1 0" "without a pin"

	try "unpin" soon unpin "$v"
	try "a clone of the snapshot" claudefs clone "$snap/dir" "$v/clone"
	try "evict: a clone" soon evict "$v/clone"
	is "$(mib "$v/clone") $(mib "$v/dir")" "0 3 0 0 3 0" "its source shares the result"
	try "pin: a clone" soon pin "$v/clone"
	is "$(mib "$v/clone")" "3 0 3" "it is back on flash"
	try "and intact" tier_verify "$v/clone/kept" 2
	try "the clone is removed" claudefs rm -r "$v/clone"
	tier_expect "nothing stays pinned" 's["pinned_bytes"] == 0'
}

SERVER_SIZE=256M
servers_begin
s3_start fake
if in_gate; then
	cluster_start 256M
	tier_restart
else
	CLUSTER_ADDR=127.0.0.1:9511,127.0.0.1:9512,127.0.0.1:9513
	for i in 1 2 3; do
		server_make $i "members = 1@127.0.0.1:9511 2@127.0.0.1:9512 3@127.0.0.1:9513
copies = 2$(tier_section)"
	done
	try "three servers start" wait_for 60 servers_up
	try "a shard is added" wait_for 60 claudefs shard add --nodes 1,2,3 127.0.0.1:9511
fi
cluster_mount a
exercise 0
if ! in_gate; then
	exercise 1
	claudefs volume create a/moving --shard 0
	tier_write a/moving/cold 2
	try "evict" soon evict a/moving
	tier_write a/moving/warm 1
	like "$(claudefs volume move a/moving --shard 1 2>&1 </dev/null)" \
		"2(\.0)? MiB are only in S3.*nothing was changed" "volume move says what it would fetch"
fi
cluster_umount a
if ! in_gate; then
	servers_stop
	try "fsck" server_fsck 1
fi
cluster_end
done_testing
