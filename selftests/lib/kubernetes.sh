# kubernetes.sh: the CSI driver's chart in a real Kubernetes. Source it after csi.sh.
# shellcheck shell=bash

kube_enter() { # SCRIPT: runs it again from its start, inside a new cluster
	[ "${KUBE_DIR-}" != "$(realpath .)/kubernetes" ] || return 0
	csi_need
	"$T_TOP/scripts/image.sh" image.tar localhost/claudefs-csi:test "$T_BIN"/claudefs{,-csi} || exit 1
	exec "$T_TOP/scripts/kubernetes.sh" start kubernetes "$1"
}
kube_sidecars() { "$T_TOP/selftests/lib/csi_sidecars.py" "$@"; }

kube_helm() { # OPTION...
	helm upgrade --install claudefs "$T_TOP/deploy/claudefs-csi" -n claudefs --set "servers={$CLUSTER_ADDR}" \
		--set image=localhost/claudefs-csi:test,imagePullPolicy=Never,controller.hostNetwork=true \
		--set sidecars.provisioner=,sidecars.resizer=,sidecars.snapshotter= "$@" &&
		kubectl -n claudefs rollout status --timeout "$(slow 120)s" deployment/claudefs-controller daemonset/claudefs-node
}
kube_install() { # OPTION...
	kube_sidecars crds && ctr -n k8s.io images import image.tar && csi_node_credentials &&
		kubectl create namespace claudefs &&
		kubectl -n claudefs create secret generic claudefs-ca --from-file=tls/ca.{key,crt,crl} &&
		kubectl -n claudefs create secret generic claudefs-node --from-file=tls/node && kube_helm "$@"
}

kube_claim() { # NAME SIZE [SPEC]
	kubectl apply -f - <<-END && kube_sidecars
		apiVersion: v1
		kind: PersistentVolumeClaim
		metadata: {name: $1}
		spec: {storageClassName: claudefs, accessModes: [ReadWriteMany], resources: {requests: {storage: $2}}, ${3-}}
	END
}
kube_pod() { # NAME CLAIM [SPEC [CONTAINER]]: the claim is at /data
	kubectl apply -f - <<-END && kubectl wait --for condition=Ready --timeout "$(slow 180)s" "pod/$1"
		apiVersion: v1
		kind: Pod
		metadata: {name: $1}
		spec: {hostNetwork: true, terminationGracePeriodSeconds: 1,
		  volumes: [{name: data, persistentVolumeClaim: {claimName: $2}}],
		  containers: [{name: main, image: "localhost/tools:test", imagePullPolicy: Never,
		    volumeMounts: [{name: data, mountPath: /data}], ${4-}}], ${3-}}
	END
}
kube_sh() { kubectl exec "$1" -- sh -c "$2"; } # POD COMMAND
kube_unmounted() { ! grep -q '/var/lib/kubelet/.* - \(fuse\|tmpfs claudefs-csi-guard\)' /proc/self/mountinfo; }
