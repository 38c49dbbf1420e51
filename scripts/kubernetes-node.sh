#!/bin/bash
# kubernetes-node.sh DOWNLOADS COMMAND...: the first process in the namespaces of kubernetes.sh.
# The node cannot change the machine's cgroups or sysctls, so pods have no resource limits. It is not
# a security boundary: a privileged pod is root on the machine.
set -euo pipefail
die() { echo "kubernetes: $*" >&2 && exit 1; }
[ $$ = 1 ] || die "use scripts/kubernetes.sh"
dl=$1 loopback=127.0.0.1

retry() {
	local limit=$((SECONDS + 300))
	while ! "$@" >>log/setup 2>&1; do
		((SECONDS < limit)) || die "'$*' keeps failing: see $KUBE_DIR/log"
		sleep 1
	done
}

# A daemon that is killed starts again.
daemon() {
	while :; do
		"$@" &
		echo $! >"$1.pid"
		wait $! || true
		sleep 1
	done </dev/null >>"log/$1" 2>&1 &
}

isolate() {
	local path value
	hostname localhost
	ip link set lo up
	for path in lib log cache; do mkdir "$path" && mount --bind "$path" "/var/$path"; done
	mount -t tmpfs run /run
	mount --bind /proc/sys /proc/sys
	for path in /proc/sys $(findmnt -Rnlo TARGET /sys); do mount -o remount,bind,ro "$path"; done
	path=/sys/devices/virtual/bdi # clients set the read-ahead of their own mounts
	mount --bind $path $path
	mount -o remount,bind,rw $path
	while read -r path value; do # the kubelet insists on these values, and sees files that have them
		echo "$value" >"/run/${path##*/}"
		mount --bind "/run/${path##*/}" "/proc/sys/$path"
	done <<-END
		kernel/keys/root_maxbytes 25000000
		kernel/keys/root_maxkeys 1000000
		kernel/panic 10
		kernel/panic_on_oops 1
		vm/overcommit_memory 1
		vm/panic_on_oom 0
	END
	mount --make-rshared /
}

# One self-signed certificate is the server's, the administrator's and their CA.
start_api() {
	openssl req -x509 -newkey rsa:2048 -nodes -subj /O=system:masters/CN=admin \
		-addext subjectAltName=IP:$loopback -keyout api.key -out api.crt 2>>log/setup
	retry kubectl config set-cluster one --server https://$loopback:6443 --certificate-authority api.crt
	retry kubectl config set-credentials one --client-certificate api.crt --client-key api.key
	retry kubectl config set-context one --cluster one --user one
	retry kubectl config use-context one
	daemon etcd --unsafe-no-fsync --{listen,advertise}-client-urls=http://$loopback:2379
	daemon kube-apiserver --etcd-servers=http://$loopback:2379 --{bind,advertise}-address=$loopback \
		--{tls-cert,client-ca}-file=api.crt --{tls-private,service-account,service-account-signing}-key-file=api.key \
		--service-account-issuer=one --service-cluster-ip-range=127.1.0.0/24 --endpoint-reconciler-type=none \
		--authorization-mode=RBAC --allow-privileged
}

start_runtime() {
	mkdir cni
	echo '{"type": "loopback", "name": "only", "cniVersion": "0.3.1"}' >cni/only.conf
	# A rootless runc tolerates read-only cgroups.
	printf '%s\n' '#!/bin/sh' 'exec runc --rootless true "$@"' | install /dev/stdin runtime
	cat >containerd.toml <<-END
		version = 2
		disabled_plugins = ["io.containerd.snapshotter.v1.aufs", "io.containerd.internal.v1.opt"]
		[plugins."io.containerd.grpc.v1.cri"]
		cni.bin_dir = "$dl/deb/usr/lib/cni"
		cni.conf_dir = "$PWD/cni"
		containerd.runtimes.runc.options.BinaryName = "$PWD/runtime"
		containerd.runtimes.runc.runtime_type = "io.containerd.runc.v2"
		disable_apparmor = true
		disable_cgroup = true
		restrict_oom_score_adj = true
		sandbox_image = "localhost/tools:test"
	END
	daemon containerd --config containerd.toml
	retry ctr -n k8s.io images import "$dl/tools.tar"
}

start_node() {
	local alone=(--kubeconfig=kubeconfig --secure-port=0 --leader-elect=false)
	cat >kubelet.yaml <<-END
		apiVersion: kubelet.config.k8s.io/v1beta1
		kind: KubeletConfiguration
		address: $loopback
		authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
		authorization: {mode: AlwaysAllow}
		cgroupsPerQOS: false
		enforceNodeAllocatable: []
		evictionHard: {memory.available: 1Mi}
		failCgroupV1: false
		failSwapOn: false
		imageGCHighThresholdPercent: 100
		makeIPTablesUtilChains: false
		oomScoreAdj: 0
		resolvConf: ""
		volumePluginDir: /run/flex
		volumeStatsAggPeriod: 10s
	END
	retry kubectl get --raw /readyz
	daemon kube-controller-manager "${alone[@]}" --root-ca-file=api.crt --flex-volume-plugin-dir=/run/flex
	daemon kube-scheduler "${alone[@]}"
	daemon kubelet --config=kubelet.yaml --kubeconfig=kubeconfig
	retry kubectl wait node localhost --for=condition=Ready
	# `kubectl exec` needs an address, and the kubelet reports none for loopback.
	retry kubectl patch node localhost --subresource=status -p "status: {addresses: [{type: InternalIP, address: $loopback}]}"
	retry kubectl get serviceaccount/default configmap/kube-root-ca.crt
}

cd "$KUBE_DIR"
isolate
start_api
start_runtime
start_node
touch ready
cd "$OLDPWD"
"${@:2}"
