#!/bin/bash
# The Controller service on two shards: repeats, concurrency, error codes, and what must not be deleted.
# lane: long
# timeout: 600
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/csi.sh"

snapshot() { csi CreateSnapshot "\"source_volume_id\": \"$1\", \"name\": \"$2\""; }
delete_snapshot() { csi DeleteSnapshot "\"snapshot_id\": \"$1\""; }
delete() { csi_on DeleteVolume "$1"; }
resize() { csi_on ControllerExpandVolume "$1" "\"capacity_range\": {\"$2_bytes\": $(($3 << 20))}"; }
from() { echo "\"volume_content_source\": {\"$1\": {\"$1_id\": \"$2\"}}"; }
field() { claudefs volume ls --json "$volumes/$1" | jq ".volumes[0].$2"; }
volumes=a/kubernetes/volumes

csi_need
LEASE_MS=3000 cluster_start
cluster_mount a
try "a shard is added" claudefs shard add "$CLUSTER_ADDR"
mkdir a/shared && echo precious >a/shared/file
csi_start controller --static shared=/shared
is "$(csi GetPluginInfo | jq -r .name)" claudefs "the driver names itself"
is "$(csi ControllerGetCapabilities | jq '.capabilities | length')" 6 "and its capabilities"
like "$(csi GetCapacity | jq -r .availableCapacity)" '^[1-4][0-9]{9}$' "capacity is the free space"
csi_start controller2 --static shared=/shared
csi_start controller3 --root /other/cluster
like "$(claudefs-csi controller --endpoint /run/x --servers "$CLUSTER_ADDR" --static keys=/kubernetes/index 2>&1)" \
	overlaps "the index cannot be a static volume"

class='"parameters": {"shard": "1", "inodes": "1000", "mode": "2770"}'
one=$(csi_create one 16 "$class")
is "$(field one shard) $(field one limit_bytes) $(field one limit_inodes) $(stat -c %a $volumes/one/data)" \
	"1 16777216 1000 2770" "a volume follows its parameters"
echo first >$volumes/one/data/file
is "$(csi_create one 16 "$class") $(cat $volumes/one/data/file)" "$one first" "a repeat changes nothing"
csi_gives AlreadyExists "another size" csi_create one 32 "$class"
csi_gives AlreadyExists "other parameters" csi_create one 16
csi_gives InvalidArgument "no name" csi_create ''
csi_gives InvalidArgument "a negative size" csi_create bad -1
csi_gives InvalidArgument "an unknown parameter" csi_create bad 1 '"parameters": {"path": "/"}'
CAPABILITY='{"block": {}, "access_mode": {"mode": 1}}' csi_gives InvalidArgument "a block volume" csi_create bad
csi_gives FailedPrecondition "an unknown shard" csi_create bad 1 '"parameters": {"shard": "9"}'
csi_gives FailedPrecondition "an impossible layout" csi_create bad 1 '"parameters": {"layout": "8+3"}'
like "$(csi_create bad 1 '"parameters": {"layout": "8+3"}' 2>&1)" 'needs erasure coding' "the error names the cause"
like "$(csi_with_mount '"mount_flags": ["ro,hard"]' csi_create bad 2>&1)" 'its own item' "so does that for joined options"
try "failed creations leave nothing" wait_for 30 test ! -e "a/kubernetes/index/${one%one}bad" -a ! -e $volumes/bad
csi_gives ResourceExhausted "a long message" csi_create "$(printf %070000d 0)"
csi_gives Unimplemented "another method" csi ListVolumes
odd=$(csi_create ../../shared)
like "$odd" '^vol-[0-9a-f]{16}-_[0-9a-f]{32}$' "a name is never a path"
like "$(csi_on ValidateVolumeCapabilities "$one" "\"volume_capabilities\": [$CSI_RWX]")" confirmed "validation"
csi_gives NotFound "validating nothing" csi_on ValidateVolumeCapabilities none "\"volume_capabilities\": [$CSI_RWX]"

(
	for i in 1 2 3 4 5 6; do
		VIA=controller csi_create race "$i" "\"parameters\": {\"inodes\": \"1$i\"}" &
		VIA=controller2 csi_create race "$i" "\"parameters\": {\"inodes\": \"2$i\"}" &
		csi_create "many$i" &
	done
	wait
) >ids 2>errors
is "$(grep -c race ids) $(grep -c many ids) $(grep -cE 'Code: (AlreadyExists|Aborted)' errors)" "1 6 11" \
	"of conflicting calls to two controllers one wins, and independent calls all succeed"

csi_gives OK "expansion" resize "$one" required 32
csi_gives OK "an older expansion, repeated" resize "$one" required 20
csi_gives OutOfRange "shrinking" resize "$one" limit 8
is "$(field one limit_bytes) $(field one limit_inodes)" "33554432 1000" "only the byte limit has grown"

reply=$(snapshot "$one" snap) snap=$(jq -r .snapshot.snapshotId <<<"$reply")
echo second >$volumes/one/data/file
is "$(snapshot "$one" snap)" "$reply" "a repeated snapshot is the same"
csi_gives AlreadyExists "its name for another volume" snapshot "$odd" snap
csi_gives NotFound "a snapshot of nothing" snapshot "${one}x" other
csi_gives OutOfRange "a clone smaller than its source" csi_create copy 1 "$(from volume "$one")"
csi_gives NotFound "an unknown source" csi_create copy 32 "$(from snapshot "${snap}x")"
csi_create copy 32 "$(from volume "$one")" >>ids
is "$(cat $volumes/copy/data/file) $(field copy shard)" "second 1" "a clone is on its source's shard"

mkdir -p $volumes/manual/data $volumes/one/data/.snap/own
csi_gives FailedPrecondition "deleting a static volume" delete static-shared
VIA=controller3 csi_gives FailedPrecondition "deleting another cluster's volume" delete "$one"
VIA=controller3 csi_gives FailedPrecondition "deleting another cluster's snapshot" delete_snapshot "$snap"
csi_gives FailedPrecondition "deleting a volume with a user's snapshot" delete "$one"
rmdir $volumes/one/data/.snap/own
csi_gives InvalidArgument "an ID with a NUL" delete "$one\\u0000x"
csi_gives AlreadyExists "creating over an administrator's directory" csi_create manual
for id in /shared "$one/" "${one%one}../../shared" "${one%one}manual" "$snap"; do
	csi_gives OK "deleting the unknown ID $id" delete "$id"
done
is "$(cat a/shared/file $volumes/one/data/file | xargs)" "precious second" "none of these has deleted a file"
try "or the administrator's directory" rmdir $volumes/manual{/data,}

for i in 1 2; do csi_gives OK "deleting a volume that has a snapshot, call $i" delete "$one"; done
fails "its data is gone" "No such file" stat $volumes/one/data
csi_gives NotFound "expanding it" resize "$one" required 64
csi_create restored 32 "$(from snapshot "$snap")" >>ids
is "$(cat $volumes/restored/data/file)" first "its snapshot can still be restored"
for i in 1 2; do csi_gives OK "deleting the snapshot, call $i" delete_snapshot "$snap"; done

# A stopped client with dirty data delays the clone until its lease ends. The controller dies in it.
source=$(csi_create source)
echo kept >$volumes/source/data/file && sync $volumes/source/data/file
cluster_mount b writeback_delay=3600
echo dirty >b/kubernetes/volumes/source/data/dirty
suspend_pid "$(cluster_pid b)"
csi_create resumed 16 "$(from volume "$source")" >/dev/null 2>&1 &
wait_for 30 test -e "a/kubernetes/index/${one%one}resumed"
csi_kill controller
kill -CONT "$(cluster_pid b)"
csi_start controller --static shared=/shared
try "a clone is repeated after the controller's death" wait_for 60 csi_create resumed 16 "$(from volume "$source")"
is "$(cat $volumes/resumed/data/file) $(field resumed limit_bytes)" "kept 16777216" "and is complete"

large=$(csi_create large 128)
csi_populate $volumes/large/data 100
csi_create raced 128 "$(from volume "$large")" >>ids &
wait_for 30 test -e "a/kubernetes/index/${one%one}raced"
VIA=controller2 try "a clone's source is deleted meanwhile" wait_for 120 delete "$large"
wait $!
is "$(claudefs du --json $volumes/raced | jq '.. | .files? // empty')" 100000 "the clone has every file"

cluster_kill9 server
csi_gives Unavailable "without servers" csi_create late
cluster_restart
try "the call succeeds when they are back" wait_for 60 csi_create late
claudefs trash on a --keep 1d
trashed=$(csi_create trashed)
wait_for 120 claudefs trash off a
echo regretted >$volumes/trashed/data/file
csi_gives OK "deleting a volume that has a trash" delete "$trashed"
like "$(claudefs trash ls $volumes/trashed)" data/file "its files are kept there"
claudefs trash empty $volumes/trashed >/dev/null
for id in $(<ids) "$odd" "$source" "${one%one}"{late,resumed}; do delete "$id" >/dev/null; done
try "deletion leaves nothing" wait_for 120 csi_is_empty a
for name in controller{,2,3}; do csi_stop "$name"; done
csi_start controller
try "a static volume is withdrawn" wait_for 30 is_absent a/kubernetes/index/static-shared
is "$(cat a/shared/file)" precious "its data stays"
csi_stop controller
cluster_end
done_testing
