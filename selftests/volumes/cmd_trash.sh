#!/bin/bash
# claudefs trash, as root and as ordinary users, with mistakes.
# lane: gate
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/volume_commands.sh"

commands_begin
trashed() { "${@:2}" claudefs trash ls --json "$1" | json '" ".join(sorted(e["path"] for e in j["entries"]))'; }

claudefs volume create a/v
like "$(claudefs trash ls a/v 2>&1)" "is off" "it is off at first"
mkdir a/v/dir
refused "name its root" "on a directory" claudefs trash on a/v/dir
refused "only an administrator" "by a user" as 1001 claudefs trash on a/v
for time in 0d 7 1.5h 9999d; do refused "not a time" "--keep $time" claudefs trash on a/v --keep $time; done
try "trash on" claudefs trash on a/v --keep 2w
is "$(claudefs volume ls --json b/v | json 'j["volumes"][0]["trash_seconds"]')" 1209600 "volume ls shows it"

make_tree a/v/tree
chown -R 1001:1002 a/v/tree/sub
sync -f a
expected=$(describe a/v/tree)
for remove in "rm -r" "claudefs rm -r"; do
	$remove a/v/tree
	try "restore after $remove" claudefs trash restore a/v/tree
	is "$(describe b/v/tree)" "$expected" "with paths, owners, modes and hard links"
	is "$(trashed a/v)" "" "the trash is empty again"
done

rm -r b/v/tree
try "one file of a removed tree" claudefs trash restore a/v/tree/sub/symlink
is "$(find b/v/tree -printf '%P:%U ')" ":0 sub:1001 sub/symlink:1001 " "comes with its directories"
echo new >a/v/tree/small
claudefs trash restore a/v/tree >restore.log 2>&1
like "$? $(cat restore.log) $(cat b/v/tree/small)" "^1 .*tree/small: it exists.* new$" "the rest overwrites nothing"
try "--to" claudefs trash restore a/v/tree/small --to a/v/old
mv a/v/old a/v/tree/small
is "$(describe b/v/tree)" "$expected" "all parts are back"
refused "not in your trash" "an unknown path" claudefs trash restore a/v/never/was
refused "exists" "--to an existing name" claudefs trash restore a/v/tree/small --to a/v/dir
claudefs trash empty a/v >/dev/null

for version in 1 2; do
	mkdir b/v/twice
	echo $version | tee b/v/twice/{same,only$version} >/dev/null
	rm -r b/v/twice
done
is "$(claudefs trash restore --json a/v/twice | json 'j["older_entries"]')" 3 "older versions are reported"
is "$(cd b/v/twice && grep . -- * | xargs)" "only2:2 same:2" "only the latest tree of that name"
try "the older one" claudefs trash restore a/v/twice --to a/v/older
is "$(cd b/v/older && grep . -- * | xargs)" "only1:1 same:1" "is complete too"

echo linked >b/v/dir/first
ln b/v/dir/first b/v/last
rm b/v/dir/first
try "a link to a file that still exists" claudefs trash restore a/v/dir/first
is "$(stat -c %h b/v/last)" 2 "is linked again"
rm b/v/dir/first b/v/last
try "a link to a file in the trash" claudefs trash restore a/v/dir/first
is "$(cat b/v/dir/first)" linked "has the data"
try "and its other name can follow" claudefs trash restore a/v/last
is "$(stat -c %h b/v/last)" 2 "as a link"
rm b/v/last
claudefs trash empty a/v/last >/dev/null

mkdir -m 1777 b/v/tmp
as 1001 sh -c 'mkdir b/v/tmp/mine && echo 1 >b/v/tmp/mine/file && chmod 555 b/v/tmp/mine'
as 1002 touch b/v/tmp/theirs
rm -r b/v/tmp/*
is "$(trashed a/v as 1001)" "a/v/tmp/mine a/v/tmp/mine/file" "a user sees only his files"
refused "not in your trash" "and restores no others" as 1001 claudefs trash restore a/v/tmp/theirs
try "his read-only directory" as 1001 claudefs trash restore a/v/tmp/mine
is "$(stat -c %a b/v/tmp/mine) $(cat b/v/tmp/mine/file)" "555 1" "comes back with its files"
as 1001 claudefs trash empty a/v >/dev/null
is "$(trashed a/v)" a/v/tmp/theirs "he empties no others"

mkdir -m 700 b/v/tmp/{kept,removed}
install -o 1001 /dev/null b/v/tmp/kept/file
install -o 1001 /dev/null b/v/tmp/removed/file
rm -r b/v/tmp/{kept/file,removed}
is "$(as 1001 claudefs trash ls --json a/v | json 'len(j["entries"])')" 0 \
	"nor does he see his files in directories that he could not search"

rm b/v/dir/first
try "emptying one directory" claudefs trash empty a/v/tmp
is "$(trashed a/v)" a/v/dir/first "leaves the others"
sleep 3
rm b/v/twice/same
is "$(claudefs trash ls --since 2s a/v | grep -c first) $(claudefs trash ls --since 1h a/v | grep -c a/v)" "0 2" "--since"
refused "trash off" "removing the volume" claudefs rm -r a/v
try "trash off" claudefs trash off a/v
rm b/v/twice/only2
is "$(claudefs trash empty --json a/v | json 'j["inodes"]')" 2 "it keeps its entries, and gets no more"
try "now the volume can be removed" claudefs rm -r a/v
try "and is freed" wait_for 30 freed a

claudefs volume create a/w
claudefs trash on a/w --keep 30d
is "$(claudefs trash on --json a/w | json 'j["trash_seconds"]')" 2592000 "trash on keeps the time"
mkdir -p a/w/tree/0
touch a/w/tree/0/{1..300}
for i in {1..9}; do claudefs clone a/w/tree/0 "a/w/tree/$i"; done
claudefs rm -r a/w/tree
claudefs trash off a/w
wait_for 60 freed a
is "$(claudefs trash ls --json a/w | json 'len(j["entries"])')" 3011 \
	"a tree that was removed just before trash off is kept whole"
commands_end
