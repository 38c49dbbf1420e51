#!/bin/bash
# A mount that has found its credentials by itself keeps them when a service manager restarts its
# holder, also while no server answers.
# lane: ci
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
[ "$T_ISOLATED" = net ] || skip_all "no network namespace"
kernel_need fuse-resend
T_TLS=''
unset CLAUDEFS_TLS
servers_begin
mkdir upper a
mount -t tmpfs upper upper && mkdir upper/{files,work} || exit
mount -t overlay -o "lowerdir=/etc,upperdir=$T_DIR/upper/files,workdir=$T_DIR/upper/work" overlay /etc ||
	skip_all "no overlay file system"
rm -rf /etc/claudefs
is_ready() { [ "$(grep -c '^hears READY=1' manager.log)" = "$1" ]; } # TIMES

claudefs cluster init --listen 127.0.0.1:9511 --state-dir state1 --size 256M 1.img >init.log
cp /etc/claudefs/claudefsd.conf 1.conf && SERVERS+=(1) && server_start 1
try "a cluster with TLS runs" wait_for 30 claudefs health
# Only an answer shows that this name is of that cluster.
python3 "$T_TOP/selftests/persist/manager.py" "$T_DIR/notify" "$T_BIN/claudefs" mount -f \
	-o "persist,cachedir=$T_DIR/cache" localhost:9511 "$T_DIR/a" >manager.log 2>client.log &
manager=$!
cleanup stop_pid $manager 1
try "it is mounted without the option tls" wait_for 30 is_ready 1 || exit
echo before >a/file
servers_stop
kill -KILL "$(sed -n 's/^started //p' manager.log)"
try "the holder is replaced" wait_for 30 is_ready 2
server_start 1
try "the mount goes on" timeout -s KILL "$(slow 30)" sh -c 'echo after >>a/file && sync a/file' || exit
is "$(xargs <a/file)" "before after" "with its data"
umount a
try "the service ends" wait_for 30 tap_gone $manager
is "$(tail -n 1 manager.log)" "ended 0 keeping 0" "and leaves nothing with the manager"
servers_stop
done_testing
