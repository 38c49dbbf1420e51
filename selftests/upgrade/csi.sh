#!/bin/bash
# The volume and the snapshot of a release's CSI driver keep their IDs and data under this one.
# lane: long
# upgrade: 0.4,0.5
# timeout: 900
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/csi.sh"
. "$T_TOP/selftests/csi/calls.sh"
: "${UPGRADE_FROM:=0.3}"
. "$T_TOP/selftests/upgrade/lib.sh"
[ "$T_ISOLATED" = net ] || skip_all "no namespaces"
[ -z "$release_prebuilt" ] || [ -x "$release_bin/claudefs-csi" ] || skip_all "the release's driver is not built"
upgrade_begin

start_driver() { for name in controller node mounter; do csi_start $name; done; }
stop_driver() { for name in controller node mounter; do csi_stop $name && rm $name.pid; done; }
detach() { unpublish "$@" && unstage "$@"; } # ID DIRECTORY

head -c 1M /dev/urandom >payload
released cluster_start 512M
wait_for 60 released cfs health "$CLUSTER_ADDR"
PATH=$release_bin:$PATH start_driver
id=$(create first 16 | field volume_id)
try "the release attaches a volume" attach "$id" first
try "and stores a file" save first/file
snapshot=$(call controller Controller/CreateSnapshot "name: 'one' source_volume_id: '$id'" | field snapshot_id)
try "and detaches it" detach "$id" first
stop_driver
cluster_stop

cluster_restart
wait_for 60 cfs health "$CLUSTER_ADDR"
start_driver
is "$(create first 16 | field volume_id)" "$id" "the volume keeps its ID"
try "it is attached" attach "$id" first
try "with its file" cmp payload first/file
copy=$(create second 16 "volume_content_source { snapshot { snapshot_id: '$snapshot' } }" | field volume_id)
try "the snapshot is restored" attach "$copy" second
try "with its file" cmp payload second/file
try "the copy is detached" detach "$copy" second
try "so is the volume" detach "$id" first
try "the snapshot is deleted" call controller Controller/DeleteSnapshot "snapshot_id: '$snapshot'"
try "so is the volume" call controller Controller/DeleteVolume "volume_id: '$id'"
stop_driver
cluster_end
done_testing
