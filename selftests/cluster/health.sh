#!/bin/bash
# Health, status and metrics report a dead server and a lost quorum. After a disk replacement they
# report no healthy cluster until the last replica is back.
# lane: gate
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"

health_cluster
cluster_mount a
health_write_files 60
cluster_umount a

servers_stop 3
health_expect degraded 1 1 2
held=$(health_value 1 'h["objects"]["degraded"]')
like "$held" '^[1-5][0-9]$' "the objects of the stopped server are degraded"
is "$(health_value 2 'h["objects"], h["replicas"]["down"], h["servers_down"]')" \
	"{'checked': 60, 'degraded': $held, 'unreachable': 0, 'lost': 0} $held 1" "both servers agree"
like "$("$T_BIN/claudefs" status 127.0.0.1:9512)" "health +degraded.*objects +$held degraded" \
	"status shows the count"
like "$(health_metrics 1)" "claudefs_health_ok 0.*health_objects\{state=\"degraded\"\} $held" \
	"the metrics show the count"
health_expect unavailable 2 3
ok_to_stop() { "$T_BIN/claudefs" node ok-to-stop "$1" 127.0.0.1:9511 2>&1 || echo "exit $?"; }
like "$(ok_to_stop 2)" "do not stop server 2: the others would have no quorum.*exit 1" "a second server must not stop"

health_replace_disk 3
any_healthy() { health 1 || health 2 || health 3; }
try "the cluster recovers from a disk replacement" wait_for 90 any_healthy
is "$(server_status 3 's["refilled_objects"]')" "$held" "and only with every replica restored"
health_expect healthy 0 1 2 3
is "$(ok_to_stop 2)" "server 2 can be stopped" "now one may"
like "$(ok_to_stop 9)" "not a member.*exit 1" "but not one that does not exist"

survivor=$(servers_leader)
like "$(health_metrics "$survivor")" 'claudefs_server_serving 1.*claudefs_health_ok 1' \
	"the metrics report a healthy cluster"
like "$(health_metrics "$survivor")" 'claudefs_link_large_round_trip_seconds\{peer="[^"]+"\} [0-9]' \
	"and the latency of its links"
for i in 1 2 3; do [ "$i" = "$survivor" ] || servers_stop "$i"; done
no_quorum() { [ "$(server_status "$survivor" 's["node"]["state"]')" = no_quorum ]; }
try "the last server does not claim to be serving" wait_for 30 no_quorum
health_expect unavailable 2 "$survivor"
like "$(health_metrics "$survivor")" 'claudefs_server_serving 0' "nor do its metrics"
servers_stop "$survivor"
cluster_end
done_testing
