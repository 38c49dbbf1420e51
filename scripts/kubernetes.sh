#!/bin/bash
# kubernetes.sh: a throwaway one-node Kubernetes in private namespaces. Needs root and micromamba.
#   fetch                    downloads its programs to build/dl/kubernetes
#   start DIR [COMMAND...]   runs the command, or a shell, in a new cluster that ends with it
#   enter DIR [COMMAND...]   runs another one there
#   stop DIR                 kills everything in it
# DIR must be new; DIR/ready appears when the cluster is. The only network is a private loopback, so
# pods need hostNetwork. The image localhost/tools:test has a shell and fio.
set -euo pipefail
scripts=$(dirname "$(realpath "$0")")
dl=${scripts%/*}/build/dl/kubernetes
export PATH=$dl/bin:$PATH:/usr/sbin:/sbin
say() { echo "kubernetes: $*" >&2; }
die() { say "$@" && exit 1; }
# shellcheck source=scripts/packages.sh
. "$scripts/packages.sh"

# Debian's packages are only unpacked, so that they start no service.
fetch_programs() {
	local conda=(kubernetes-server=1.34 kubernetes-client=1.34 kubernetes-helm etcd grpcurl) package
	[ "$(cat stamp 2>/dev/null)" != "${conda[*]}" ] || return 0
	command -v micromamba >/dev/null || die "micromamba is required"
	timeout 1800 micromamba create -q -y -p "$dl/conda" -c conda-forge "${conda[@]}" >log 2>&1 ||
		die "the download has failed: see $dl/log"
	{ hash fio jq openssl ip && /usr/bin/python3 -c 'import google.protobuf'; } 2>/dev/null ||
		install_without_services fio jq openssl iproute2 python3-protobuf
	apt-get -qq -o APT::Sandbox::User=root download containerd runc containernetworking-plugins
	for package in ./*.deb; do dpkg -x "$package" deb && rm "$package"; done
	ln -sfr -t bin conda/bin/{kube*,etcd,helm,grpcurl} deb/usr/{bin,sbin}/*
	echo "${conda[*]}" >stamp
}

fetch() (
	mkdir -p "$dl"/{bin,deb} && cd "$dl"
	exec 9>lock
	flock -w 1800 9 || die "another process holds $dl/lock"
	fetch_programs
	[ ! tools.tar -nt "$scripts/image.sh" ] || exit 0
	"$scripts/image.sh" tools.new localhost/tools:test \
		/usr/bin/{sh,sleep,cat,dd,df,ls,mkdir,rm,rmdir,stat,sync,touch,sha256sum,fio}
	mv tools.new tools.tar
)

case ${1-}:${2:+dir} in
fetch:)
	fetch
	exit
	;;
start:dir | enter:dir | stop:dir) ;;
*) sed -n '2,8s/^# //p' "$0" >&2 && exit 2 ;;
esac
verb=$1 KUBE_DIR=$(realpath -m "$2")
shift 2
[ $# != 0 ] || set -- bash
export KUBE_DIR KUBECONFIG=$KUBE_DIR/kubeconfig KUBECACHEDIR=$KUBE_DIR/kubectl
unset {http,https,all}_proxy {HTTP,HTTPS,ALL}_PROXY
if [ "$verb" != start ]; then
	if [ ! -e "$KUBE_DIR/ready" ] || flock -n "$KUBE_DIR/pid" true; then die "no cluster runs in $KUBE_DIR"; fi
	[ "$verb" = enter ] || { kill -KILL "$(<"$KUBE_DIR/pid")" && exec flock -w 60 "$KUBE_DIR/pid" true; }
	exec nsenter -t "$(pgrep -P "$(<"$KUBE_DIR/pid")")" -m -n -p -i -u env -C "$PWD" "$@"
fi
[[ ! $KUBE_DIR =~ ^/(run|var/(lib|log|cache))/ ]] || die "the node has its own ${BASH_REMATCH[0]}: use another DIR"
fetch
mkdir -m 700 "$KUBE_DIR"
exec 8>"$KUBE_DIR/pid"
flock 8
echo $$ >&8
exec unshare -m -n -p -i -u --propagation private --mount-proc --kill-child "$scripts/kubernetes-node.sh" "$dl" "$@"
