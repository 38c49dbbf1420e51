#!/bin/bash
# After a power cut, a gateway starts before the cluster. It exits instead of calling handles stale,
# and its next start lets the clients reclaim. A running gateway survives such an export's failure.
# lane: ci
# timeout: 300
# parallel: idle
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/ganesha.sh"

cluster_real || skip_all "the FSAL needs a server"
ganesha_need
LEASE_MS=3000
cluster_start
cluster_mount a
mkdir a/home && echo text >a/home/file
cluster_umount a
export NFS_SQUASH=none NFS_PATH=/home
ganesha_start gateway 20490
log=gateway/ganesha.log

coproc client {
	PYTHONPATH=$T_TOP/selftests/lib:$T_TOP/selftests/system python3 -Buc "import os
from access import Lock
from access_nfs import NfsAccess
nfs = NfsAccess(20490, 'client')
file = nfs.open('file', os.O_RDWR)
nfs.lock(file, Lock.EXCLUSIVE)
print('locked')
input()
print(nfs.read(file, 0, 4).decode())
nfs.close(file)
input()
print(nfs.mode('file') > 0)"
}
client_pid=$!
cleanup stop_pid $client_pid
ask() { echo >&"${client[1]}" && read -r answer <&"${client[0]}"; }
read -r answer <&"${client[0]}"
is "$answer" locked "an NFS client holds a lock"

# As a service manager runs it.
serve() {
	DBUS_SYSTEM_BUS_ADDRESS=unix:path=$T_DIR/no-bus LD_PRELOAD=$NFS_PLUGINS/bind_address.so \
		timeout -s KILL "$(slow 30)" ganesha.nfsd -F -f "$T_DIR/gateway/ganesha.conf" -L "$T_DIR/$log" -p "$T_DIR/gateway/ganesha.pid"
}
ganesha_kill9 gateway
cluster_kill9 server
: >$log
serve
is $? 2 "without the cluster, the gateway fails"
like "$(grep -m 1 claudefs: $log)" "$CLUSTER_ADDR" "its log names the server"
lacks "it has answered nobody" "NFS SERVER INITIALIZED" cat $log
cluster_restart
ganesha_start gateway 20490
ask
is "$answer" text "with the cluster, the client goes on under its lock"

cat >>gateway/ganesha.conf <<EOF
EXPORT { Export_Id = 2; Path = /; Pseudo = /other; Protocols = 4; FSAL { Name = CLAUDEFS; Servers = "$CLUSTER_ADDR"; TLS_Dir = "$T_DIR/missing"; } }
EOF
kill -HUP "$(ganesha_pid gateway)"
try "a reload reports an export that cannot connect" wait_for 30 grep -q "Could not create export" $log
ask
is "$answer" True "the gateway keeps serving"
"$GANESHA" stop gateway
cluster_end
done_testing
