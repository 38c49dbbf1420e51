#!/bin/bash
# A shard that is restored from an older backup harms no replica of a mirrored directory.
# lane: long
# parallel: yes
# timeout: 900
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/mirror/lib.sh"

tree_begin
add_home ann 0 && add_home bob 1
try "the directory is mirrored" mirror_pair home --interval 1s
expect_sync a/home b/home "its volumes arrive"
try "the primary's metadata is backed up" site_in a claudefs meta backup image "$CLUSTER_ADDR"
echo newer >a/home/bob/file
late=$'late\e'
add_home "$late" 1
expect_sync a/home b/home "a volume changes, and one is new"

cluster_umount a
site_stop agent-a
site_stop server-a
try "their shard is restored" site_in a claudefs meta restore --config site-a/claudefsd.conf --yes image.shard1
site_server a
site_mount a
site_agent a
expect_status "b/home/$late" error "the other site lacks it" "the new volume's replica is reported"
try "the top names it, as text" wait_for 60 eval 'claudefs mirror status b/home | grep -q "late.x1b: "'
is "$(mirror_get a/home/bob state)" restored "the other volume is fenced"
echo more >a/home/ann/file
try "the volumes of other shards go on" wait_for 60 grep -qx more b/home/ann/file
try "one command lifts the fences" claudefs mirror resume --force a/home
expect_status b/home/bob error "state that the primary lacks" "the older primary is a conflict"
is "$(cat b/home/{bob,late?}/file | xargs)" "newer $late" "both replicas keep their data"

try "the lost volume's directory is removed" wait_for 30 rmdir "a/home/$late"
try "its replica becomes an ordinary volume" claudefs mirror remove --force "b/home/$late"
mkdir "a/home/$late"
try "the other replica gives way" claudefs mirror resync b/home
is "$(cat b/home/bob/{file,.snap/diverged-*/file} b/home/late?.former-*/file | xargs)" "bob newer $late" \
	"and nothing is lost"
mirror_end
