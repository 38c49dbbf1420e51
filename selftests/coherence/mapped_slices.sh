#!/bin/bash
# Two mounts store to different pages of one file through shared mappings. portable/large_folios repeats
# this where the kernel writes back whole folios.
# lane: gate
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

cluster_start
cluster_mount a
cluster_mount b
for scenario in interleaved cached_earlier written_earlier preallocated restored counters \
	beside_writes; do
	try "no store is lost: ${scenario//_/ }" timeout "$(slow 120)" \
		python3 -S "$T_TOP/selftests/coherence/mapped_slices.py" $scenario
done
cluster_end
done_testing
