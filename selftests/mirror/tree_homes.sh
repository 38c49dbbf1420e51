#!/bin/bash
# With 500 homes, the agents of a tree have no more connections, sessions and threads than with 20,
# and idle homes cost neither rounds nor lag.
# lane: long
# parallel: yes
# timeout: 1800
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/mirror/lib.sh"

# With two shards: four lanes, each with a session and up to six pages in progress.
LINKS_MAX=5 THREADS_MAX=120

threads() { find "/proc/$(cluster_pid "agent-$1")/task" -mindepth 1 -maxdepth 1 2>/dev/null | wc -l; }
sockets() { find "/proc/$(cluster_pid "agent-$1")/fd" -lname 'socket:*' 2>/dev/null | wc -l; }
links() { site_in b ss -Htn state established "sport = 9530" | wc -l; }
usage() { echo "$(links) $(threads a) $(threads b) $(sockets a) $(sockets b)"; }
has_one_link() { [ "$(links)" = 1 ]; }
# A session opens a few of its connections only on demand.
uses_about() { paste <(usage | xargs -n 1) <(xargs -n 1 <<<"$1") | awk '$1 > $2 + 4 { exit 1 }'; }

add_homes() { # FIRST LAST
	local i
	for i in $(seq "$1" "$2"); do
		mkdir "a/home/u$i" && echo "$i" >"a/home/u$i/file" || return
	done
}

# COMMAND...: prints the most links, and threads of either agent, while it runs.
peak_during() {
	local pid
	"$@" >&2 &
	pid=$!
	while usage && kill -0 $pid 2>/dev/null; do sleep 0.2; done |
		awk '{ l = $1 > l ? $1 : l; t = $2 > t ? $2 : t; t = $3 > t ? $3 : t } END { print l, t }'
	wait $pid
}

expect_bounded() { # WHAT COMMAND...
	local peak
	peak=$(peak_during "${@:2}") || not_ok "$1"
	echo "# $1: at most ${peak% *} links and ${peak#* } threads"
	try "$1 stays within $LINKS_MAX links and $THREADS_MAX threads" \
		test "${peak% *}" -le $LINKS_MAX -a "${peak#* }" -le $THREADS_MAX
}

tree_begin
try "20 homes" add_homes 1 20
try "are mirrored" mirror_pair home --interval 1d
expect_sync a/home b/home "and arrive"
try "the lanes close" wait_for 30 has_one_link
few=$(usage)

try "480 more homes" add_homes 21 500
expect_bounded "their first copy" claudefs mirror sync a/home
mirror_same a/home b/home "all 500 have arrived"
for site in a b; do
	is "$(claudefs volume ls --json $site/home | json "sorted({v['shard'] for v in j['volumes']})")" \
		"[0, 1]" "site $site has them on both shards"
done
try "their lanes close" wait_for 30 has_one_link
try "at rest, links, threads and sockets are as few as with 20" wait_for 30 uses_about "$few"
echo "# links, threads and sockets with 20 homes: $few; with 500: $(usage)"

claudefs mirror sync a/home
before=$(rounds a/home) bytes=$(mirror_link_bytes)
try "five passes over idle homes" sh -c 'for i in 1 2 3 4 5; do claudefs mirror sync a/home || exit; done'
try "send less than 20 bytes a home each" test $(($(mirror_link_bytes) - bytes)) -lt $((5 * 500 * 20))
is "$(rounds a/home) $(rounds b/home)" "$before $before" "and take no round"
for i in 7 77 377; do echo more >>a/home/u$i/file; done
expect_sync a/home b/home "three homes change"
is "$(rounds a/home)" $((before + 3)) "and take three rounds"
for site in a b; do
	lag=$(members $site/home "max(e['lag_seconds'] for e in m)")
	try "at site $site, no home lags more than the last pass" test "$lag" -le "$(mirror_get $site/home lag_seconds)"
	is "$(site_in $site claudefs health --json "$CLUSTER_ADDR" |
		json "[j['mirrors'][k] for k in ('count', 'failing', 'lagging')]")" "[1, 0, 0]" "health counts one sound mirror"
done

expect_bounded "the promotion" claudefs mirror promote b/home
is "$(roles a/home) $(roles b/home) $(members b/home 'len(m)')" "replica primary 500" "swaps all roles"
echo back >>b/home/u500/file
expect_sync b/home a/home "and the mirror runs backwards"
mirror_end
