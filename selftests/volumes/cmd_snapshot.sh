#!/bin/bash
# claudefs snapshot, as root and as ordinary users, with mistakes.
# lane: gate
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/volume_commands.sh"

commands_begin
names() { claudefs snapshot ls --json "$1" | json '" ".join(s["name"] for s in j["snapshots"])'; }

make_tree a/d
chown -R 1001:1001 a/d
claudefs snapshot allow a owners
setfattr -n user.kept -v 1 a/d/sub
expected=$(describe a/d)
is "$(claudefs snapshot create a/d one)" a/d/.snap/one "create"
like "$(claudefs snapshot create a/d/sub)" '^a/d/sub/.snap/[0-9]{8}T[0-9]{6}Z$' "the default name"
is "$(describe b/d/.snap/one)" "$expected" "it has the tree"
is "$(claudefs snapshot diff a/d one 2>&1)" "" "nothing has changed"
refused "exists" "the same name" claudefs snapshot create a/d one
for name in '' .. x/y; do refused "not a snapshot's name" "the name '$name'" claudefs snapshot create a/d "$name"; done
refused "only its owner" "by another user" as 1002 claudefs snapshot create a/d two
refused "owner" "deleted by another user" as 1002 claudefs snapshot rm a/d one
refused "in a snapshot" "of a snapshot" claudefs snapshot create a/d/.snap/one two
refused "has snapshots" "rm -r of its directory" claudefs rm -r a/d
refused "snapshot rm" "rm -r of a snapshot" claudefs rm -r a/d/.snap/one

echo more >>a/d/small
rm -r a/d/sub/deep a/d/fifo a/d/sub/big
mkdir a/d/fifo a/d/added
echo new >a/d/added/file
chmod 700 a/d/empty
setfattr -x user.kept a/d/sub
setfattr -n user.added -v 1 a/d/sub
changes="M a/d + a/d/added + a/d/added/file M a/d/empty - a/d/fifo + a/d/fifo M a/d/small M a/d/sub"
changes+=" - a/d/sub/big - a/d/sub/deep - a/d/sub/deep/link"
is "$(claudefs snapshot diff a/d one | xargs)" "$changes" "diff with the live tree"
try "by the owner" as 1001 claudefs snapshot create a/d two
is "$(claudefs snapshot diff a/d one two | xargs)" "$changes" "diff of two snapshots"
is "$(claudefs snapshot diff --json a/d/small one | json 'j["changes"]')" \
	"[{'path': 'a/d/small', 'change': 'modified', 'type': 'file'}]" "diff of one file"
refused "has that snapshot" "an unknown snapshot" claudefs snapshot diff a/d three
refused "No such file" "an unknown path" claudefs snapshot diff a/d/never one
holds() { [ "$(claudefs snapshot ls --json b/d | json 'sum(s["held_bytes"] for s in j["snapshots"]) >= 300000')" = True ]; }
try "ls shows the held space" wait_for 30 holds

try "restore a removed file" as 1001 claudefs snapshot restore a/d/sub/big one
try "it is the same" cmp b/d/sub/big b/d/.snap/one/sub/big
rm a/d/sub/big
refused "it exists" "over a file" claudefs snapshot restore a/d/small one
refused "not in that snapshot" "a newer file" claudefs snapshot restore a/d/added one --force
refused "missing too" "into a missing directory" claudefs snapshot restore a/d/sub/deep/link one
try "--to" claudefs snapshot restore a/d one --to a/copy
is "$(describe b/copy)" "$expected" "gives a writable copy"
refused "only its owner" "--force by another user" as 1002 claudefs snapshot restore a/d one --force

claudefs volume create a/d/nested
echo safe >a/d/nested/file
before=$(describe a/d | grep -v nested)
backup=$(claudefs snapshot restore --json a/d one --force | json 'j["backup"]')
is "$(describe b/d | grep -v nested)" "$expected" "--force rolls a directory back"
is "$(getfattr -d b/d/sub | xargs)" "# file: b/d/sub user.kept=1" "with its extended attributes"
is "$(cat b/d/nested/file)" safe "a nested volume is left alone"
like "$(names b/d)" "^one [0-9TZ]+ two before-restore-[-0-9TZ]+$" "all snapshots are kept"
try "the backup undoes it" claudefs snapshot restore a/d "${backup##*/}" --force
is "$(describe b/d | grep -v nested)" "$before" "nothing was lost"
try "--force on a file, by its owner" as 1001 claudefs snapshot restore a/d/small one --force
is "$(cat b/d/small)" small "replaces it"

# The backup goes beside the source snapshot, so that it does not pin the restored directory.
install -d -o 1001 a/home{,/docs,/docs/sub}
as 1001 sh -c 'echo old | tee a/home/docs/file >a/home/docs/sub/file'
mkdir a/home/.snap/nightly
for path in file sub; do
	echo new | tee a/home/docs/file >a/home/docs/sub/file
	backup=$(claudefs snapshot restore --json a/home/docs/$path nightly --force | json 'j["backup"]')
	like "$backup $(grep -rh . "$backup") $(grep -rh . b/home/docs/$path)" \
		"/a/home/.snap/before-restore-[^/]*/docs/$path new old$" "root restores a user's $path"
done
try "--to, without a job" claudefs snapshot restore a/home/docs/sub/file nightly --to a/home/docs/file --force
try "the user can remove the directory" as 1001 rm -r a/home/docs
install -d -o 1001 a/home/own
as 1001 touch a/home/own/file
mkdir a/home/.snap/later
chown 0 a/home
try "a user restores below another's snapshot" as 1001 claudefs snapshot restore a/home/own/file later --force
try "and can delete that backup" as 1001 sh -c 'rmdir a/home/own/.snap/before-restore-*'
as 1001 sh -c 'mkdir a/home/own/sub && touch a/home/own/sub/file && mkdir a/home/own/.snap/mine'
for path in own own/sub/file; do
	try "root restores $path from a user's snapshot" claudefs snapshot restore a/home/$path mine --force
done
try "and the user can delete the backups" as 1001 sh -c 'rmdir a/home/own/.snap/*'
mkdir a/home/own/.snap/protected
claudefs snapshot restore a/home/own protected --force >/dev/null
fails "but not one beside an administrator's snapshot" "not permitted" \
	as 1001 sh -c 'rmdir a/home/own/.snap/before-restore-*'

refused "name the live path" "a path in a snapshot" claudefs snapshot diff a/d/.snap/one/sub one

mkdir -p a/q/sub
head -c 3M /dev/urandom >a/q/sub/file
mkdir a/q/.snap/large
echo live >a/q/sub/file
claudefs quota set a/q/sub --bytes 2M
for path in q q/sub q/sub/file; do
	like "$(claudefs snapshot restore a/$path large --force 2>&1)" "does not fit" "$path is over a quota"
	is "$(cat b/q/sub/file)" live "and stays as it is"
done
mv a/q/sub a/q/moved
like "$(claudefs snapshot restore a/q large --force 2>&1)" "a/q/sub/file: .*does not fit" "a renamed directory keeps its quota"

mkdir a/timed
try "a schedule" claudefs snapshot schedule a/timed --every 1s --keep 2
like "$(claudefs snapshot schedule b | xargs)" " 1s 2 .*b/timed$" "is listed"
mkdir a/homes
claudefs volume auto a/homes
install -d -o 1001 a/homes/ann{,/src}
claudefs snapshot schedule a/homes --every 1d --keep 30
for dir in ann ann/src; do
	like "$(as 1001 claudefs snapshot schedule b/homes/$dir 2>&1)" "covered by .*/b/homes: every 1d, keep 30$" \
		"$dir shows the rule that covers it"
done
claudefs volume create a/timed/nested
is "$(claudefs snapshot schedule b/timed/nested 2>&1)" "" "a volume that no rule covers shows none"
has_two() { [ "$(names b/timed | wc -w)" = 2 ]; }
try "it takes snapshots" wait_for 30 has_two
first=$(names b/timed | cut -d ' ' -f 1)
try "and expires them" wait_for 30 is_absent "b/timed/.snap/$first"
try "--keep 0 ends it" claudefs snapshot schedule a/timed --every 1s --keep 0
refused "no rule" "twice" claudefs snapshot schedule a/timed --every 1s --keep 0
refused "needs" "half a rule" claudefs snapshot schedule a/timed --every 1h
refused "not a number" "too many" claudefs snapshot schedule a/timed --every 1h --keep 1024
refused "only its owner" "by another user" as 1001 claudefs snapshot schedule a/timed --every 1h --keep 1

try "rm" claudefs snapshot rm a/d one two
refused "no such snapshot" "twice" claudefs snapshot rm a/d one
fails "it is gone" "No such file" stat b/d/.snap/one
commands_end
