#!/bin/bash
# A mount that stays lightly used gives back the memory of a burst, and reuses its spare workers.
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

threads() { ls "/proc/$(cluster_pid a)/task"; }
workers() { claudefs status --json a | grep -oP '"workers": *\K\d+'; }
has_parked() { stat -f a >/dev/null && (($(workers) <= 3)); }
try "spare workers stop reading requests" wait_for 120 has_parked
threads >parked
suspend_pid "$(cluster_pid server)"
sleep 1 # the last statfs result expires
try "four calls wait at once" sh -c 'seq 4 | xargs -P 4 -I N stat -f a'
is "$(threads | grep -cvxFf parked || :)" 0 "without a new thread"
kill -CONT "$(cluster_pid server)"
cluster_end
done_testing
