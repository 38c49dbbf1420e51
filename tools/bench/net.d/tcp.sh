#!/bin/bash
# tcp.sh: 1 MiB messages over one loopback connection take turns with one iperf3 stream.
. "$T_TOP/tools/bench/harness/part.sh"

stream_rate() {
	iperf3 -c 127.0.0.1 -t 2 -l 1M -J |
		python3 -c 'import json, sys; print(json.load(sys.stdin)["end"]["sum_received"]["bits_per_second"] / 2**23)'
}
listening() { ss -Hltn 'sport = 5201' | grep -q .; }

command -v iperf3 || { echo "iperf3 is not installed"; exit 1; }
ip link set lo up
iperf3 -s -B 127.0.0.1 &
cleanup stop_pid $!
wait_for 10 listening || exit 1
for _ in $(seq "$ROUNDS"); do
	stream_rate >>iperf && "$T_BIN/net_echo" -t 1500 >out || exit 1
	awk '/^bulk/ { print $(NF - 1) >>$2 }' out
done
for way in to from; do
	rate_row "1 MiB messages $way the server, to iperf3" MiB/s $way iperf 0.9
done
done_testing
