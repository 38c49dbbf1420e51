#!/bin/bash
# The chart refuses exactly the values that the driver refuses, and renders its optional parts.
# lane: long
# timeout: 600
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/csi.sh"

chart=$T_TOP/deploy/claudefs-csi
render() { helm template one "$chart" --set-json 'servers=["127.0.0.1"]' "$@"; }
verdict() { if "$@" >verdict.log 2>&1; then echo accepts; else echo refuses; fi; }
agree() { # WHAT EXPECTED JSON-VALUE COMMAND...
	is "$(verdict render --set-json "$3") $(verdict "${@:4}")" "$2 $2" "the chart and the driver: $2 $1"
}
# The directory of the socket is missing, so options that are accepted give 1, and others 2.
starts() { claudefs-csi controller --endpoint "$T_DIR/no/socket" --run-dir "$T_DIR/run" --servers "$CLUSTER_ADDR" "$@"; [ $? = 1 ]; }
has_option() { # OPTION
	csi_on ValidateVolumeCapabilities "$one" "\"volume_capabilities\": [{\"mount\": {\"mount_flags\": [$1]}, \"access_mode\": {\"mode\": 5}}]" |
		grep confirmed
}
static() { agree "$2=$3" "$1" "staticVolumes={\"$2\": \"$3\"}" starts --static "$2=$3"; }
count() { render "${@:2}" | grep -c -- "$1"; } # PATTERN OPTION...

csi_need
cluster_start
csi_start controller
one=$(csi_create one)

static accepts training-data /data/a.b@c:ro
static accepts near /kubernetes2
for name in training_data Upper "$(printf %064d 0)"; do static refuses "$name" /data; done
for path in / data /data/ /a/../b '/a b' /data:rw /kubernetes /kubernetes/index:ro; do static refuses name "$path"; done
for root in / /a/.. "/$(printf %0128d 0)"; do agree "root $root" refuses "root=\"$root\"" starts --root "$root"; done
for server in 127.0.0.1:0 127.0.0.1:65536 ::1 127.0.0.1:/dir; do
	agree "server $server" refuses "servers=[\"$server\"]" starts --servers $server
done
agree "an IPv6 server" accepts 'servers=["[::1]:7000"]' starts --servers '[::1]:7000'
agree "no period" refuses periodSeconds=0 starts --period 0
agree "a short lifetime" refuses tls.certificateSeconds=2999 starts --certificate-seconds 2999
agree "ten periods" accepts tls.certificateSeconds=3000 starts --certificate-seconds 3000
while read -r expected key value; do
	agree "$key=$value" "$expected" "storageClass.parameters={\"$key\": \"$value\"}" \
		csi_create "$key" 1 "\"parameters\": {\"$key\": \"$value\"}"
done <<-END
	accepts mode 02770
	accepts inodes 5000000
	accepts shard 0
	refuses mode 888
	refuses inodes 5M
	refuses shard 64
	refuses layout 3+1
	refuses path /
END
while read -r expected options; do
	read -ra list <<<"$options"
	[ "$expected" = refuses ] || list=("$(IFS=, && echo "${list[*]}")")
	for option in "${list[@]}"; do agree "$option" "$expected" "storageClass.mountOptions=[$option]" has_option "$option"; done
done <<-'END'
	accepts "ro" "rw" "nosuid" "nodev" "noexec" "exec" "sync" "async" "dirsync" "nosymfollow" "noatime" "relatime" "debug"
	accepts "syncfs=off" "noflush_on_close" "nowsync" "cache=cto" "local_lock=all" "hard" "softerr" "transport=rdma" "noktls"
	accepts "mptcp" "persist" "persist=auto" "uring=on" "passthrough=off" "bpf=auto" "nolocal_reads" "context=\"a:b:c0,c1\""
	accepts "cachesize=1.5G" "dirtysize=1MiB" "cache_entries=256" "pass_min=0" "pass_max=1p" "bpf_mem=64k"
	accepts "writeback_delay=3600" "timeo=1" "workers_max=4096" "persist_deaths=4000"
	refuses "suid" "ro,hard" "cachedir=/x" "cache=fast" "cachesize=much" "cachesize=1023K" "writeback_delay=3601" "timeo=1k" "uring"
END

is "$(count 'Snapshots are off') $(count 'name: snapshotter')" "1 0" "a rendering without snapshots says so"
is "$(count 'name: snapshotter\|kind: VolumeSnapshotClass' --set snapshots=true)" 2 "they can be forced on"
is "$(count 'name: snapshotter' -a snapshot.storage.k8s.io/v1) $(count 'name: snapshotter' -a snapshot.storage.k8s.io/v1 --set snapshots=false)" \
	"1 0" "are found, and can be forced off"
is "$(count 'Probe:') $(count 'Probe:' --set probes=false) $(count podAntiAffinity)" "7 0 1" "there are probes and anti-affinity"
is "$(count 'kind: Service$') $(count 'kind: Service$' --set metrics.enabled=true)" "0 2" "metrics have Services"
is "$(count http-endpoint) $(count http-endpoint --set controller.hostNetwork=true)" "2 0" "probes take no port of the host"
is "$(count '"--workers=3"' --set 'sidecarArgs.resizer={--workers=3}')" 1 "a sidecar gets further arguments"
is "$(count fencing) $(count fencing=all --set fencing=all) $(count fencing=off --set fencing=false) $(count fencing --set fencing=null)" \
	"0 1 1 0" "fencing is an argument unless it is the default"
fails "nodes cannot be given the CA's secret" "must differ" render --set tls.nodeSecret=claudefs-ca
for value in period=1 tls.enable=false storageclass.name=x storageClass.policy=Retain snapshotClass.policy=Retain \
	'sidecarArgs.provisoner={--x}' metrics.enable=true metrics.ports.resiser=9000 controller.replica=2 node.cachedir=/x \
	mounter.resource.x=1 {controller,node,mounter}.resources.limit.memory=1Gi; do
	fails "the misspelt $value is refused" "not allowed|not a sidecar" render --set "$value"
done
for path in / // /var/lib/kubelet/; do fails "and the cache directory $path" node.cacheDir render --set node.cacheDir=$path; done
fails "and a port that two sidecars use" "share the port 9810" render --set metrics.ports.resizer=9810
try "but not if one of them is off" render --set metrics.ports.resizer=9810,sidecars.provisioner=null
try "a parent chart's keys, limits and further sidecars are accepted" render \
	--set 'global.x=1,enabled=true,node.resources.limits.memory=1Gi,sidecars.monitor=image,sidecarArgs.monitor={--x}'
try "the values of the released chart suffice, as after --reuse-values" \
	render --set snapshots=null,sidecarArgs=null,probes=null,metrics=null,controller.affinity=null
csi_stop controller
cluster_end
done_testing
