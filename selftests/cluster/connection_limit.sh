#!/bin/bash
# A server that runs short of connections reclaims idle ones, warns, and then refuses new mounts,
# while existing mounts, administrators and peers still get through.
# lane: gate
# parallel: idle
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
cluster_real || skip_all "this needs a real server"

WORKER=1 ADMIN=3 PEER=4
crowds=()
crowd() { # ROLE SESSION COUNT: sets $got
	rm -f crowd.out
	"$T_PROGS/crowd" "$CLUSTER_ADDR" "${cluster_uuid//-/}" "$@" >crowd.out &
	crowds+=($!)
	wait_for 60 test -s crowd.out
	got=$(<crowd.out)
}
at_most() { [ "$(ss -Htn state established "( sport = :${CLUSTER_ADDR#*:} )" | wc -l)" -le "$1" ]; }
disperse() {
	[ ${#crowds[@]} = 0 ] || { kill "${crowds[@]}" && wait "${crowds[@]}"; } 2>/dev/null
	crowds=()
}
health_says() { claudefs health "$CLUSTER_ADDR" | tr -s '\n ' ' ' | grep -qE "$1"; }
cleanup disperse

ulimit -n 512 # 256 connections: reclaim from 96, a warning from 129, no mounts from 192
cluster_start 1G
cluster_stop
sed -i '/^\[server\]/a transport = tcp' claudefsd.conf
cluster_restart
cluster_mount a
session=$(CLUSTER_ADDR=./a cluster_status 's["session"]')

crowd $WORKER "$session" 150
is "$got" "150 no error" "a client opens a connection for each thread"
try "the server reclaims idle ones" wait_for 30 at_most 96
try "the mount goes on" mkdir a/1
disperse
wait_for 30 at_most 4

crowd $WORKER 0 140
try "health warns before anybody is refused" \
	wait_for 30 health_says 'healthy.*will refuse mounts at 192'
crowd $WORKER 0 100
like "$got" '^[0-9]{2} EUSERS$' "clients without a session are refused"
crowd $ADMIN 0 10
is "$got" "10 no error" "administrators are not"
try "health says so" wait_for 30 health_says 'degraded.*refuses clients'
mkdir late
fails "a new mount is told why" 'too many connections' \
	claudefs mount -f -o "cachedir=$T_DIR/cache-late" "$CLUSTER_ADDR" "$T_DIR/late"
try "the existing mount opens another connection" \
	dd if=/dev/zero of=a/file bs=1M count=1 conv=fsync status=none
crowd $ADMIN 0 100
like "$got" '^[0-9]{2} EUSERS$' "administrators have a limit too"
crowd $PEER 0 8
is "$got" "8 no error" "which leaves room for peers"
disperse
wait_for 30 at_most 8
is "$(CLUSTER_ADDR=./a cluster_status 's["sessions_lost"]')" 0 "the mount has kept its session"
cluster_end
done_testing
