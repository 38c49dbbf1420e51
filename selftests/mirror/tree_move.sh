#!/bin/bash
# The members of a mirrored directory can move to another shard at either site, and stay mirrored.
# lane: ci
# parallel: yes
# timeout: 900
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/mirror/lib.sh"

move() { site_in "${1%%/*}" claudefs volume move --yes "$1" --shard "$2"; } # DIR SHARD

tree_begin
add_home ann 1 && add_home bob 0
make_tree a/home/ann/tree
try "the directory is mirrored" mirror_pair home --interval 1s
expect_sync a/home b/home "its volumes arrive"
id=$(mirror_get a/home/ann id)

try "a shard is drained" site_in a claudefs shard drain 1 "$CLUSTER_ADDR"
try "its primary moves" move a/home/ann 0
try "and the shard can be removed" wait_for 30 site_in a claudefs shard remove 1 "$CLUSTER_ADDR"
echo moved >>a/home/ann/file
expect_recovery a/home b/home "the replica follows the volume that has moved"
is "$(mirror_get b/home/ann id) $(names b/home)" "$id ann bob" "as the same member"

from=$(shard_of b/home/ann)
try "the replica moves too" move b/home/ann $((1 - from))
is "$(shard_of b/home/ann) $(mirror_get b/home/ann role)" "$((1 - from)) replica" "and is still a replica"
echo again >>a/home/ann/file
expect_recovery a/home b/home "it goes on following"
is "$(claudefs snapshot ls --json b/home | json "len(j['snapshots'])")" 0 "no move leaves a snapshot"

# The command runs the agent that is beside it.
mkdir stub
printf '#!/bin/sh\ntouch %q/started\nexec sleep infinity\n' "$T_DIR" >stub/claudefs-mirror
chmod +x stub/claudefs-mirror
cp "$T_BIN/claudefs" stub/
site_spawn mover site_exec b stub/claudefs volume move --yes b/home/ann --shard "$from"
try "a move whose agent does nothing" wait_for 30 test -e started
fails "leaves the replica read-only" 'Read-only' touch b/home/ann/new
echo meanwhile >>a/home/bob/file
refused "ann: .*being moved" "a sync names the volume" claudefs mirror sync a/home
is "$(tail -n 1 b/home/bob/file) $(names b/home)" "meanwhile ann bob" "the others go on, and nothing is removed"
site_kill mover
try "the move is cancelled" move b/home/ann $((1 - from))
expect_recovery a/home b/home "and the volume is mirrored again"
try "a promotion" claudefs mirror promote b/home
echo back >>b/home/ann/file
expect_sync b/home a/home "works after all these moves"
mirror_end
