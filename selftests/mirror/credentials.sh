#!/bin/bash
# Sites with separate certificate authorities mirror with the token's secret, and with no other.
# The agent rejects wrong arguments, and bounds connections that do not authenticate.
# lane: long
# parallel: yes
# timeout: 900
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/mirror_faults.sh"

agent() { site_in a timeout 60 claudefs-mirror "$@"; }

# Prints how many of 40 silent connections are closed first, and then waits for the others.
silent_connections() {
	site_in b python3 - "${SITE_HOST[b]}" <<-'END'
		import select, socket, sys
		peers = [socket.create_connection((sys.argv[1], 9530), 60) for _ in range(40)]
		peers[-1].recv(1)
		print(len(select.select(peers, [], [], 0)[0]))
		for peer in peers:
		    peer.recv(1)
		print("closed")
	END
}

with_other_secret() { # TOKEN: a prefix, a CRC-32C, the id, the secret, @ and the addresses
	python3 - "$1" <<-'END'
		import sys
		head, addresses = sys.argv[1].split("@")
		body = f"{head[-80:-64]}{'5' * 64}@{addresses}"
		crc = 0xFFFFFFFF
		for byte in body.encode():
		    crc ^= byte
		    for _ in range(8):
		        crc = crc >> 1 ^ (crc & 1) * 0x82F63B78
		print(f"{head[:-88]}{crc ^ 0xFFFFFFFF:08x}{body}")
	END
}

T_TLS=1
mirror_begin
try "a mirror is added" mirror_pair v
make_tree a/v/tree
expect_sync a/v b/v "between separate authorities"

claudefs volume create a/second
claudefs mirror add a/second --to v.token
refused "paired with another volume" "a token serves one primary" claudefs mirror sync a/second

claudefs volume create a/w
claudefs mirror add b/w --replica --address "${SITE_HOST[b]}" >w.token
with_other_secret "$(<w.token)" >wrong.token
touch a/w/file
try "a token with another secret is well-formed" claudefs mirror add a/w --to wrong.token
refused "secret differs" "but is refused" claudefs mirror sync a/w
is "$(ls b/w)" "" "and nothing arrives"
claudefs mirror remove a/w
claudefs mirror add a/w --to w.token
expect_sync a/w b/w "the right one still works"

is "$(silent_connections | xargs)" "8 closed" "a host has 32 handshakes, for a limited time"
echo more >a/v/more
expect_sync a/v b/v "the first mirror is unaffected"

claudefs cert issue --read-only site-a/tls client reader reader >/dev/null
refused "restricted" "a restricted certificate" agent --listen 127.0.0.1 --tls reader "$CLUSTER_ADDR"
refused "certificate|authority" "the other site's" agent --listen 127.0.0.1 --tls site-b/tls/client "$CLUSTER_ADDR"
refused "cannot listen" "a port in use" agent --listen "${SITE_HOST[a]}" --tls site-a/tls/client "$CLUSTER_ADDR"
refused "hexadecimal" "a malformed id" agent --local 12x
refused "commas" "too many arguments" agent one two
mirror_end
