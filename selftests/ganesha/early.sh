#!/bin/bash
# After a power cut, gateways start before the cluster. They wait instead of calling handles stale,
# and their clients reclaim, however often they are started. A running gateway survives a new export
# that cannot connect.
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
mkdir a/home && echo text | tee a/home/{20490,20491} >/dev/null
cluster_umount a
export NFS_SQUASH=none NFS_PATH=/home
NFS_RECOVERY=fs ganesha_start fs 20490
NFS_RECOVERY=fs_ng ganesha_start fs_ng 20491

coproc client {
	PYTHONPATH=$T_TOP/selftests/lib:$T_TOP/selftests/system python3 -Buc "import os
from access import Lock
from access_nfs import NfsAccess
gateways = [NfsAccess(port, 'client') for port in (20490, 20491)]
files = {nfs: nfs.open(str(nfs.port), os.O_RDWR) for nfs in gateways}
for nfs, file in files.items():
    nfs.lock(file, Lock.EXCLUSIVE)
print('locked')
input()
for nfs in gateways:
    nfs.recover()
print(*('lost' if file.lost else nfs.read(file, 0, 4).decode() for nfs, file in files.items()))
input()
print(gateways[0].mode('20490') > 0)"
}
client_pid=$!
cleanup stop_pid $client_pid
ask() { echo >&"${client[1]}" && read -r answer <&"${client[0]}"; }
read -r answer <&"${client[0]}"
is "$answer" locked "an NFS client holds a lock on each gateway"

serve() {
	ganesha_serve fs
	ganesha_serve fs_ng
	try "without the cluster, the gateways name the server" wait_for 60 both_log "claudefs: .*$CLUSTER_ADDR"
}
both_log() { grep -q "$1" fs/ganesha.log && grep -q "$1" fs_ng/ganesha.log; }
end_both() { # SIGNAL: writes their exit status to `ended`
	local name
	kill "-$1" "$(ganesha_pid fs)" "$(ganesha_pid fs_ng)"
	for name in fs fs_ng; do
		wait "$(ganesha_pid $name)"
		echo $?
	done >ended 2>/dev/null
}
ganesha_kill9 fs
ganesha_kill9 fs_ng
cluster_kill9 server
serve
end_both TERM
is "$(xargs <ended)" "0 0" "they wait for it, and can be stopped"
serve
end_both KILL
serve
lacks "they have answered nobody" "NFS SERVER INITIALIZED" cat fs/ganesha.log fs_ng/ganesha.log
cluster_restart
try "with the cluster, they serve" wait_for 60 both_log "NFS SERVER INITIALIZED" || exit
ask
is "$answer" "text text" "the client goes on under its locks"

cat >>fs/ganesha.conf <<EOF
EXPORT { Export_Id = 2; Path = /; Pseudo = /other; Protocols = 4; FSAL { Name = CLAUDEFS; Servers = "$CLUSTER_ADDR"; TLS_Dir = "$T_DIR/missing"; } }
EOF
kill -HUP "$(ganesha_pid fs)"
try "a reload reports an export that cannot connect" wait_for 30 grep -q "Could not create export" fs/ganesha.log
ask
is "$answer" True "the gateway keeps serving"
"$GANESHA" stop fs
ganesha_serve fs
try "a start with that export ends" wait_for 30 tap_gone "$(ganesha_pid fs)"
"$GANESHA" stop fs_ng
cluster_end
done_testing
