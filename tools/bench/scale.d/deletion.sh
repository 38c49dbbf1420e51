#!/bin/bash
# deletion.sh: the rate at which a backlog of dead objects is freed, and the p99 of another program's
# creates meanwhile, beside earlier programs. The rounds alternate, each on a new server.
. "$T_TOP/tools/bench/harness/part.sh"

GRACE_SECONDS=60 # for which the server keeps dead objects
WRITERS=16 CREATES=$((OBJECTS / 200 + 1))

counter() { claudefs status --json "$CLUSTER_ADDR" | grep -oP "\"$1\": *\K\d+" | sed -n 1p; }

all_are_dead() { [ "$(counter inodes)" = 1 ]; }

none_is_left() { [ "$(counter dead_objects)" = 0 ]; }

# The server is stopped for the grace period. Otherwise objects would become due only as fast as
# their files were removed.
make_backlog() { # sets backlog
	rm -rf store.img state
	cluster_start 16G
	cluster_mount bulk
	rates setup bulk/files mkdir,write -t $WRITERS -n $((OBJECTS / WRITERS)) -s 8192 &&
		claudefs sync bulk && claudefs rm -r bulk/files || return
	cluster_umount bulk
	wait_for 50 all_are_dead || return
	backlog=$(counter dead_objects)
	suspend_pid "$(cluster_pid server)" || return
	sleep $((GRACE_SECONDS + 1))
	kill -CONT "$(cluster_pid server)"
}

free_backlog() { # LABEL
	local start=${EPOCHREALTIME/./} T_POLL_SECONDS=0.1
	cluster_mount meta
	create_p99 $CREATES >>"$1.busy" || return
	! none_is_left || echo "$1: the backlog ended before the creates, so its results do not count" >&3
	wait_for 600 none_is_left || return
	echo $((backlog * 1000000 / (${EPOCHREALTIME/./} - start))) >>"$1.rate"
	create_p99 $CREATES >>"$1.idle" || return
	cluster_umount meta
	cluster_stop
}

measure() { # base|now
	local programs=$T_BIN
	[ "$1" = now ] || programs=$BASE_BIN
	T_BIN=$programs make_backlog && T_BIN=$programs free_backlog "$1"
}

p99_row() { # TEXT FILE BASELINE-FILE
	local p99 base
	p99=$(median "$2") && base=$(median "$3") || exit 1
	row "p99 of creates meanwhile, to $1: $p99 to $base us" "$p99" "$base" '<=' 2
}

take_turns measure base now
rate_row "dead objects freed" "per second" now.rate base.rate 5
p99_row "the earlier programs'" now.busy base.busy
p99_row "an idle server's" now.busy now.idle
finish
