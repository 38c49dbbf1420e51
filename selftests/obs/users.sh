#!/bin/bash
# An ordinary user learns from root's mount why calls wait, and nothing of other users' files.
# lane: ci
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

user() { env -u CLAUDEFS_TLS setpriv --reuid 1001 --regid 1001 --clear-groups claudefs "$@" 2>&1; }
user_sees() { user "${@:2}" | grep -q "$1"; } # REGEX COMMAND...
root_sees_secret() { claudefs health "$CLUSTER_ADDR" | grep -q secret; }

cluster_real || skip_all "this needs a server"
T_TLS=1 LEASE_MS=3000
cluster_start
umask 077
cluster_mount a
umask 022
mkdir -m 700 a/secret
claudefs quota set a/secret --bytes 1M
dd if=/dev/urandom of=a/secret/f bs=980K count=1 iflag=fullblock conv=fsync status=none
try "the administrator's report names a private directory" wait_for 30 root_sees_secret

like "$(user status ./a)" "^mount .*: live" "a user gets the mount's status"
try "... and the cluster's health" wait_for 30 user_sees "^health *healthy" health ./a
try "... with the exit status 0" user health ./a
for command in status health; do
	lacks "$command --json names no file" secret user $command --json ./a
done
fails "the other verbs stay closed" "Permission denied" user top --once ./a
like "$(user health "$CLUSTER_ADDR"; echo "exit $?")" "^health +unknown.*exit 2" \
	"missing credentials are not the cluster's state"
like "$(claudefs health host:port; echo "exit $?")" "^health +unknown.*exit 2" "nor is a bad address"

python3 -c 'import glob, socket, time
held = [socket.socket(socket.AF_UNIX) for _ in range(50)]
for connection in held:
    connection.connect(glob.glob("/run/claudefs/public-*")[0])
print("ready", flush=True)
time.sleep(600)' >idle &
idler=$!
try "another user opens connections and reads nothing" wait_for 30 grep -q ready idle
like "$(user status ./a)" "^mount .*: live" "that holds up nobody"
stop_pid $idler

suspend_pid "$(cluster_pid server)"
try "status tells of an outage" wait_for 60 user_sees "^! .*does not answer" status ./a
try "health says that the mount cannot ask" wait_for 60 user_sees "^! this mount cannot ask" health ./a
like "$(user health ./a; echo "exit $?")" "^health +unknown.*exit 2" "... and claims no state"
kill -CONT "$(cluster_pid server)"
try "it recovers" wait_for 60 user_sees "^health *healthy" health ./a

cluster_umount a
is "$(ls /run/claudefs)" "" "the mount removes its sockets"
cluster_end
done_testing
