#!/bin/bash
# mptcp.sh: a sequential writer over two links of 200 Mbit/s takes turns with TCP over one of them.
. "$T_TOP/tools/bench/harness/part.sh"
. "$T_TOP/selftests/cluster/two_links.sh"

write() { # MOUNT
	rates "$1" "$1/$1" seqwrite -t 1 -L "${MIB:-128}" && rm -r "${1:?}/$1"
}

links_begin
for link in 1 2; do
	tc qdisc add dev link$link root tbf rate 200mbit burst 256k latency 20ms || exit 1
done
links_servers 1 "mptcp = on"
cluster_mount one
cluster_mount two mptcp
take_turns write one two
rate_row "MPTCP over two links, to TCP over one" MiB/s two.seqwrite one.seqwrite 1.7
finish
