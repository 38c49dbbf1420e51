#!/bin/bash
# The emulated link delays, limits, counts and drops packets. Only lower bounds are asserted.
# lane: long
# parallel: yes
# timeout: 600
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/mirror.sh"

# BYTES [SECONDS]: prints the milliseconds until site b has confirmed them.
send() {
	site_in a timeout "${2-60}" python3 -c 'if True:
		import socket, sys, time
		start = time.monotonic()
		peer = socket.create_connection((sys.argv[1], 7000))
		peer.sendall(bytes(int(sys.argv[2])))
		peer.shutdown(socket.SHUT_WR)
		peer.recv(1)
		print(int((time.monotonic() - start) * 1000))' "${SITE_HOST[b]}" "$1"
}

mirror_begin --rtt 50 --rate 8
site_spawn sink site_exec b python3 -c 'if True:
	import socket
	server = socket.create_server(("", 7000))
	while True:
		server.accept()[0].makefile("rb").read()'
cleanup stop_pid $!
site_await sink site_listens b 7000
try "two round trips take 100 ms" test "$(send 1)" -ge 100
try "two megabytes take two seconds" test "$(send 2000000)" -ge 2000
try "and are counted" test "$(mirror_link_bytes)" -ge 2000000
mirror_link down
is "$(send 1 2; echo $?)" 124 "nothing crosses a partition"
mirror_link up
try "until it ends" send 1
mirror_end
