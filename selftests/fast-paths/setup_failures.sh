#!/bin/bash
# Each system call that sets up io_uring, passthrough or the BPF maps fails in turn, and the mount
# works all the same. fast-paths/module_failures.sh has the steps that need the kernel modules.
# lane: long
# timeout: 1500
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/uring.sh"
. "$T_TOP/selftests/lib/fast_paths/failures.sh"
uring_need
failures_begin
for step in ring ring_mmap; do
	sweep once bpf=off $step
done
sweep once bpf=off ring_submit 3
for step in backing fallocate; do
	sweep once bpf=off,cache=cto $step
	sweep onwards bpf=off,cache=cto $step
done
for step in btf map map_mmap map_delete program pin; do
	sweep once bpf_mem=1M $step
done
sweep onwards bpf_mem=1M map_update 3
for step in buffer eventfd thread; do # the plain path needs these too
	MAY_REFUSE=1 sweep once bpf=off $step
done
cluster_end
done_testing
