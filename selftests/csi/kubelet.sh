#!/bin/bash
# The image and the chart with a real kubelet: sharing, quotas, snapshots, restarts under I/O, a drain.
# lane: long
# timeout: 1200
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/csi.sh"
. "$T_TOP/selftests/lib/kubernetes.sh"

uid_of() { kubectl -n claudefs get pod -l "app=claudefs-$1" -o 'jsonpath={.items[*].metadata.uid}'; }
rounds() { wc -l <"$data/rounds"; }
passed() { (($(rounds) > $1 + 1)); }
survives() { try "fio verifies further rounds after $1" wait_for 120 passed "$(rounds)"; }
has_metric() { curl -sk https://127.0.0.1:10250/metrics | grep "$1"; }
all_deleted() { kube_sidecars && csi_is_empty a; }
validate_chart() { helm template other "$T_TOP/deploy/claudefs-csi" "$@" | kubectl create --dry-run=server -f -; }
values=(--set 'storageClass.mountOptions={writeback_delay=3600},staticVolumes.shared=/shared:ro')

kube_enter "$0"
cluster_start
cluster_mount a
mkdir a/shared && echo precious >a/shared/file
try "the chart installs" kube_install "${values[@]}" || exit 1
try "it has a snapshot class" kubectl get volumesnapshotclass claudefs
try "the API server accepts it with sidecars and without TLS" validate_chart --set snapshots=true,metrics.enabled=true \
	--set "servers={$CLUSTER_ADDR},tls.enabled=false,driverName=other,storageClass.name=other,snapshotClass.name=" \
	--set-json storageClass.parameters.inodes=5000000
is "$(kubectl auth can-i -n claudefs get secrets --as system:serviceaccount:claudefs:claudefs-controller)" no \
	"its account reads no secrets"
for right in "update volumesnapshots" "watch volumeattributesclasses"; do
	try "but may $right" kubectl auth can-i -A "${right% *}" "${right#* }" --as system:serviceaccount:claudefs:claudefs-controller
done

try "a claim is provisioned" kube_claim shared 16Mi
data=$(echo a/kubernetes/volumes/*/data)
like "$(claudefs volume ls a)" '/pvc-[-0-9a-f]+ \(claim default/shared\)' "the listing names its claim"
try "a pod starts" kube_pod one shared || exit 1
kube_sh one 'echo old >/data/old'
try "and one without root" kube_pod two shared 'securityContext: {runAsUser: 1000, fsGroup: 2000}'
kube_sh two 'echo first >/data/file'
is "$(kube_sh one 'cat /data/file; stat -c %u:%g /data/file' | xargs)" "first 1000:2000" "they share the volume"
try "its fsGroup applies to an existing file" kube_sh two 'echo new >>/data/old'
try "the mounter passes its probe" kubectl -n claudefs wait --for condition=Ready --timeout "$(slow 60)s" pod -l app=claudefs-mounter
try "the kubelet fetches statistics" wait_for 120 has_metric 'volume_stats_capacity_bytes.*shared.* 1.6777216e+07'
fill='dd if=/dev/zero of=/data/large bs=1M count=24 conv=fsync'
like "$(kube_sh one "$fill" 2>&1)" 'quota exceeded' "the quota is reached"
try "the claim is expanded" kube_claim shared 128Mi
try "the running pod has the space" kube_sh one "$fill"

kubectl apply -f - >/dev/null <<-END
	apiVersion: snapshot.storage.k8s.io/v1
	kind: VolumeSnapshot
	metadata: {name: snap}
	spec: {volumeSnapshotClassName: claudefs, source: {persistentVolumeClaimName: shared}}
	---
	apiVersion: v1
	kind: PersistentVolume
	metadata: {name: static}
	spec: {accessModes: [ReadWriteMany], capacity: {storage: 1}, storageClassName: claudefs,
	  csi: {driver: claudefs, volumeHandle: static-shared}}
END
try "a snapshot is taken, and a static volume claimed" kube_claim static 1 'volumeName: static'
kube_sh two 'echo second >/data/file'
try "the snapshot is restored" kube_claim restored 128Mi 'dataSource: {apiGroup: snapshot.storage.k8s.io, kind: VolumeSnapshot, name: snap}'
for name in restored static; do try "a pod uses the $name claim" kube_pod $name $name; done
is "$(kube_sh restored 'cat /data/file') $(kube_sh static 'cat /data/file')" "first precious" "both have their data"

load='cd /data; while fio --name=load --size=8M --bs=64k --rw=randwrite --verify=crc32c --randrepeat=0 --end_fsync=1; do echo >>rounds; done'
touch "$data/rounds"
try "fio starts" kube_pod load shared 'restartPolicy: Never' "command: [sh, -c, '$load']"
node=$(uid_of node) clients=$(uid_of mounter)
try "the chart is upgraded" kube_helm --reuse-values --set periodSeconds=2,mounter.resources.requests.cpu=1m
try "which replaces the driver, and not the mounter" test "$(uid_of node)" != "$node" -a "$(uid_of mounter)" = "$clients"
survives "the driver's replacement"
try "the volume's mount options are edited" kubectl patch pv "$(kubectl get pvc shared -o 'jsonpath={.spec.volumeName}')" \
	-p '{"spec": {"mountOptions": ["writeback_delay=3600", "cachesize=1G"]}}'
try "the kubelet is killed" kill -KILL "$(<kubernetes/kubelet.pid)"
try "the next one starts a pod" kube_pod three shared
survives "the kubelet's restart"
cluster_kill9 server
cluster_restart
survives "the server's restart"
kubectl delete pod load >/dev/null

try "a pod that exits on errors starts" kube_pod healing restored '' "command: [sh, -c, 'while touch /data/alive; do sleep 1; done']"
kube_sh one 'echo stopped >/data/dirty'
try "the mounter is replaced" kubectl -n claudefs delete pod -l app=claudefs-mounter --timeout "$(slow 120)s"
fails "a running pod then cannot write anywhere" "Read-only|not connected|Permission denied|No such" kube_sh one 'touch /data/local'
try "a new pod repairs the mount" kube_pod four shared
is "$(kube_sh four 'cat /data/dirty')" stopped "no data was lost"
try "a container that restarts gets a working mount" wait_for 240 kube_sh healing 'cat /data/file'

kube_sh four 'echo drained >/data/dirty'
try "the node is drained" kubectl drain localhost --force --ignore-daemonsets --delete-emptydir-data --timeout "$(slow 180)s"
try "all volumes are unmounted" wait_for 120 kube_unmounted
is "$(cat "$data/dirty")" drained "the dirty data is stored"
kubectl uncordon localhost >/dev/null
kubectl delete pvc,volumesnapshots --all >/dev/null
try "deletion leaves nothing in the cluster" wait_for 120 all_deleted
is "$(find /{run,var/cache}/claudefs-csi -mindepth 2 -printf %f)" mounter.sock "or on the node"
is "$(cat a/shared/file)" precious "except the static volume"
cluster_end
done_testing
