#!/bin/bash
# The table of `make bench NAME=peers` shows medians, evaluates targets in the right direction, and never
# shows a number for a failed job. peers rejects bad options.
# lane: ci
# needs: nothing
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"

table() { python3 "$T_TOP/tools/bench/peers.d/table.py" raw.tsv >output 2>&1; }
add() { # ROW SYSTEM VALUE[:REMARK]...
	local value round=0
	for value in "${@:3}"; do
		[[ $value = *:* ]] || value+=:
		printf '%s\t%s\t%s\t%s\n' $((++round)) "$2" "$1" "${value/:/$'\t'}"
	done >>raw.tsv
}
shows() { # LINE WHAT: compares with runs of spaces collapsed
	if tr -s ' ' <output | grep -qxF "$1"; then ok "$2"; else not_ok "$2" "$(<output)"; fi
}

add create moosefs 1000 9000 2000
add create cephfs 5 5 5
add create claudefs 1600 1 1700
add create claudefs:nowsync 3900 3900 3900
add rmtree moosefs 1 1 1
add rmtree claudefs:nowsync 0.3 0.3 0.3
add epoch-cold moosefs 100 100 100
add epoch-cold cephfs 200:partial 200 200
add epoch-cold claudefs 300 300 300
add load moosefs 100 100 100
add load claudefs 300 300 300
echo '# a note' >>raw.tsv
table
is $? 0 "a missed target is not an error"
is "$(head -n 5 output)" "\
median of 3 rounds      MooseFS   CephFS   ClaudeFS   nowsync
create/s, 1 thread        2,000      5.0      1,600     3,900
rm -rf, s                 1.000        -          -     0.300
cold epoch, files/s         100      200*       300         -
checkpoint load, MiB/s      100        -        300         -" "medians are aligned"
shows 'create/s, 1 thread default >= 0.8 x MooseFS 0.80 met' "a rate at its bound meets the target"
shows 'create/s, 1 thread nowsync >= 2 x MooseFS 1.95 not met' "a lower rate does not"
shows 'rm -rf, s nowsync <= 0.4 x MooseFS 0.30 met' "a shorter time does"
shows 'cold epoch, files/s default >= 2 x CephFS 1.50 not met' "the faster peer is the reference"
shows 'checkpoint load, MiB/s default >= 2 x MooseFS 3.00 met (without CephFS)' \
	"an absent peer is named"
shows 'cold epoch, files/s cache=cto >= 2 x best peer - not measured' "an absent mount has no ratio"
shows 'a note' "notes are printed"

add write-cpu claudefs 1.1 1.1 1.1
table
shows 'CPU of a write, s/GiB default <= 1.05 1.10 not met' "a target without a reference is absolute"

add log claudefs:nolocal_reads 400 400 400
add followed-log claudefs:nolocal_reads 300 300 300
table
shows 'log under tail -f, lines/s TCP >= 0.8 x log 0.75 not met' "a reference can be another row"

add load cephfs 50 failed 50
table
is $? 1 "a failed job is an error"
shows 'checkpoint load, MiB/s 100 failed 300 - -' "one failed round hides the other rounds"
shows 'checkpoint load, MiB/s default >= 2 x best peer - failed' "and the target's ratio"

for value in 0 -1 nan inf fast ''; do
	rm raw.tsv
	add create ext4 "$value"
	table
	like "$? $(<output)" '^2 table.py: raw.tsv:1: ' "the value '$value' is rejected"
done

peers() { "$T_TOP/tools/bench/run.sh" peers "$@" 2>&1; }
like "$(peers --help)" '^usage: make bench NAME=peers' "peers --help"
for arguments in --fast --rounds '--rounds 0' --rows=creat '--systems nfs' '--rtt x' '--rtt 1 --systems drive' '--systems ext4,ext4'; do
	# shellcheck disable=SC2086 # several words
	output=$(peers $arguments)
	like "$? $output" '^2 bench-peers: .*; see --help$' "usage error: peers $arguments"
done
done_testing
