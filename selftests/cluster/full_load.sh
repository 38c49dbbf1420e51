#!/bin/bash
# Bulk and metadata writers take all CPUs and links for a minute. No part is blamed.
# lane: long
# timeout: 900
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/failures/gray.sh"

bulk() { # MOUNT NAME
	until [ -e stop ]; do
		dd if=/dev/zero of="$1/$2" bs=1M count=64 conv=fsync status=none &&
			dd if="$1/$2" of=/dev/null bs=1M iflag=direct status=none || return
	done
}

SERVER_SIZE=8G
gray_begin
for i in 1 2 3; do tc qdisc replace dev veth$i root tbf rate 1gbit burst 256k latency 20ms; done
gray_load
writers=()
for i in 1 2 3 4; do
	for mount in a b; do
		bulk $mount $mount$i &
		writers+=($!)
	done
done
cleanup touch "$T_DIR/stop"
for i in {1..60}; do
	gray_is_well || cat health >>alarms
	sleep 1
done
touch stop
for pid in "${writers[@]}"; do wait "$pid" || echo "a writer failed" >>alarms; done
try "health raises no alarm" is_absent alarms || diag "$(sort alarms | uniq -c)"
gray_end
