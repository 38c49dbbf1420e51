#!/bin/bash
# Health explains a server that is down because its clock is beyond the life of the certificates.
# lane: long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/wall_clock.sh"

says() { "$T_BIN/claudefs" health 127.0.0.1:9511 | grep -q "$1"; }

T_TLS='' wall_begin
T_TLS=1
servers_begin
wall_step wrong 0
servers_three
servers_stop 3
wall_with wrong server_start 3
try "the cluster is healthy" wait_for 60 says '^health *healthy'
wall_step wrong 1500
try "health points to the clock" wait_for 30 says "TLS handshake with server 127.0.0.1:9513 .*certificate's dates.*clock"
wall_step wrong 0
try "the cluster recovers with the clock" wait_for 60 says '^health *healthy'
servers_stop
cluster_end
done_testing
