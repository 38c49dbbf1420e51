#!/bin/bash
# The errors that reach Kubernetes events name their causes, and the probes tell a hung process.
# lane: long
# timeout: 600
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/csi.sh"

probe() { claudefs-csi probe "$@"; }
volumes=a/kubernetes/volumes

csi_need
cluster_start
cluster_mount a
fails "the probe finds no mounter" "No such file" probe
for name in node mounter; do csi_start $name; done
fails "a node without a controller" "no controller has run" csi_stage static-early
csi_start controller --static gone=/gone
try "the mounter passes its probe" probe
for name in controller node; do try "and the $name" probe --endpoint /run/$name.sock; done
suspend_pid "$(<node.pid)"
fails "a hung process does not" "timed out" probe --endpoint /run/node.sock
kill -CONT "$(<node.pid)"

one=$(csi_create one)
fails "a bad parameter" "mode=rwx: it must be octal" csi_create bad 1 '"parameters": {"mode": "rwx"}'
fails "an unknown one" "only inodes, mode, layout and shard" csi_create bad 1 '"parameters": {"size": "1"}'
fails "an unlisted static volume" "add it to staticVolumes" csi_stage static-unlisted
try "the controller warns of a missing directory" wait_for 30 grep -q 'warning: /gone does not exist' controller.log
fails "which cannot be staged" "No such file|not exist" csi_stage static-gone
is "$(find cache /run/claudefs-csi -name static-gone)" "" "and leaves nothing on the node"
try "the node's warning names the volume" grep -q 'NodeStageVolume static-gone: ' node.log
fails "a missing shard" "shard 9 does not exist" csi_create far 1 '"parameters": {"shard": "9"}'
try "the controller's warning names the volume" grep -q 'CreateVolume far: shard 9' controller.log
is "$(grep -o 'notice: .*-far' controller.log | cut -d ' ' -f 2-4)" "discarded the unfinished" "which is not logged as deleted"
touch $volumes/one/data/file && chattr +i $volumes/one/data/file
fails "an immutable file" "contains an immutable file: " csi_on DeleteVolume "$one"
chattr -i $volumes/one/data/file
claudefs volume create $volumes/one/data/inner
fails "a nested volume in a deletion" "data contains another volume" csi_on DeleteVolume "$one"
fails "and in a clone" "contains another volume, and cannot be cloned" \
	csi_create copy 16 "\"volume_content_source\": {\"volume\": {\"volume_id\": \"$one\"}}"
two=$(csi_create two)
csi CreateSnapshot "\"source_volume_id\": \"$two\", \"name\": \"snap\"" >/dev/null
csi_on DeleteVolume "$two" >/dev/null
fails "a deleted volume" "has been deleted" csi_stage "$two"
csi_stop node
csi_start node --root /other
fails "a node with another root" "certificate|confined" csi_stage "$one"
csi_stop node
T_TLS='' csi_start node
fails "a node without TLS" "TLS|tls" csi_stage "$one"
cluster_kill9 server
fails "servers that are down" "servers do not answer" csi_create late
cluster_restart
for name in node mounter controller; do csi_stop $name; done
cluster_end
done_testing
