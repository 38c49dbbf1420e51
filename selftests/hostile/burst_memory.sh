#!/bin/bash
# A mount that stays lightly used gives back the threads and the write buffers of a burst.
# lane: long
# parallel: idle
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
cluster_real || skip_all "this is about claudefs mount"
export T_TLS=1 T_TIER=plain # with TLS, every object passes through a buffer
cluster_start
cluster_mount a

anonymous_mib() { awk '/^RssAnon/ { print int($2 / 1024) }' "/proc/$(cluster_pid a)/status"; }
has_shrunk() { stat -f a >/dev/null && (($(anonymous_mib) <= before + 8)); }
before=$(anonymous_mib)
try "16 programs write at once" sh -c \
	'seq 16 | xargs -P 16 -I N dd if=/dev/zero of=a/N bs=1M count=16 conv=fsync status=none'
try "that takes memory" test "$(anonymous_mib)" -gt $((before + 16))
diag "$before MiB before, $(anonymous_mib) MiB after"
try "which the mount returns" wait_for 120 has_shrunk
diag "$(anonymous_mib) MiB in the end"
cluster_end
done_testing
