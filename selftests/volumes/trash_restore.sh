#!/bin/bash
# A restore from the trash gives the tree as it was removed, or fails and says what is missing.
# lane: long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/volume_commands.sh"

commands_begin
claudefs trash on a
member() { setpriv --reuid "$1" --regid "$1" --groups 2000 "${@:2}"; } # UID COMMAND...
# DESCRIPTION DIR [COMMAND-PREFIX...]
restores() {
	try "$1: restore" "${@:3}" claudefs trash restore "$2"
	is "$(describe "b/${2#?/}")" "$expected" "$1: the tree is as it was"
}
# DIR: deletions of every kind, the last one just before whatever follows.
history() {
	mkdir "$1/old" && touch "$1"/{old/file,dropped,sub/deep/lock} && rm -r "$1"/{old,dropped}
	echo new >"$1/tmp" && mv "$1/tmp" "$1/small"
	touch "$1"/{tmp,replaced} && mv "$1/tmp" "$1/replaced" && mv "$1/replaced" "$1/sub/moved"
	sync -f "$1"
	rm "$1/sub/deep/lock"
}
prepare() { # DIR
	make_tree "$1"
	history "$1"
	expected=$(describe "$1")
}

for mount in a b; do
	for remove in "rm -r" "claudefs rm -r"; do
		tree=$mount/$mount${remove// /}
		prepare "$tree"
		$remove "$tree"
		restores "$remove on $mount" "$tree"
	done
done

prepare b/contents
rm -r b/contents/*
restores "all contents" b/contents

prepare b/pieces
touch b/pieces/newest && sync -f b && expected=$(describe b/pieces)
find b/pieces -depth -exec rm -d {} \;
restores "a process for each entry" b/pieces

# One process that has deleted a file of its own, and a job that goes on during the removal.
prepare b/busy
python3 -c 'import os, subprocess
open("b/busy/own", "w").close()
os.unlink("b/busy/own")
os.mkdir("b/elsewhere")
for top, dirs, files in os.walk("b/busy", topdown=False):
    for name in files:
        os.unlink(f"{top}/{name}")
        subprocess.run("touch b/busy/job; rm b/busy/job", shell=True, check=True)
    os.rmdir(top)'
restores "a busy tree" b/busy

prepare b/since
rm -r b/since
claudefs trash restore --since 1h b/since >/dev/null
try "--since brings earlier deletions back too" test -e b/since/dropped

mkdir -p b/loose/dir
touch b/loose/{1,2,dir/3}
rm b/loose/1; rm b/loose/2; rm -r b/loose/dir
claudefs trash restore b/loose >/dev/null
is "$(find b/loose -type f)" b/loose/dir/3 "below an existing directory, the last removal comes back"
claudefs trash restore --since 1h b/loose >/dev/null
is "$(find b/loose -type f | wc -l)" 3 "and with --since the others"

prepare b/part
rm -r b/part
claudefs trash empty b/part/sub/symlink >/dev/null
claudefs trash restore b/part >out 2>error
like "$? $(cat error)" "^1 .*b/part/sub: entries are missing[^/]*$" "a lost entry is reported"
prepare b/whole
claudefs trash empty b/whole >/dev/null
rm -r b/whole
restores "only earlier deletions are lost" b/whole

mkdir b/origin b/twin
echo shared >b/origin/file
ln b/origin/file b/twin/file
rm -r b/origin b/twin
try "one tree of a hard link is restored" claudefs trash restore b/origin
try "and then the other" claudefs trash restore b/twin
is "$(stat -c %h b/origin/file) $(cat b/twin/file)" "2 shared" "both have the file"

prepare b/again
rm -r b/again
mkdir -m 700 b/again
claudefs trash restore b/again >out 2>error
like "$? $(cat error)" "^1 .*another owner or mode" "a directory that exists with another mode"

install -d -m 2775 -g 2000 b/team
member 1001 sh -c 'umask 2; mkdir b/team/tree; echo 1 >b/team/tree/ann'
member 1002 sh -c 'umask 2; cd b/team/tree; mkdir dir; echo 2 | tee bob dir/bob gone; rm gone' >out
expected=$(describe b/team/tree)
for remove in "rm -rf" "claudefs rm -r"; do
	# shellcheck disable=SC2086 # the command has several words
	member 1001 $remove b/team/tree
	refused "not in your trash" "$remove: a stranger gets nothing" \
		as 1003 claudefs trash restore b/team/tree
	restores "$remove of a shared tree" b/team/tree member 1001
done
member 1002 sh -c 'touch b/team/tree/single; rm b/team/tree/single'
refused "not in your trash" "another user's single file is left to him" \
	member 1001 claudefs trash restore b/team/tree/single
member 1002 sh -c 'mkdir -m 700 b/team/tree/private; touch b/team/tree/private/file'
rm -r b/team/tree
member 1001 claudefs trash restore b/team/tree >out 2>error
like "$? $(cat error)" "^1 .*team/tree: entries of other users are missing: 1;" "a private directory"
try "its owner restores it" member 1002 claudefs trash restore b/team/tree/private
try "... with its file" test -e b/team/tree/private/file

mkdir b/limited
make_tree b/limited/tree
rm -r b/limited/tree
claudefs quota set b/limited --inodes 5 >/dev/null
claudefs trash restore b/limited/tree >out 2>error
like "$? $(cat error)" "^1 .*exceed a quota" "a quota that is too small"
for i in {1..12}; do rm -rf b/limited/*; touch "b/limited/$i"; done
warns() { claudefs health "$CLUSTER_ADDR" | grep -q "expired early because a user's trash"; }
try "health reports early expiry" wait_for 30 warns
commands_end
