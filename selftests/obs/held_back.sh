#!/bin/bash
# top --cluster and the metrics name who is held back: a mount's user, on any shard, or a session.
# lane: ci
# parallel: yes
# timeout: 300
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

cluster_real || skip_all "another file system"

claudefs() { "$T_BIN/claudefs" "$@"; }
top() { claudefs top --cluster --once --interval 0.1 "$CLUSTER_ADDR"; }
metrics() { curl -fsS http://127.0.0.1:9520/metrics; }
configure() {
	cluster_stop
	sed -i "/^\[server\]/a $1" claudefsd.conf
	cluster_restart
}
# shellcheck disable=SC2016 # for the inner shell
burst() { # UID DIRECTORY: 32 processes create entries, each in its own directory
	(cd "$2" && setpriv --reuid "$1" --regid "$1" --clear-groups bash -c \
		'for _ in {1..32}; do (cd "$(mktemp -d -p .)" && mkfifo {1..20}) & done; wait')
}
# create_load names no user, as an earlier client does.
holds_back() { # DIRECTORY PATTERN
	"$T_BIN/create_load" "$CLUSTER_ADDR" "$(<"${1##*/}.inode")" 1 >/dev/null &
	burst 2001 "$1/mount"
	wait $! && top | grep -E "$2"
}

cluster_start 1G
configure "metrics_port = 9520"
try "a second shard" claudefs shard add "$CLUSTER_ADDR"
cluster_mount a
claudefs volume create a/second --shard 1
mkdir -m 777 a/{,second/}{load,mount}
stat -c %i a/load >a.inode
stat -c %i a/second/load >second.inode
fails "nobody is held back at first" "" grep -q 'HELD BACK' <(top)

try "a mount names its user" wait_for 120 holds_back a '^ +0 .* user 2001$'
try "a client without users is shown by its session" wait_for 120 holds_back a '^ +0 .* client [0-9]+'
page=$(metrics)
like "$page" 'claudefs_load_held_back_wait_seconds\{session="[0-9]+",client="",shard="0"\} [0-9]' \
	"the metrics have that session"
like "$page" 'claudefs_meta_request_waits_total\{reason="fair_share"\} [1-9]' "and the total"
is "$(grep -c 'uid=' <<<"$page")" 0 "they name no user by default"
try "an added shard is shown too" wait_for 120 holds_back a/second '^ +1 .* user 2001$'
cluster_umount a
cluster_end
done_testing
