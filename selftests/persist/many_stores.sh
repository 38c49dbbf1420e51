#!/bin/bash
# The dirty pages of a persistent mount's mapping share commits, in msync and in a recall.
# lane: ci
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/direct.sh"
cluster_real || skip_all "this is about claudefs mount"
kernel_need fuse-resend
PAGES=1000

store_then() { # msync|read|write|skewed
	python3 -S - "$1" $PAGES <<-'END'
		import mmap, os, sys
		call, stride = sys.argv[1], 2 * mmap.PAGESIZE
		start = 1 << 30 if call == "skewed" else 0  # sparse stores precede the dense ones
		size = start + int(sys.argv[2]) * stride
		here, there = (os.open(f"{top}/{call}", os.O_RDWR | os.O_CREAT) for top in "ab")
		os.ftruncate(here, size)
		pages = mmap.mmap(here, size)
		for off in [*range(0, start, 64 << 20), *range(start, size, stride)]:
		    pages[off] = 1
		if call == "msync":
		    pages.flush()
		else:  # a reader recalls only an exclusive lease
		    os.pwrite(here if call == "read" else there, b"w", 1)
		assert set(os.pread(there, size - start, start)[::stride]) == {1}
	END
}
is_relaying() { [ "$(ss -Hltn 'sport = 9519')" ]; }

cluster_start
"$T_BIN/delay_relay" 9519 "${CLUSTER_ADDR##*:}" 10 &
cleanup stop_pid $!
wait_for 10 is_relaying || exit 1
CLUSTER_ADDR=127.0.0.1:9519 cluster_mount a persist
cluster_mount b
for call in msync read write skewed; do
	before=$(direct_counter a commits)
	try "$call: the other mount sees all stores" store_then $call
	commits=$(($(direct_counter a commits) - before))
	try "$PAGES pages take $commits commits" test $commits -le $((PAGES / 2))
done
cluster_end
done_testing
