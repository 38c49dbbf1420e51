#!/bin/bash
# A directory quota spans the shards of a spread tree: it is exact for bytes and inodes, also with
# nowsync, `quota get` and df show the whole tree, and a volume can move under it.
# lane: ci,long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/volume_commands.sh"
. "$T_TOP/selftests/lib/spread.sh"

# DIR KEY: the values of DIR and of the limited directories above it, as an ordinary user sees them.
usage() { as 1002 claudefs quota get --json "$1" | json "[q['$2'] for q in j['quotas']]"; }
df_is() { [ "$(df -BK --output=size,used "$1" | tail -1 | xargs)" = "$2" ]; }
# FILE: writes until that fails, and prints the reason.
fill() { dd if=/dev/zero of="$1" bs=4k conv=fsync status=none 2>&1 | sed 's/.*: //'; }

spread_begin 4
volume_for 1001 b/scratch/ann 3
for shard in 0 1 2; do volume_for 1001 b/scratch/ann/job$shard $shard; done
chmod 700 b/scratch/ann/job0

exec {dirty}>a/scratch/ann/job2/dirty
head -c 1M /dev/zero >&"$dirty"
try "a tree that spans shards gets a quota" claudefs quota set b/scratch --bytes 8M
is "$(usage b/scratch bytes)" "[1048576]" "it counts data that was dirty on another shard"
exec {dirty}>&-

fill a/scratch/ann/job0/f >0.err &
writers=($!)
fill b/scratch/ann/job1/f >1.err &
writers+=($!)
fill b/scratch/ann/job2/f >2.err
wait "${writers[@]}"
is "$(sort -u ./?.err)" "Disk quota exceeded" "writers on three shards get EDQUOT"
sync a/scratch/ann/job0/f b/scratch/ann/job[12]/f
is "$(total bytes b/scratch)" $((8 << 20)) "... exactly at the limit"
is "$(usage b/scratch bytes)" "[$((8 << 20))]" "quota get shows the whole tree, also unreadable volumes"
rm a/scratch/ann/job0/f b/scratch/ann/job[12]/f
try "one shard can use all that the others have freed" fallocate -l 7M b/scratch/ann/job1/f
for dir in scratch scratch/ann/job{0,1,2}; do
	try "df of $dir shows the whole tree" wait_for 20 df_is "b/$dir" "8192K 8192K"
done
rm b/scratch/ann/job1/f

try "a nested quota" claudefs quota set b/scratch/ann --inodes 300
for shard in 0 1 2; do
	mkdir a/scratch/ann/job$shard/out
	touch a/scratch/ann/job$shard/out/{1..100} 2>>touch.err
done
sync -f a
is "$(usage b/scratch/ann inodes) $(sed 's/.*: //' touch.err | uniq -c | xargs)" \
	"[300, 301] 7 Disk quota exceeded" "creates with nowsync stop exactly at the limit"
try "the limit is raised" claudefs quota set b/scratch/ann --inodes 400

try "a volume with a quota and junctions moves" claudefs volume move --yes --shard 2 b/scratch/ann
is "$(shard_of b/scratch/ann) $(usage b/scratch/ann inodes)" "2 [300, 301]" "... and is counted once"
touch b/scratch/ann/job1/{1..101} 2>touch.err
is "$(wc -l <touch.err)" 1 "... and its quota still reaches all shards"

try "the quotas are removed" claudefs quota set b/scratch/ann --inodes none
claudefs quota set b/scratch --bytes none
try "... which frees the writers" fallocate -l 20M b/scratch/ann/job1/f
is "$(claudefs quota get --json b/scratch | json '[q["bytes"] for q in j["quotas"]]')" \
	"[$((21 << 20))]" "quota get still shows the whole tree"
claudefs quota set b/scratch --bytes 1G # for fsck
commands_end
