#!/bin/bash
# While programs work on two mounts of three servers, one server after the other is killed, stops answering for a while, or is stopped and
# started: no program notices. Every result is compared with that of a plain directory, and everything happens once. With TLS, unless T_TLS is empty.
# lane: long
# timeout: 600
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/failures/load.sh"

# one at a time is away; the next when all are there again, or after a while also if they are not
fault() { # SERVER KIND
	local pid
	pid=$(cluster_pid "server$1")
	echo "$(date +%T.%N | cut -c1-12) server $1: $2" >>"$T_DIR/faults.log"
	case $2 in
	killed) cluster_kill9 "server$1" 137; nap 0 30; server_start "$1" ;;
	silent) suspend_pid "$pid"; nap 5 60; kill -CONT "$pid" ;;
	stopped) servers_stop "$1"; server_start "$1" ;;
	esac
	wait_for 30 servers_up || echo "... not all are back after 30 s" >>"$T_DIR/faults.log"
	echo "$(date +%T.%N | cut -c1-12) all are there" >>"$T_DIR/faults.log"
}
kinds=(killed silent stopped)
faults_until() { # PID...: as long as one of these is there
	local pid busy=yes
	while [ "$busy" ]; do
		fault $((1 + RANDOM % 3)) "${kinds[RANDOM % 3]}"
		nap 0 20
		busy=
		for pid; do tap_gone "$pid" || busy=yes; done
	done
}
beside() { # TITLE COMMAND...: succeeds while servers fail
	local title=$1 pid rc=0
	shift
	"$@" >"$T_DIR/beside.log" 2>&1 &
	pid=$!
	faults_until $pid
	wait $pid || rc=$?
	is "$rc" 0 "$title" || diag "$(tail -n 30 "$T_DIR/beside.log")"
}

T_TLS=${T_TLS-1}
servers_begin
servers_three
cluster_mount a
cluster_mount b

mkdir "$T_DIR/oracle" "$T_DIR/a/once"
for seed in ${T_SEEDS-$T_SEED}; do
	beside "random operations on two mounts give what a plain directory gives (seed $seed)" \
		"$T_PROGS/model" --seed "$seed" --ops "$(long 3000 20000)" --procs 4 --noise 1 --dirs "$T_DIR/a" "$T_DIR/b" --oracle "$T_DIR/oracle"
done
beside "each operation succeeds, once" "$T_PROGS/once" run --dir "$T_DIR/a/once" --procs 3 --ops "$(long 300 3000)"
: >"$T_DIR/a/log"
writers=()
for id in 0 1 2 3; do
	m=a
	[ $((id % 2)) = 0 ] || m=b
	"$T_PROGS/sharedfile" --log "$T_DIR/$m/log" --id "$id" --acked "$T_DIR/acked.$id" --seconds "$(long 15 60)" 2>"$T_DIR/log.$id" &
	writers+=($!)
done
faults_until "${writers[@]}"
for id in 0 1 2 3; do wait "${writers[$id]}" || not_ok "writer $id saw no error" "$(cat "$T_DIR/log.$id")"; done
for m in a b; do
	try "each line that was acknowledged is in the log, once, on $m" "$T_PROGS/sharedfile" --check-log "$T_DIR/$m/log" \
		"0:$T_DIR/acked.0" "1:$T_DIR/acked.1" "2:$T_DIR/acked.2" "3:$T_DIR/acked.3"
done
load_start 1 a b a b
faults_until
nap 50 60
faults_until
load_stop 1 0 0 0 0
load_check 1 b
diag "$(cat "$T_DIR/faults.log")"

cluster_umount a
cluster_umount b
servers_stop
for i in 1 2 3; do try "fsck finds nothing wrong with server $i" server_fsck "$i"; done
cluster_end
done_testing
