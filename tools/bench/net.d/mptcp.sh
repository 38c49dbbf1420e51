#!/bin/bash
# mptcp.sh: a sequential writer over two links of 200 Mbit/s takes turns with TCP over one of them.
# shellcheck source=tools/bench/cluster.d/lib.sh
. "$T_TOP/tools/bench/cluster.d/lib.sh"
# shellcheck source=selftests/lib/two_links.sh
. "$T_TOP/selftests/lib/two_links.sh"

write() { # MOUNT
	"$T_BIN/mdbench" -d "$1/$1" -t 1 -L "${MIB:-128}" -p seqwrite |
		awk '$1 == "seqwrite" && !$9 { print $8; found = 1 } END { exit !found }' >>"$1.rates" &&
		rm -r "${1:?}/$1"
}

links_begin
for link in 1 2; do
	tc qdisc add dev link$link root tbf rate 200mbit burst 256k latency 20ms || exit 1
done
links_servers 1 "mptcp = on"
cluster_mount one
cluster_mount two mptcp
for _ in $(seq "$ROUNDS"); do write one && write two || exit 1; done
row "MPTCP over two links: $(median two.rates) MiB/s, TCP over one $(median one.rates)" \
	"$(median two.rates)" "$(median one.rates)" '>=' 1.7
cluster_umount one
cluster_umount two
servers_stop
done_testing
