#!/bin/bash
# A single server gains and replaces disks while it serves. Unsuitable disks are refused, and a
# command that is killed at any of its steps is completed by repeating it.
# lane: long
# timeout: 600
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
. "$T_TOP/selftests/lib/disks.sh"

SERVER_SIZE=512M CLUSTER_ADDR=$NODES_ADDR
servers_begin
server_make 1 "" "# a comment of the user"
chmod 640 1.conf
health_expect healthy 0 1
cluster_mount a
health_write_files 40
nodes_sums a >sums

truncate -s 256M foreign.img
echo precious | dd of=foreign.img conv=notrunc status=none
disk_refused "a disk with data" 'holds data' 1 add foreign.img
is "$(head -n 1 foreign.img)" precious "... and keeps it"
disk_refused "a disk of this server" 'in use as target 1$' 1 add --force 1.img
truncate -s 256M held.img
python3 -c 'import fcntl, time
f = open("held.img", "r+b"); fcntl.lockf(f, fcntl.LOCK_EX); open("held", "w"); time.sleep(60)' &
holder=$!
cleanup stop_pid $holder
wait_for 10 test -e held
disk_refused "a disk that another process holds" 'is in use' 1 add --force held.img
stop_pid $holder
disk_refused "a mistyped device" 'no such device' 1 add --size 1G /dev/claudefs-typo
disk_refused "a name with a line break" 'control characters' 1 add --size 256M $'a\n[server]'
disk_refused "an unknown ID" 'no target 9' 1 replace --size 256M 9 new.img
disk_refused "the only journal" 'only journal.*dd' 1 replace --size 256M 1 new.img
cp 1.conf copy.conf
disk_refused "a file that the server does not read" 'not started with' copy add --size 256M new.img
is "$(disks_where id True; ls new.img 2>/dev/null)" 1 "refusals leave nothing behind"

odd='new #1; "é".img'
like "$(disk 1 add --size 512M "$odd")" 'target 2 is in use$' "a disk with an odd name is added"
like "$(target ls)" "device.*/1.img.*/$odd" "target ls shows the devices"
try "data moves to it" wait_for 60 disk_filled 1 "$odd"
like "$(disk 1 add "$odd")" '^target 2 is in use$' "repeating the command changes nothing"
is "$(stat -c %a 1.conf; grep -c 'of the user' 1.conf)" $'640\n1' "the file keeps its mode and comments"

(while [ ! -e stop ]; do head -c 100K /dev/urandom | dd of=a/busy conv=fsync status=none || exit; done) &
writer=$!
cleanup stop_pid $writer
try "a live disk is replaced" disk 1 replace --size 512M 2 b.img
touch stop
wait $writer
is $? 0 "... under a writer"
is "$(disks_where id True) $(grep -c 'new #1' 1.conf)" "1 3 0" "the old target has left the map and the file"
try "the server has closed the old disk" "$T_BIN/claudefs" format --force "$odd"
try "repeating that succeeds too" disk 1 replace 2 b.img
is "$(disks_starts 1)" 1 "the server has not restarted"
nodes_verify "all files are intact"
cluster_umount a

killed_at() { # CALL COUNT ARGUMENT...: fails if the command ends before that system call
	strace -o /dev/null -e "inject=$1:signal=KILL:when=$2" "$T_BIN/claudefs" target --config 1.conf \
		${T_TLS:+--tls "$CLAUDEFS_TLS"} "${@:3}" >/dev/null 2>&1
	[ $? = 137 ]
}
old=3 n=0
if strace -o /dev/null true; then
	for step in pwritev2,pwritev,pwrite64:{1,3} fchmod:1 /^rename:1 fsync:3 connect:{8,9,10,11,12,13,14}; do
		new=$((++n)).new
		truncate -s 512M $new
		killed_at "${step%:*}" "${step#*:}" replace "$old" $new 2>/dev/null || diag "$step was not reached"
		if ((n % 2 == 0)); then
			servers_stop 1
			server_start 1
			try "the server starts after a kill at $step" wait_for 30 servers_led
		fi
		try "a repetition completes a replacement killed at $step" disk 1 replace "$old" $new
		old=$(disk_id $new)
		is "$(disks_where id True) $(grep -c '^path' 1.conf)" "1 $old 2" "... and leaves two targets"
	done
	truncate -s 256M c.img
	try "an addition is killed before its rename" killed_at /^rename 1 add c.img
	like "$(health 1)" 'warning.*is being added' "health mentions the reserved ID"
	try "... which can be removed" target remove "$(disks_where id "t['placement'] == 'reserved'")"
else
	skip "commands that are killed" "strace does not work here"
fi
try "the cluster settles" wait_for 60 nodes_settled
nodes_verify "all files are intact"

path=$(disks_where device "t['id'] == $old")
servers_stop 1
mv "$path" pulled.img
dd if=1.img of=journal.img conv=sparse bs=1M status=none
truncate -s 1G journal.img
sed -i 's,/1.img$,/journal.img,' 1.conf
server_start 1
try "the server starts from a copy of its journal disk" wait_for 30 disk_is "$old" up False
disk_refused "a dead disk with the only replicas" 'last replica.*--abandon' 1 replace --size 256M "$old" d.img
like "$(disk 1 replace --dry-run --abandon --size 256M "$old" d.img 2>&1)" \
	"nothing has changed.*warning: target $old .*last replica" "a dry run warns of that loss"
like "$(target remove --dry-run --force "$old")" "warning: target $old .*last replica" "also for a removal"
try "--abandon replaces it" disk 1 replace --abandon --size 256M "$old" d.img
health_expect data_lost 2 1
servers_stop 1
cluster_end
done_testing
