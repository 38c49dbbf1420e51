#!/bin/bash
# A server greets its clients properly, but other replies always arrive damaged. A hard mount waits,
# and status says why.
# lane: long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
cluster_real || skip_all "there is no server"
[ -z "${T_TLS-}" ] || skip_all "the proxy cannot read TLS"

HEARTBEAT=10 MKNODE=65 PROXY=127.0.0.1:9519
complains() { [[ $(claudefs status a) = *"cannot reach $PROXY: its replies arrive damaged"* ]]; }
is_content() { ! complains; }

cluster_start
cluster_stop
sed -i "/^\[server\]/a advertise = $PROXY" claudefsd.conf
: >damage
python3 "$T_TOP/selftests/tolerance/damaged_replies.py" "${PROXY#*:}" "${CLUSTER_ADDR#*:}" &
cleanup stop_pid $!
cluster_restart
try "the proxy works" wait_for 30 claudefs health $PROXY
CLUSTER_ADDR=$PROXY cluster_mount a

echo $MKNODE >damage
mkdir a/directory &
caller=$!
try "status says why a call waits" wait_for 20 complains
try "the call still waits" kill -0 $caller
: >damage
wait $caller
is $? 0 "it succeeds with a sound reply"
try "status no longer complains" wait_for 30 is_content

echo $HEARTBEAT >damage
try "status reports damaged replies to heartbeats" wait_for 20 complains
: >damage
try "the mount goes on" rmdir a/directory
try "the log does not repeat the cause for each attempt" test "$(grep -c damaged client-a.log)" -le 3
cluster_end
done_testing
