# csi.sh: the CSI driver as plain processes, called by grpcurl with the kubelet's descriptor. Source
# it after cluster.sh.
# shellcheck shell=bash
PATH=$T_BIN:$T_TOP/build/dl/kubernetes/bin:$PATH
# shellcheck disable=SC2034 # cluster.sh's
T_TLS=1
CSI_RWX='{"mount": {}, "access_mode": {"mode": 5}}'

csi_need() {
	cluster_real || skip_all "the driver needs a server"
	[ "$T_ISOLATED" = net ] || skip_all "no namespaces"
	[ -e "$T_TOP/build/dl/kubernetes/stamp" ] || skip_all "run scripts/kubernetes.sh fetch"
	"$T_TOP/selftests/lib/csi_descriptor.py" "$(command -v kubelet)" >csi.protoset || exit 1
}

csi_node_credentials() { claudefs cert issue --read-only --confine /kubernetes/index tls client node tls/node; }

# NAME is a role, with an optional digit. The sockets are in a private /run.
csi_start() { # NAME [OPTION...]
	local options=(--endpoint "/run/$1.sock" --servers "$CLUSTER_ADDR" --period 1)
	[ -e private-run ] || { mount -t tmpfs run /run && touch private-run; } || exit 1
	case $1 in
	controller*) options+=(--run-dir "/run/$1" ${T_TLS:+--ca "$T_DIR/tls"}) ;;
	node*) options+=(--node-id one --cache-dir "$T_DIR/cache${1#node}" ${T_TLS:+--tls "$T_DIR/tls/node"}) ;;
	mounter*) options=() ;;
	esac
	[[ $1 != node? && $1 != mounter? ]] || options+=(--run-dir "/run/csi${1: -1}")
	[ "$1$T_TLS" != node1 ] || [ -d tls/node ] || csi_node_credentials
	[ -e "$1.log" ] || cleanup csi_stop "$1"
	: >"$1.log"
	claudefs-csi "${1%[0-9]}" "${options[@]}" "${@:2}" >>"$1.log" 2>&1 &
	echo $! >"$1.pid"
	wait_for 30 grep -q 'serving on' "$1.log" || { not_ok "$1 starts" "$(cat "$1.log")"; exit 1; }
}
csi_stop() { [ ! -e "$1.pid" ] || { kill "$(<"$1.pid")" && cluster_reap "$1" 0; }; } # NAME
csi_kill() { kill -KILL "$(<"$1.pid")" && cluster_reap "$1" 137; } 2>/dev/null        # NAME

csi() { # METHOD [MEMBERS]: prints the reply. VIA names another controller, and NODE a node's digit
	local service=Controller name=${VIA-controller}
	[[ $1 != Node* ]] || service=Node name=node${NODE-}
	[[ $1 != GetPlugin* && $1 != Probe ]] || service=Identity
	grpcurl -plaintext -protoset csi.protoset -max-time "${DEADLINE-150}" -d "{${2-}}" \
		"unix:///run/$name.sock" "csi.v1.$service/$1"
}
csi_gives() { # CODE WHAT COMMAND...
	local output code=OK
	output=$("${@:3}" 2>&1) || code=$(sed -n 's/^ *Code: //p' <<<"$output")
	if [ "$code" = "$1" ]; then ok "$2: $1"; else not_ok "$2: $1" "$output"; fi
}

csi_create() ( # NAME [MIB [MEMBERS]]: prints the ID
	set -o pipefail
	csi CreateVolume "\"name\": \"$1\", \"volume_capabilities\": [${CAPABILITY-$CSI_RWX}],
		\"capacity_range\": {\"required_bytes\": $((${2-16} << 20))}${3:+,$3}" | jq -r .volume.volumeId
)
csi_on() { csi "$1" "\"volume_id\": \"$2\"${3:+,$3}"; } # METHOD ID [MEMBERS]
csi_staging() { echo "\"staging_target_path\": \"$T_DIR/stage${NODE-}/${1##*[-/]}\""; }
csi_stage() { # ID: at stage/NAME
	mkdir -p "stage${NODE-}/${1##*[-/]}"
	csi_on NodeStageVolume "$1" "$(csi_staging "$1"), \"volume_capability\": ${CAPABILITY-$CSI_RWX}"
}
csi_publish() { # ID TARGET [true]
	csi_on NodePublishVolume "$1" "$(csi_staging "$1"), \"target_path\": \"$T_DIR/$2\",
		\"readonly\": ${3-false}, \"volume_capability\": ${CAPABILITY-$CSI_RWX}"
}
csi_health() { # ID [TARGET]: prints the status and the reason of each fault, or "healthy"
	csi_on NodeGetVolumeHealth "$1" "$(csi_staging "$1"), \"volume_publish_path\": \"${2:+$T_DIR/$2}\"" |
		jq -r --arg id "$1" '.volumeHealth | select(.volumeId == $id) |
			(.healthStatuses[]? | "\(.status) \(.reason)") // "healthy"'
}
csi_unpublish() { csi_on NodeUnpublishVolume "$1" "\"target_path\": \"$T_DIR/$2\""; } # ID TARGET
csi_unstage() { csi_on NodeUnstageVolume "$1" "$(csi_staging "$1")"; }
csi_with_mount() { CAPABILITY="{\"mount\": {$1}, \"access_mode\": {\"mode\": 5}}" "${@:2}"; } # MEMBERS COMMAND...
csi_populate() { # DIR THOUSANDS: of empty files
	mkdir "$1/1" && (cd "$1/1" && touch {1..1000}) && seq 2 "$2" | xargs -P 4 -I @ claudefs clone "$1/1" "$1/@"
}
csi_is_empty() { # MOUNT: nothing but static volumes is left
	local left
	left=$(find "$1"/kubernetes/{volumes,index} -mindepth 1 ! -name 'static-*') && [ -z "$left" ]
}
