#!/bin/bash
# `make up ACCEL=1` with every fast path on: an ordinary user stores a source tree and a large file,
# and reads both twice. The counters show BPF hits and passthrough opens, and `make down` restores
# the machine.
# lane: vm
# timeout: 1200
# net: host
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/vm.sh"
vm_need 7
vm_kmod 7
tar -C "$T_TOP" --owner 65534 --group 65534 --numeric-owner \
	-cf source.tar bpf client include server tools user || exit 1
vm_tap --timeout 1000 --mem 3G --disk "$T_DIR/scratch,size=8G" \
	-- "$T_TOP/selftests/fast-paths/guest/accel.sh" "$T_DIR/source.tar"
done_testing
