#!/bin/bash
# kernel_faults.sh SCENARIO MODULES: runs in the guest, and plants what ../kernel_faults.sh expects.
set -e
case $1 in
healthy)
	insmod "$2/claudefs_gate.ko"
	exec 3</dev/claudefs_gate
	sleep 1000 &
	;;
restart)
	[ ! -e /share/restarted ] || exit 0
	dmesg -n 1
	echo "<4>WARNING: planted" >/dev/kmsg
	echo "<1>BUG: a later report" >/dev/kmsg
	dmesg -C
	touch /share/restarted
	echo b >/proc/sysrq-trigger
	;;
cut)
	echo "<1>BUG: Bad page state in process planted" >/dev/kmsg
	touch /share/logged
	sleep 1000
	;;
busy)
	insmod "$2/claudefs_gate.ko"
	echo unload_seconds=2 >>/run/job/env
	printf '%s\n' '#!/run/busybox sh' 'exec 4</dev/claudefs_gate' '/run/job/finish 0' \
		'/run/busybox reboot -f' >/run/job/next-init
	chmod +x /run/job/next-init
	;;
esac
