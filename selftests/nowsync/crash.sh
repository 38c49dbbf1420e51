#!/bin/bash
# With -o nowsync, fsync, syncfs and unmount make operations durable, a client crash leaves a prefix
# of them, a server crash loses none, and an eviction is reported.
# lane: gate
# parallel: yes
# tiers: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/nowsync.sh"

LEASE_MS=3000 cluster_start
cluster_mount b

entries() { find "$1" -mindepth 1 | wc -l; }
cluster_mount a nowsync,syncfs=off
mkdir a/unmount a/unmount/{1..21}
cluster_umount a

# Two directories take turns, so the prefix must hold across directories.
cluster_mount a nowsync
mkdir a/prefix a/prefix/{0,1}
python3 -c '
import itertools, os
for i in itertools.count(): os.mkdir(f"a/prefix/{i % 2}/{i}")' 2>/dev/null &
writer=$!
under_way() { [ "$(nowsync_count a operations)" -gt 2000 ]; }
wait_for 60 under_way
cluster_kill9 a
wait $writer
is "$(entries b/unmount)" 21 "unmount: every operation survives the client"
found=$(find b/prefix -mindepth 2 -printf '%f\n' | sort -n)
is "$found" "$(seq 0 $(($(wc -l <<<"$found") - 1)))" "a crash leaves a prefix"

# Operations need a lease, which a stopped server does not renew: it must outlast them.
restart_with_lease() { # MILLISECONDS
	cluster_kill9 server
	sed -i "s/^lease_ms = .*/lease_ms = $1/" claudefsd.conf
	cluster_restart
}
has_long_lease() { claudefs status --json ./a | grep -Eq '"lease_left_ms": *[0-9]{6}'; }
long_lease_from_now() {
	restart_with_lease 300000
	try "the client adopts a restarted server's lease time" wait_for 60 has_long_lease
}

cluster_mount a nowsync
long_lease_from_now

# The client sends its operations at once, so only a stopped server shows that a call waits for them.
waits_for_server() { # NAME COMMAND...
	local waiter
	nowsync_prepare "a/$1"
	suspend_pid "$(cluster_pid server)"
	mkdir "a/$1/"{1..20}
	touch "a/$1/file"
	"${@:2}" &
	waiter=$!
	sleep 0.5 # a slow machine can only hide a fault
	fails "$1 waits for the server" "" tap_gone $waiter
	kill -CONT "$(cluster_pid server)"
	wait $waiter
	is "$? $(entries "b/$1")" "0 21" "$1 then succeeds, and every operation is stored"
}
waits_for_server fsync-directory sync a/fsync-directory
waits_for_server fsync-file sync a/fsync-file/file
waits_for_server syncfs claudefs sync a

nowsync_prepare a/restart
suspend_pid "$(cluster_pid server)"
mkdir a/restart/{1..300}
echo data >a/restart/300/file
seen=$(stat -c '%i %z' a/restart/{1,300})
restart_with_lease 300000
is "$(stat -c '%i %z' b/restart/{1,300})" "$seen" "pending operations survive a server crash"
is "$(entries b/restart) $(cat b/restart/300/file)" '301 data' "with the data of new files"
is "$(nowsync_count a lost)" 0 "none is counted as lost"

# The client stops with operations pending, misses the new server's grace period and is evicted.
evict() { # DIR
	suspend_pid "$(cluster_pid server)"
	mkdir "a/$1/lost"
	suspend_pid "$(cluster_pid a)"
	restart_with_lease 3000
	mkdir "b/$1/lost" "b/$1/lost/theirs"
	kill -CONT "$(cluster_pid a)"
}
nowsync_prepare a/evicted
evict evicted
like "$(sync a/evicted 2>&1)" 'Input/output error' "fsync reports lost operations"
try "once" sync a/evicted
like "$(claudefs sync a 2>&1)" 'Input/output error' "so does syncfs"
is "$(nowsync_count a lost) $(ls a/evicted/lost)" '1 theirs' "the client then shows the server's state"

long_lease_from_now
nowsync_prepare a/unreported
evict unreported
like "$(claudefs umount a 2>&1; echo "status $?")" '1 directory operations not stored.*status [1-9]' \
	"unmount reports a loss that no fsync has"
cluster_forget a
cluster_reap a 0
cluster_umount b
cluster_stop
try "fsck finds no fault" cluster_fsck
cluster_end
done_testing
