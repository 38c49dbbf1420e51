#!/bin/bash
# fsck, a metadata backup and its restore on a spread tree with nested junctions, whose backup was
# taken before jobs came and went.
# lane: ci
# parallel: yes
# timeout: 900
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/volume_commands.sh"
. "$T_TOP/selftests/lib/spread.sh"

layout() { volumes b/scratch '" ".join(sorted("%(path)s:%(auto_depth)d:%(shard)d" % e for e in v))'; }
stop() { cluster_umount a && cluster_umount b && cluster_stop; }
start() { cluster_restart && cluster_mount a && cluster_mount b; }
restore() { claudefs meta restore --config claudefsd.conf --yes "$1"; }
has_job() { [ "$(cat b/scratch/ann/later/file)" = later ]; }

spread_begin 3
volume_for 1001 b/scratch/ann 1
for shard in 0 1 2; do
	volume_for 1001 b/scratch/ann/job$shard $shard
	make_tree b/scratch/ann/job$shard
done
volume_for 1001 b/scratch/ann/empty 2
cluster_sync b
expected=$(describe b/scratch) volumes=$(layout)
try "a backup is taken" claudefs meta backup saved "$CLUSTER_ADDR"
rmdir b/scratch/ann/empty
mv b/scratch/ann b/scratch/renamed
mkdir -p b/scratch/bob/job{1..3}
stop
try "fsck passes" cluster_fsck

for file in saved saved.shard{1,2}; do try "$file is restored" restore "$file"; done
start
is "$(describe b/scratch) $(layout)" "$expected $volumes" "the tree is that of the backup"
try "the recovery is accepted" claudefs cluster accept --yes "$CLUSTER_ADDR"
try "new jobs" as 1001 mkdir -p b/scratch/cid/job{1..6}
is "$(volumes b/scratch/cid '(len(v), len({e["shard"] for e in v}) > 1)')" "(7, True)" "spread as before"

try "another backup is taken" claudefs meta backup second "$CLUSTER_ADDR"
volume_for 1001 b/scratch/ann/later 2
echo later >b/scratch/ann/later/file
stop
try "only the user's shard is restored" restore second.shard1
start
try "the job that it lacks returns to its directory" wait_for 60 has_job
is "$(depth_of b/scratch/ann) $(depth_of b/scratch/ann/later)" "1 0" "and the depths stay"
commands_end
