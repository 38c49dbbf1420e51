#!/bin/bash
# A ReadWriteOnce volume has one writing node, also across partitions and restarts.
# lane: long
# timeout: 600
# parallel: idle
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/csi.sh"

on() { NODE=$1 "${@:2}"; }
client() { pgrep -P "$(<"mounter$1.pid")"; } # NODE
start_pod() { on "$1" csi_stage "$id" && on "$1" csi_publish "$id" "$2"; } # NODE TARGET
end_pod() { on "$1" csi_unpublish "$id" "$2" && on "$1" csi_unstage "$id"; }
store() { echo "$2" | dd of="$1/log" conv=notrunc,fsync status=none; } # TARGET TEXT
is_dead() { [[ $(stat -f "$1" 2>&1) = *"not connected" ]]; }
kill_client() { kill -KILL "$(client "$1")" && wait_for 30 is_dead "stage$1/${id##*-}"; }
restart_node() { csi_stop "node$1" && csi_start "node$1" --node-id "machine-$1" "${@:2}"; }
mode() { CAPABILITY="{\"mount\": {${2-}}, \"access_mode\": {\"mode\": $1}}"; }
data=a/kubernetes/volumes/once/data

csi_need
LEASE_MS=2000
cluster_start
cluster_mount a
try "a shard is added" claudefs shard add "$CLUSTER_ADDR"
mkdir a/static
csi_node_credentials
csi_start controller --static old=/static
for n in 1 2; do
	csi_start mounter$n
	csi_start node$n --node-id machine-$n
done

mode 1
id=$(csi_create once 16 '"parameters": {"shard": "1"}')
csi_gives OK "a pod starts" start_pod 1 first
csi_gives OK "and another on the same node" on 1 csi_publish "$id" sibling
try "both write" eval 'store first one && store sibling two'
on 1 csi_unpublish "$id" sibling >/dev/null
like "$(start_pod 2 second 2>&1)" 'FailedPrecondition.*node machine-1' "a second node is refused, and told which writes"
restart_node 1
kill_client 1
csi_gives OK "after a restart of the driver and the client, the pod's mount is repaired" on 1 csi_publish "$id" first
try "it writes" store first three
csi_gives FailedPrecondition "the second node is still refused" start_pod 2 second

mkfifo go
python3 -Sc "import os
fd = os.open('first/log', os.O_WRONLY)
os.write(fd, b'dirty')
print('written', flush=True)
open('go').read()
os.fsync(fd)" >old-pod.log 2>&1 &
old_pod=$!
wait_for 30 grep -q written old-pod.log
suspend_pid "$(client 1)"
try "the new pod starts once the old node has been silent" wait_for 60 start_pod 2 second
try "it writes" store second newer
kill -CONT "$(client 1)"
: >go
wait $old_pod
like "$(cat old-pod.log)" 'Input/output|Read-only' "the old pod's dirty data is refused"
fails "and so is a write" 'Read-only file system' store first stale
fails "and a removal" 'Read-only file system' rm first/log
is "$(cat $data/log)" newer "the new pod's data stays"
like "$(on 1 csi_on NodeGetVolumeStats "$id" "\"volume_path\": \"$T_DIR/first\"")" 'taken the volume over' \
	"the old pod's volume is abnormal"
is "$(on 1 csi_health "$id" first), $(on 2 csi_health "$id" second)" "INACCESSIBLE Fenced, healthy" \
	"NodeGetVolumeHealth tells the two nodes apart"
csi_gives OK "the new pod ends" end_pod 2 second
fails "the old pod stays fenced" 'Read-only file system' store first stale
kill_client 1
csi_gives FailedPrecondition "a repair does not make it the writer again" on 1 csi_publish "$id" first
csi_gives FailedPrecondition "nor does a restarted kubelet" on 1 csi_stage "$id"
csi_gives FailedPrecondition "nor a new pod beside it" on 1 csi_publish "$id" third
csi_gives OK "the old pod ends" on 1 csi_unpublish "$id" first
csi_gives OK "the kubelet can stage the volume then" on 1 csi_stage "$id"
csi_gives OK "a new pod on that node starts" on 1 csi_publish "$id" third
try "and writes" store third again

kill_client 1
umount -l third third "stage1/once" && rm -r "/run/csi1/$id"
try "after a reboot, the node replaces itself" wait_for 60 start_pod 1 third
try "and writes" store third booted
csi_gives OK "that pod ends" end_pod 1 third

mode 1 '"mount_flags": ["writeback_delay=3600"]'
start_pod 1 first >/dev/null
echo unsynced >first/dirty
suspend_pid "$(client 1)"
try "a pod with dirty data is replaced" wait_for 60 start_pod 2 second
kill -CONT "$(client 1)"
try "it ends" wait_for 30 end_pod 1 first
try "its data is in the recovery directory" grep -rq unsynced "cache1/$id/recovered"
end_pod 2 second >/dev/null

mode 1 '"mount_flags": ["ro"]'
csi_gives OK "a read-only mount needs no claim" start_pod 1 first
mode 1
csi_gives FailedPrecondition "and so admits no writer" on 1 csi_publish "$id" sibling
end_pod 1 first >/dev/null

mode 6
csi_gives OK "a ReadWriteOncePod pod starts" start_pod 1 first
kill_client 1
csi_gives FailedPrecondition "its dead mount admits no second pod" on 1 csi_publish "$id" sibling
end_pod 1 first >/dev/null

mode 6 '"mount_flags": ["persist"]'
id=$(csi_create pod)
csi_gives OK "a ReadWriteOncePod volume with persist is mounted" start_pod 1 first
try "its client is replaced" claudefs upgrade first
daemon=$(claudefs status --json first | jq .pid)
suspend_pid "$daemon"
try "and falls silent" wait_for 60 start_pod 2 second
kill -CONT "$daemon"
fails "it is fenced too" 'Read-only file system' store first stale
csi_gives OK "its pod ends" on 1 csi_unpublish "$id" first
csi_gives FailedPrecondition "a new pod there waits for the other node" on 1 csi_publish "$id" first
end_pod 2 second >/dev/null
csi_gives OK "and then starts" on 1 csi_publish "$id" first
try "and writes" store first fresh
end_pod 1 first >/dev/null

second_node_gives() { # CODE WHAT FENCING
	restart_node 1 --fencing "$3"
	restart_node 2 --fencing "$3"
	start_pod 1 first >/dev/null
	csi_gives "$1" "$2 with --fencing $3" start_pod 2 second
	end_pod 1 first >/dev/null
	end_pod 2 second >/dev/null
}
mode 1
second_node_gives OK "a new volume" off
id=static-old
second_node_gives OK "a static volume" new
second_node_gives FailedPrecondition "a static volume" all
mode 5
second_node_gives OK "a ReadWriteMany volume" all

for n in 1 2; do csi_stop node$n && csi_stop mounter$n; done
csi_stop controller
cluster_end
done_testing
