#!/bin/bash
# space.sh: one file is overwritten at random on three servers with two replicas. Reports the most
# space that df showed as used,
# and whether a file that fills 69 % of the cluster meets ENOSPC.
. "$T_TOP/tools/bench/harness/part.sh"

df_mib() { df -m --output="$1" a | awk 'NR == 2 { print $1 }'; } # FIELD

overwrite() { # MIB: sets peak and written, in MiB, and errors
	local pid used
	peak=0
	write_zeros a/file "$1" || exit 1
	"${as_user[@]}" fio --name=overwrite --filename="$T_DIR/a/file" --size="$1m" \
		--rw=randwrite --bs=64k --fsync=16 \
		--norandommap --time_based --runtime=45 --continue_on_error=all --output-format=json >fio.json &
	pid=$!
	until tap_gone $pid; do
		used=$(df_mib used)
		peak=$((used > peak ? used : peak))
		sleep 0.5
	done
	wait $pid
	read -r written errors < <(python3 -c 'import json, sys
text = open("fio.json").read()
job = json.loads(text[text.index("{"):])["jobs"][0]
print(job["write"]["io_bytes"] >> 20, job["total_err"])') || exit 1
}

SERVER_SIZE=1G
nodes_three 'copies = 2'
cluster_mount a
user_dir a
size=$(df_mib size)
overwrite 300
row "space: peak of $peak MiB to 300 live, $written overwritten" "$peak" 300 '<=' 2
overwrite $((size * 69 / 100))
row "errors at 69 % of $size MiB, $written overwritten" "$errors" 1 '<=' 0
finish
