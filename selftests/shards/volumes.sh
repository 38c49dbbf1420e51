#!/bin/bash
# The volume commands inside and above volumes on other shards, with mistakes.
# lane: long
# timeout: 900
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/volume_commands.sh"

commands_begin
for id in 1 2; do try "shard $id is added" claudefs shard add "$CLUSTER_ADDR"; done
volumes() { claudefs volume ls --json "$1" | json '" ".join(sorted("%s:%d" % (v["path"], v["shard"]) for v in j["volumes"]))'; }
paths() { claudefs "$1" ls --json "$2" | json '" ".join(r["path"] for r in j["'"$1"'s"] if r.get("kind", "directory") == "directory")'; }
rename() { python3 -c 'import os, sys
try: os.rename(*sys.argv[1:])
except OSError as error: sys.exit(error.strerror)' "$@"; }

mkdir a/top
try "a volume on shard 1" claudefs volume create --shard 1 a/top/v
try "the owner of its root can be changed" sh -c 'chown 1000:1000 a/top/v && chown 0:0 a/top/v'
try "one on shard 2 in it" claudefs volume create --shard 2 a/top/v/w
try "one on shard 0 in that" claudefs volume create --shard 0 a/top/v/w/x
is "$(volumes b)" "b/top/v/w/x:0 b/top/v/w:2 b/top/v:1 b:0" "volume ls crosses junctions"
for dir in v v/w v/w/x; do make_tree a/top/$dir/tree; done
is "$(total files a) $(total directories a)" "15 16" "so does du"
expected=$(describe a/top/v/tree)
is "$(describe b/top/v/tree)" "$expected" "another mount sees the files"
try "a directory moves within its volume" rename b/top/v/w/tree/sub b/top/v/w/sub
refused "no such shard" "an unknown shard" claudefs volume create --shard 9 a/new
refused "number from 0 to 63" "an impossible one" claudefs volume create --shard 64 a/new
refused "stays on shard 1" "moving by conversion" claudefs volume create --shard 2 a/top/v/tree
refused "a volume already" "created twice" claudefs volume create a/top/v
refused "only an administrator" "auto by a user" as 1001 claudefs volume auto a/top
try "a junction is renamed" rename a/top/v a/top/other
is "$(describe a/top/other/tree) $(ls b/top)" "$expected other" "and both mounts follow"
try "and renamed back" rename b/top/other b/top/v
try "it moves to another directory" rename a/top/v a/other
try "and back" rename b/other b/top/v
try "its ancestor is renamed" rename a/top a/other
is "$(volumes b)" "b/other/v/w/x:0 b/other/v/w:2 b/other/v:1 b:0" "with all volumes below"
try "and that is undone" rename b/other b/top
refused "not empty" "rmdir of a used volume" rmdir a/top/v
deep=a/$(printf 'd/%.0s' {1..70})
mkdir -p "$deep"
refused "too long" "a junction that is too deep" claudefs volume create --shard 1 "$deep/v"
chmod 700 a/top/v/w
like "$(as 1001 claudefs du b/top 2>&1)" "b/top/v/w: Permission denied" "du says what it cannot count"

try "a quota in a remote volume" claudefs quota set a/top/v/tree/empty --inodes 1
is "$(paths quota b)" b/top/v/tree/empty "quota ls crosses junctions"
try "a junction under it" claudefs volume create --shard 2 a/top/v/tree/empty/q
refused "quota exceeded" "... is limited" touch a/top/v/tree/empty/q/f
try "volume rm" claudefs volume rm a/top/v/tree/empty/q

try "a snapshot above a junction" claudefs snapshot create a/top above
is "$(find b/top/.snap/above -mindepth 1 -printf '%P')" v "... has it as an empty directory"
try "restoring it" claudefs snapshot restore --force a/top above
try "a snapshot of a remote volume" claudefs snapshot create a/top/v s
is "$(paths snapshot b | xargs -n1 | grep -c top/v)" 1 "snapshot ls crosses junctions"
try "a clone in it" claudefs clone a/top/v/tree a/top/v/copy
try "its trash" claudefs trash on a/top/v
rm -r a/top/v/tree
is "$(describe b/top/v/.snap/s/tree)$(describe b/top/v/copy)" "$expected$expected" "the snapshot and the clone keep the files"
try "they are restored from the trash" claudefs trash restore a/top/v/tree
is "$(describe b/top/v/tree)" "$expected" "... unchanged"
try "a conversion in it" claudefs volume create a/top/v/w/sub
try "a schedule" claudefs snapshot schedule a/top/v/copy --every 1h --keep 1
try "... takes a snapshot" wait_for 30 compgen -G 'b/top/v/copy/.snap/*'
refused "same shard" "a clone to another shard" claudefs clone a/top/v/tree a/copy
refused "another volume" "a clone of a junction's parent" claudefs clone a/top a/copy
refused "has snapshots" "rm -r of a volume with snapshots" claudefs rm -r a/top/v
try "the volumes below leave the trash that they have inherited" claudefs trash off a/top/v/w
refused "another volume" "rm -r above a junction" claudefs rm -r a/top/v/w
try "rm -r of remote volumes" claudefs rm -r a/top/v/w/{x,sub,}
is "$(volumes b)" "b/top/v:1 b:0" "... removes them"

mkdir -m 2777 a/home
chgrp 77 a/home
setfacl -d -m u:5:rwx a/home
as 1001 mkdir a/home/plain
try "volume auto" claudefs volume auto a/home
try "a user makes directories" as 1001 mkdir a/home/{1..12}
is "$(volumes b/home | xargs -n1 | cut -d: -f2 | sort -u | xargs)" "0 1 2" "they spread over the shards"
is "$(for dir in b/home/*; do getfacl "$dir" | sed 1d | md5sum; done | uniq | wc -l)" 1 "they inherit what a plain directory does"
touch a/home/{1..12}/pending
is "$(rmdir b/home/{1..12} 2>&1 | grep -c 'not empty')" 12 "rmdir sees creates that another mount has deferred"
try "rm(1) removes them" rm -r a/home/{1..12}
try "volume auto --off" claudefs volume auto --off a/home
mkdir a/home/later
is "$(volumes b/home)" "" "... makes directories plain again"
commands_end
