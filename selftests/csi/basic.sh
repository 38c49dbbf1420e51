#!/bin/bash
# A volume's life through the three CSI processes, with TLS. Unlike the other cases, it needs no
# Kubernetes programs: protoc encodes the messages, and curl carries them.
# lane: gate
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/csi.sh"
. "$T_TOP/selftests/csi/calls.sh"

dirty_bytes() { claudefs status --json "stage/$1" | sed -n 's/.*"dirty_bytes": *\([0-9]*\).*/\1/p'; } # DIRECTORY

cluster_real || skip_all "the driver needs a server"
[ "$T_ISOLATED" = net ] || skip_all "no namespaces"
cluster_start 512M
cluster_mount a
for name in controller node mounter; do csi_start $name; done
head -c 3M /dev/urandom >payload

one=$(create one 4 | field volume_id)
like "$one" '^vol-[0-9a-f]{16}-one$' "a volume is created"
is "$(create one 4 | field volume_id)" "$one" "a repeated call finds it"
try "it is published" attach "$one" pod
try "the pod writes" save pod/first
try "into the volume" cmp payload a/kubernetes/volumes/one/data/first
fails "its capacity is enforced" "quota exceeded" save pod/second
try "it is expanded" call controller Controller/ControllerExpandVolume \
	"volume_id: '$one' capacity_range { required_bytes: $((16 << 20)) }"
try "and then has space" save pod/second
fails "its certificate reaches nothing else" confined \
	claudefs mount -o "tls=/run/claudefs-csi/$one" "$CLUSTER_ADDR:/kubernetes/index" stage

rm pod/second
snapshot=$(call controller Controller/CreateSnapshot "source_volume_id: '$one' name: 'snap'" | field snapshot_id)
echo later >pod/first
echo dirty >pod/last
like "$(dirty_bytes pod)" '^[1-9]' "the pod leaves dirty data"
try "the volume is unpublished" unpublish "$one" pod
is "$(dirty_bytes pod)" 0 "which stores that, because a drain does not wait for the unstaging"
try "it is unstaged" unstage "$one" pod
is "$(cat a/kubernetes/volumes/one/data/{first,last})" $'later\ndirty' "another mount has the data"
copy=$(create copy 16 "volume_content_source { snapshot { snapshot_id: '$snapshot' } }" | field volume_id)
try "a volume from its snapshot is published read-only" attach "$copy" reader "readonly: true"
try "and has the earlier content" cmp payload reader/first
fails "and refuses writes" Read-only touch reader/new
try "it is unpublished" unpublish "$copy" reader
try "and unstaged" unstage "$copy" reader

try "the snapshot is deleted" call controller Controller/DeleteSnapshot "snapshot_id: '$snapshot'"
for id in "$one" "$copy"; do try "a volume is deleted" call controller Controller/DeleteVolume "volume_id: '$id'"; done
try "nothing is left" wait_for 60 csi_is_empty a
fails "a deleted volume is not found" "grpc-status: 5" attach "$one" pod
for name in mounter node controller; do csi_stop $name; done
cluster_end
done_testing
