#!/bin/bash
# ktls_rekey.sh: runs in a guest whose kTLS cannot replace a key. Keys wear out all the time (see
# selftests/short_keys), which ends their connections. Applications must not notice.
. "$T_TOP/selftests/lib/vm_guest.sh"
guest_modules fuse tls && guest_scratch scratch /mnt && mkdir /mnt/t && cd /mnt/t || exit 1
export T_DIR=/mnt/t T_TLS=1 T_ISOLATED=net T_START_SECONDS=120
T_BIN=$T_BIN/../selftests/short_keys
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"

worn_out() { grep -q "cannot replace the $1 key" "${@:2}"; } # sending|receiving LOG...
verify() { # MOUNT [ARGUMENT of fio]
	fio --name=verify --directory="$1" --size=24m --rw=randwrite --bs=256k --direct=1 --end_fsync=1 \
		--verify=crc32c --verify_fatal=1 --verify_dump=0 "${@:2}"
}
# Each of these fails if it is carried out twice or not at all.
change_names() { # MOUNT
	python3 -c 'import os, sys
os.chdir(sys.argv[1])
for i in range(200):
    os.mkdir("old")
    os.rename("old", "new")
    os.rmdir("new")' "$1"
}
sessions_lost() { CLUSTER_ADDR=$T_DIR/$1 cluster_status 's["sessions_lost"]'; } # MOUNT

diag "Linux $(uname -r)"
SERVER_SIZE=1G
servers_begin
servers_three
cluster_mount a cache=none
cluster_mount b cache=none,noktls
exec {lock}>a/lock
flock "$lock"

try "fio writes and verifies with kTLS at both ends" verify a
try "names change" change_names a
try "... while the mount's keys wore out" worn_out sending client-a.log
try "... and the servers'" worn_out sending claudefsd?.log

try "a mount without kTLS reads the data" verify b --verify_only
try "... and writes it" verify b
try "... and changes names" change_names b
try "... while servers could not follow its key updates" worn_out receiving claudefsd?.log

flock -n -E 9 b/lock true {lock}>&-
is $? 9 "a lock has been held throughout"
exec {lock}>&-
is "$(sessions_lost a) $(sessions_lost b)" "0 0" "no session was lost"
try "all targets are up" wait_for 30 servers_up
diag "$(grep -c 'cannot replace' ./*.log)"
cluster_umount a
cluster_umount b
servers_stop
cluster_end
done_testing
