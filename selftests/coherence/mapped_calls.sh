#!/bin/bash
# A mount keeps storing through a mapping and also writes or truncates, while another mount uses the
# same pages. No call hangs, and no store or write is lost.
# lane: ci
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

scenario() { timeout -s KILL "$(slow 60)" python3 "$T_TOP/selftests/coherence/mapped_calls.py" "$@"; }
cluster_start
cluster_mount a
cluster_mount b
cluster_mount persistent persist=auto
# The kernel also writes back a FUSE mount that exceeds its share of dirty pages, which starts at zero.
if [ "$(</proc/sys/vm/dirty_writeback_centisecs)" = 0 ]; then
	for mount in a persistent; do echo 1 >"/sys/class/bdi/$(mountpoint -d $mount)/min_ratio" || exit; done
fi
for own in write truncate; do
	for other in read write truncate; do
		try "$own here, $other there" scenario a $own b $other
	done
done
try "a persistent mount truncates beside a writer" scenario persistent truncate b write
try "both mounts store and truncate" scenario a truncate b truncate both
cluster_end
done_testing
