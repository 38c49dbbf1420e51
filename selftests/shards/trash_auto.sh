#!/bin/bash
# With the trash on, automatic volumes are removed and restored, on their parent's shard and others.
# lane: long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/volume_commands.sh"

commands_begin
mkdir -m 1777 b/scratch
claudefs volume auto b/scratch
claudefs trash on b
shard_of() { claudefs volume ls --json "$1" | json 'j["volumes"][0]["shard"]'; }
# SHARD: prints a new volume of user 1001 there.
new_volume() {
	local dir
	for _ in {1..50}; do
		dir=$(as 1001 mktemp -d -p b/scratch)
		[ "$(shard_of "$dir")" != "$1" ] || { echo "$dir" && return; }
	done
}

for shard in 0 1; do
	[ $shard = 0 ] || try "a shard is added" claudefs shard add "$CLUSTER_ADDR"
	dir=$(new_volume $shard)
	make_tree "$dir"
	touch "$dir"/{dropped,empty/{1..600}} # more than one step moves
	rm "$dir/dropped"
	chown -hR 1001:1001 "$dir"
	chmod 751 "$dir"
	python3 -c 'import os, sys; os.setxattr(sys.argv[1], "user.a", b"b")' "$dir"
	expected=$(describe "$dir")
	for remove in "rm -rf" "claudefs rm -r"; do
		# shellcheck disable=SC2086 # the command has several words
		try "shard $shard: $remove" as 1001 $remove "$dir"
		like "$(as 1001 claudefs trash ls b/scratch)" "$dir" "the parent's trash lists it"
		refused "not in your trash" "for its owner" as 1002 claudefs trash restore "$dir"
		try "he restores it" as 1001 claudefs trash restore "$dir"
		is "$(describe "a/${dir#b/}")" "$expected" "as it was"
	done
	is "$(shard_of "$dir")" $shard "it is a volume again"
	is "$(python3 -c 'import os, sys; print(os.getxattr(sys.argv[1], "user.a"))' "$dir")" "b'b'" \
		"with its root's xattrs"

	rm -r "$dir"
	try "root restores one file" claudefs trash restore "$dir/small"
	is "$(ls "$dir") $(stat -c %u "$dir")" "small 1001" "in its volume"
	try "and then the rest" claudefs trash restore "$dir"
	is "$(describe "$dir")" "$expected" "which completes it"

	claudefs trash empty "$dir" >/dev/null
	rm -r "$dir"
	try "a restore under another name" claudefs trash restore "$dir" --to "$dir.new"
	is "$(describe "$dir.new")" "$expected" "is complete too"
	rm -r "$dir.new"
done

claudefs volume create b/plain --shard 1
touch b/plain/file
try "a volume that is not automatic is removed too" rm -r b/plain
try "and restored" claudefs trash restore b/plain
is "$(ls b/plain)" file "with its file"
claudefs trash off b
rm -r b/plain
find b/scratch -mindepth 1 -delete
cluster_umount a
try "the shard is removed, with the trash of its removed volumes" \
	claudefs shard remove 1 "$CLUSTER_ADDR"
refused "shard has been removed" "which a restore reports" claudefs trash restore "$dir.new"
cluster_mount a
commands_end
