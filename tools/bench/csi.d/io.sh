#!/bin/bash
# io.sh: fio in a pod, and on a mount of the host with the same options and certificate. The two take
# turns at going first. Each reads a file that a third client has just written, so its cache is cold.
. "$T_TOP/tools/bench/harness/part.sh"
. "$T_TOP/selftests/lib/csi.sh"
. "$T_TOP/selftests/lib/kubernetes.sh"
set -o pipefail

pod() { kube_sh bench "cd /data && $1"; }
host() { (cd host && sh -c "$1"); }
job() { # SIDE PATTERN OPTIONS: appends the operations per second to SIDE.PATTERN
	"$1" "fio --name=job --size=${MIB}M --rw=$2 $3 --output-format=json" |
		jq -e '.jobs[0] | .read.iops + .write.iops' >>"$1.$2"
}
measure() { # SIDE
	job "$1" write '--filename=new --bs=1M --end_fsync=1 --fallocate=none' &&
		dd if=/dev/zero of="$data/old" bs=1M count="$MIB" conv=fsync status=none &&
		job "$1" read '--filename=old --bs=1M' &&
		job "$1" randread '--filename=old --bs=4k --direct=1 --time_based --runtime=2' &&
		"$1" 'rm old new'
}

kube_enter "$T_TOP/tools/bench/csi.d/io.sh"
cluster_start "$((4096 + 8 * MIB))M"
cluster_mount a
kube_install && kube_claim bench 1Ti && kube_pod bench bench || exit 1
data=$(echo a/kubernetes/volumes/*/data)
CLUSTER_ADDR=$CLUSTER_ADDR:${data#a} cluster_mount host \
	"nosuid,nodev,nokeep_cache,cachesize=2G,tls=$(echo /run/claudefs-csi/claudefs/vol-*)"
sides=(pod host)
measure pod && measure host && rm {pod,host}.{write,read,randread} || exit 1 # warm-up
for ((round = 0; round < ROUNDS; round++)); do
	measure "${sides[round % 2]}" && measure "${sides[1 - round % 2]}" || exit 1
done
for pattern in write:MiB read:MiB randread:reads; do
	inside=$(median "pod.${pattern%:*}") outside=$(median "host.${pattern%:*}")
	row "${pattern%:*}, pod to host: $inside to $outside ${pattern#*:}/s" "$inside" "$outside" '>=' 0.95
done
kubectl delete pod bench && wait_for 120 kube_unmounted || exit 1
finish
