#!/bin/bash
# publish.sh: the median of 21 calls of NodePublishVolume, each with a new mount group. curl times the
# call, because grpcurl takes longer to start than the call takes.
. "$T_TOP/tools/bench/harness/part.sh"
. "$T_TOP/selftests/lib/csi.sh"

publish_us() { # ID GROUP
	protoc --descriptor_set_in=csi.protoset --encode=csi.v1.NodePublishVolumeRequest >message <<-END
		volume_id: "$1" staging_target_path: "$T_DIR/stage/${1##*-}" target_path: "$T_DIR/pod"
		volume_capability { mount { volume_mount_group: "$2" } access_mode { mode: 5 } }
	END
	printf %010X "$(stat -c %s message)" | basenc -d --base16 | cat - message >request
	curl -s --noproxy '*' --http2-prior-knowledge --unix-socket /run/node.sock --data-binary @request -o reply \
		-w '%{time_total}' http://localhost/csi.v1.Node/NodePublishVolume | awk '{ print $1 * 1e6 }'
	[ "$(stat -c %g pod)" = "$2" ] && csi_unpublish "$1" pod >&2
}

csi_need
cluster_start "$((4096 + 12 * THOUSANDS))M"
cluster_mount a
for role in controller mounter node; do csi_start $role --period 300; done
empty=$(csi_create empty) && full=$(csi_create full $((16 + THOUSANDS))) || exit 1
csi_populate a/kubernetes/volumes/full/data "$THOUSANDS" || exit 1
cluster_umount a
csi_stage "$empty" && csi_stage "$full" || exit 1
for group in {1001..1021}; do
	publish_us "$empty" "$group" >>empty.us && publish_us "$full" "$group" >>full.us || exit 1
done
row "publishing ${THOUSANDS}000 files to none: $(median full.us) to $(median empty.us) us" \
	"$(median full.us)" "$(median empty.us)" '<=' 2
for role in node mounter controller; do csi_stop $role; done
finish
