#!/bin/bash
# uring.sh: requests that the client answers, through io_uring and through /dev/fuse. The rows for
# libfuse use a null file system, and so show the kernel's share of the cost.
. "$T_TOP/tools/bench/kernel.d/lib.sh"

[ -w "$URING_PARAM" ] || not_measured "the kernel has no FUSE over io_uring"
start_server
uring_with Y cluster_mount ring uring=on
uring_with Y null_mount null-ring --timeout 3600 --uring
cluster_mount plain uring=off
null_mount null --timeout 3600

compare "stat, 1 thread, io_uring to /dev/fuse" statsync 1 ring plain 1.8
ON_CPU=0 compare "  on one CPU" statsync 1 ring plain
compare "  libfuse" statsync 1 null-ring null
ON_CPU=0 compare "  libfuse on one CPU" statsync 1 null-ring null
ON_CPU=0 compare "  to libfuse with /dev/fuse, on one CPU" statsync 1 ring null
compare "stat, 4 threads" statsync 4 ring plain
compare "  libfuse" statsync 4 null-ring null
compare "open + close, 1 thread" open 1 ring plain
compare "open + close, 4 threads" open 4 ring plain 2.0
finish
