#!/bin/bash
# A mapping's store survives a takeover, and so does another mount's write to the next page.
# portable/large_folios repeats this where the kernel writes back whole folios.
# lane: gate
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/persist/lib.sh"
cluster_real || skip_all "there is no client to kill"
kernel_need fuse-resend

cluster_start
cluster_mount a persist
cluster_mount b
for life in first second; do
	try "no write is lost when the $life daemon dies" timeout "$(slow 120)" \
		python3 -S "$T_TOP/selftests/coherence/mapped_slices.py" takeover "$(daemon_pid a)"
done
cluster_end
done_testing
