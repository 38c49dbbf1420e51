#!/bin/bash
# open.sh: opens and closes a cached file. local_lock=all saves the FLUSH request.
. "$T_TOP/tools/bench/kernel.d/lib.sh"

start_server
cluster_mount shared uring=off
cluster_mount local uring=off,local_lock=all
for threads in 1 4; do
	compare "open + close, $threads thread(s), local_lock=all to none" open $threads local shared
done
finish
