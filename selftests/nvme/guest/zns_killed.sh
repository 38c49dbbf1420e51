#!/bin/bash
# zns_killed.sh drive: owns a zoned NVMe drive and lends it to the other machine, until that is done.
# zns_killed.sh serve LIFE [last]: a server on it. What the lives 1 to LIFE - 1 got acknowledged must be there. Then a load, until
#   somebody kills this machine; the last one ends by itself. Speaks TAP.
. "$T_TOP/selftests/lib/vm_guest.sh"
. "$T_TOP/selftests/lib/nvmet_guest.sh"
NVMET_ADDR[tcp]=10.78.0.1
address() { # ADDRESS: of the only network card
	guest_modules virtio_net && ip link set eth0 up && ip addr add "$1/24" dev eth0
}

if [ "$1" = drive ]; then
	address 10.78.0.1 && nvmet_start tcp && nvmet_add zns tcp 1 "$(guest_drive zns)" || { dmesg | tail -n 5; exit 1; }
	: >/share/drive
	until [ -e /share/done ]; do sleep 1; done
	exit
fi

life=$2
rm -rf /tmp/t && mkdir -p /tmp/t/state && cd /tmp/t || exit 1
export T_DIR=/tmp/t T_ISOLATED='' T_START_SECONDS=120 T_TIER=plain
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
name=nvme:nguid.00000000000000000000000000000001
guest_modules fuse nvme-tcp && address 10.78.0.2 || exit 1
try "life $life: the drive is there" wait_for 30 nvmet_connect zns tcp && wait_for 10 "$T_BIN/claudefs" device ls "$name" || exit 1
cleanup cluster_cleanup
if [ "$life" = 1 ]; then
	diag "$("$T_BIN/claudefs" device ls)"
	printf '[server]\nlisten = %s\nstate_dir = %s\nsched = off\n' "$CLUSTER_ADDR" "$T_DIR/state" >"$T_DIR/claudefsd.conf"
	cluster_format "$name"
	cp "$T_DIR/claudefsd.conf" /share/
else
	cp /share/claudefsd.conf "$T_DIR/"
	try "life $life: fsck finds nothing wrong" cluster_fsck
fi
cluster_restart
cluster_mount a
for ((i = 1; i < life; i++)); do tap_from "$T_PROGS/ackload" check --journal "/share/journal.$i" --dir "$T_DIR/a/$i"; done
if [ "${3-}" = last ]; then
	try "it takes new files" dd if=/dev/urandom of="$T_DIR/a/new" bs=1M count=8 conv=fsync status=none
	cluster_end
	try "fsck finds nothing wrong afterwards" cluster_fsck
	done_testing
	exit
fi
done_testing
for ((i = 0;; i = (i + 1) % 8)); do # unacknowledged writes beside it
	head -c 300k /dev/zero >"$T_DIR/a/noise$i"
	sleep 0.5
done &
"$T_PROGS/ackload" run --journal "/share/journal.$life" --dir "$T_DIR/a/$life" --seed "$life"
not_ok "life $life: the load ended before the machine" "$(tail -n 5 "$T_DIR/claudefsd.log")"
