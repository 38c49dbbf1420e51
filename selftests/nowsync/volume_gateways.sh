#!/bin/bash
# In a nowsync volume, NFS-Ganesha and libclaudefs confirm no mkdir while the server is stopped.
# A default mount does, which shows that the check can tell them apart.
# lane: long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/ganesha.sh"
. "$T_TOP/selftests/lib/library.sh"
cluster_real || skip_all "there is no server to stop"

# Each makes a directory of its own, and in it one for each line, which it prints when confirmed.
through_mount() {
	local name
	mkdir a/scratch/mount
	while read -r name; do mkdir "a/scratch/mount/$name" && echo "$name"; done
}
through_library() { ./mkdirs "$CLUSTER_ADDR" scratch library; }
through_gateway() {
	PYTHONPATH=$T_TOP/selftests/lib python3 -Buc '
import sys, nfs41
nfs = nfs41.Client(20490)
nfs.mkdir(nfs.lookup("scratch"), "gateway")
parent = nfs.child(nfs.lookup("scratch"), "gateway")
for name in map(str.strip, sys.stdin):
    nfs.mkdir(parent, name)
    print(name)'
}

check() { # CLIENT yes|no: whether it confirms without the server
	local name early=yes input output pid server
	coproc "through_$1"
	pid=$COPROC_PID input=${COPROC[1]} output=${COPROC[0]} server=$(cluster_pid server)
	for name in {1..20}; do echo "$name" >&"$input" && read -r name <&"$output"; done
	suspend_pid "$server"
	echo last >&"$input"
	read -r -t 4 name <&"$output" || early=no
	kill -CONT "$server"
	[ $early = yes ] || read -r name <&"$output"
	is "$early $name" "$2 last" "the $1 confirms a mkdir before the server has it: $2"
	exec {input}>&-
	wait "$pid"
	is "$? $(find "a/scratch/$1" -mindepth 1 | wc -l)" "0 21" "all its directories exist"
}

ganesha_need
library_install
library_build mkdirs "$T_TOP"/selftests/library/{mkdirs,check}.c
cluster_start
cluster_mount a
try "a volume is made" claudefs volume create a/scratch
try "and set to nowsync" claudefs volume nowsync a/scratch
NFS_SQUASH=none ganesha_start gateway 20490
check mount yes
check gateway no
check library no
ganesha_stop gateway
cluster_end
done_testing
