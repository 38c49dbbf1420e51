# calls.sh: calls to the CSI driver without Kubernetes programs. Source it after lib/csi.sh.
# shellcheck shell=bash

# Prints the reply as text. If the call fails, prints its gRPC status instead.
call() { # PROCESS SERVICE/METHOD FIELDS
	local proto=(-I "$T_TOP/tools/csi" -I /usr/include csi.proto) request reply bytes
	read -r request reply < <(sed -n "s/.*rpc ${2#*/}(\(.*\)) returns (\(.*\));/\1 \2/p" "$T_TOP/tools/csi/csi.proto")
	protoc "${proto[@]}" --encode "csi.v1.$request" <<<"$3" >message || return
	printf -v bytes '\\0\\0\\0\\x%02x\\x%02x' $(($(stat -c %s message) >> 8)) $(($(stat -c %s message) & 255))
	{ printf '%b' "$bytes" && cat message; } >framed
	curl -qsS --noproxy '*' --http2-prior-knowledge --unix-socket "/run/$1.sock" --max-time "$(slow 120)" -D headers -o reply \
		-H 'content-type: application/grpc' -H 'te: trailers' --data-binary @framed "http://localhost/csi.v1.$2" || return
	grep -q '^grpc-status: 0' headers || { grep '^grpc-' headers; return 1; }
	tail -c +6 reply | protoc "${proto[@]}" --decode "csi.v1.$reply"
}
field() { sed -n "s/^ *$1: \"\(.*\)\"/\1/p"; } # NAME
shared='{ mount { mount_flags: "writeback_delay=3600" } access_mode { mode: MULTI_NODE_MULTI_WRITER } }'
create() { # NAME MIB [FIELDS]
	call controller Controller/CreateVolume \
		"name: '$1' volume_capabilities $shared capacity_range { required_bytes: $(($2 << 20)) } ${3-}"
}
attach() { # ID DIRECTORY [FIELDS]
	local volume="volume_id: '$1' staging_target_path: '$T_DIR/stage/$2' volume_capability $shared"
	mkdir -p "stage/$2"
	call node Node/NodeStageVolume "$volume" && call node Node/NodePublishVolume "$volume target_path: '$T_DIR/$2' ${3-}"
}
unpublish() { call node Node/NodeUnpublishVolume "volume_id: '$1' target_path: '$T_DIR/$2'"; } # ID DIRECTORY
unstage() { call node Node/NodeUnstageVolume "volume_id: '$1' staging_target_path: '$T_DIR/stage/$2'"; }
save() { dd if=payload of="$1" bs=1M conv=fsync status=none; } # FILE
