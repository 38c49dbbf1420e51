#!/bin/bash
# `claudefs status` describes the connections of a server and of a mount, and `doctor` the network.
# lane: long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

cluster_real || skip_all "this needs a real server"
of_mount() { CLUSTER_ADDR=./a cluster_status "$1"; }
only_admin() { [ "$(cluster_status '{l["use"] for l in s["links"]}')" = "{'admin'}" ]; }
uses='*sorted({l["use"] for l in s["links"]})'

T_TLS=1
cluster_start
cluster_mount a transport=tcp
dd if=/dev/urandom of=a/file bs=1M count=8 conv=fsync status=none

is "$(cluster_status "$uses")" "admin callback control data" "a server lists all its reactors"
is "$(cluster_status '*sorted({l["role"] + ":" + l["name"] for l in s["links"] if l["role"] != "server"})')" \
	"admin:admin client:client" "with their certificates"
is "$(cluster_status 'sum(k["count"] for k in s["link_counts"]) - len(s["links"]), s["links_omitted"]')" \
	"0 0" "and counts them"
is "$(of_mount "$uses")" "callback control data" "a mount lists all its threads"
like "$(of_mount '*{(l["peer"], l["transport"], l["cipher"]) for l in s["links"]}')" \
	"^\('$CLUSTER_ADDR', 'tcp', '(AES|CHACHA)[-A-Z0-9]*'\)$" "with the server and the cipher"
like "$(claudefs status)" "links +[0-9]+ tcp, (AES|CHACHA)" "the summary has counts"
like "$(claudefs status --links)" "127.0.0.1:[0-9]+ +data +client +client +tcp" "--links has a table"
cluster_umount a
try "closed connections leave the list" wait_for 20 only_admin
doctor=$(claudefs doctor)
is "$(awk 'length > 100' <<<"$doctor")" "" "doctor stays within 100 columns"
is "$(grep -cE '^(rdma|ktls|mptcp|zero-copy (send|receive)|napi busy polling|device-memory tcp) ' <<<"$doctor")" 7 \
	"and reports the network's features"
cluster_end
done_testing
