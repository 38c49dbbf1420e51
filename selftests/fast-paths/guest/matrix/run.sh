#!/bin/bash
# run.sh MODULES test|bench: runs in the guest. It measures every pattern on a new mount for each
# column. T_COLUMNS="gate all" selects the columns beside the plain path.
. "$T_TOP/selftests/lib/vm_guest.sh"
guest_modules fuse && guest_scratch scratch /mnt && mkdir /mnt/t && cd /mnt/t || exit 1
export T_DIR=/mnt/t T_ISOLATED=''
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
modules=$1 purpose=$2
METRICS_PORT=9600
declare -A options=(
	[plain]="uring=off,bpf=off,passthrough=off"
	[uring]="uring=on,bpf=off,passthrough=off"
	[bpf]="uring=off,bpf=on,passthrough=off"
	[cto]="uring=off,bpf=off,passthrough=on,cache=cto"
	[gate]="uring=off,bpf=off,passthrough=on"
	[all]="uring=on,bpf=on,passthrough=on"
	[forced]="uring=off,bpf=off,passthrough=on,pass_min=0"
)
read -ra columns <<<"plain ${T_COLUMNS:-uring bpf cto gate all forced}"

python() { /usr/bin/python3 -BS "$T_TOP/selftests/fast-paths/guest/matrix/$1" "${@:2}"; }

measure() { # COLUMN
	if [ "$1" = cto ]; then # as on a stock kernel
		[ ! -e /dev/claudefs_gate ] || wait_for 30 rmmod claudefs_gate || return
	else
		[ -e /dev/claudefs_gate ] || insmod "$modules/claudefs_gate.ko" || return
	fi
	cluster_mount "$1" "${options[$1]},nolocal_reads,metrics=$METRICS_PORT"
	python measure.py "$T_DIR/$1" "$1" $METRICS_PORT >>cells || return
	cluster_umount "$1"
	rm -r "cache-$1"
}

echo Y >/sys/module/fuse/parameters/enable_uring && insmod "$modules/claudefs_fuse.ko" || exit 1
cluster_start
cluster_mount writer "${options[plain]}"
python patterns.py "$T_DIR/writer" "${columns[@]}" || exit 1
cluster_umount writer
for column in "${columns[@]}"; do
	measure "$column" || exit 1
	ok "the patterns run: $column"
done
if [ "$purpose" = test ]; then
	tap_from python report.py test cells
else
	python report.py bench cells || exit 1
fi
cluster_end
done_testing
