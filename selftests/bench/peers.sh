#!/bin/bash
# `make bench NAME=peers --quick` measures every installed system and reports failed jobs. It leaves
# nothing behind, also when interrupted; the runner checks for processes and mounts.
# lane: long
# timeout: 900
# net: host
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/fio_engine.sh"
. "$T_TOP/tools/bench/peers.d/packages.sh"

[[ $T_ISOLATED && -c /dev/fuse ]] || skip_all "needs namespaces and /dev/fuse"
PATH=$PATH:/usr/sbin:/sbin
mkdir state
peers=("$T_TOP/tools/bench/run.sh" peers --quick --dir state --raw raw.tsv)
results() { # SYSTEM REGEX: counts its values that match
	awk -F'\t' -v name="$1" -v value="$2" \
		'$2 == name && $4 ~ value {n++} END {print n + 0}' raw.tsv
}
leftovers() { ls -A state && { pgrep -l '^(claudefs|mfs|ceph|gluster|weed|wanlink|bindfs|databench)' || [ $? = 1 ]; }; }

try "a quick run succeeds" "${peers[@]}"
rows=$("${peers[@]}" --help | awk '$1 == "--rows" { print split($NF, names, ",") }')
for system in ext4 bindfs moosefs cephfs glusterfs seaweedfs claudefs; do
	absent=$(missing_packages $system)
	if [ "$absent" ]; then
		skip "not installed: $absent" "$system has all rows"
	else
		left_out=$([ $system = seaweedfs ] && echo 2 || echo 0)
		is "$(results $system '^[0-9]')" $((rows - left_out)) "$system has all rows"
	fi
done
is "$(results snapshot '^[0-9]')" 2 "a mount of a snapshot has both epochs"
is "$(leftovers)" "" "it leaves nothing behind"

try "a run over a link succeeds" "${peers[@]}" --rtt 50 --rows seek --systems claudefs:nolocal_reads
is "$(awk -F'\t' '$3 == "seek" { print $4 <= 20 }' raw.tsv)" 1 "and its reads cross that link"

if has_sympy; then
	try "a run of a job's start succeeds" "${peers[@]}" --job-start \
		--systems ext4,claudefs:nolocal_reads
	is "$(results claudefs:nolocal_reads '^[0-9]')" 2 "and has both rows"
else
	skip "not installed: python3-sympy" "a run of a job's start succeeds"
fi

"${peers[@]}" --rounds 2 --rows create --systems claudefs:ro,claudefs:bogus,claudefs >output 2>progress
is $? 1 "a failed job fails the run"
like "$(<output)" 'create/s, 1 thread +failed +[0-9,.]+' "it shows as failed, and the others go on"
like "$(<output)" "claudefs:bogus is left out: unknown option" "a rejected option is left out"
is "$(cut -f2 raw.tsv | grep ^claudefs | xargs)" "claudefs:ro claudefs claudefs claudefs:ro" \
	"the second round starts with the second system"

"${peers[@]}" --rounds 999 --systems claudefs >output 2>progress &
pid=$!
try "a long run starts" wait_for 120 grep -q 'round 1 of 999: large' progress
kill -TERM $pid
wait $pid
is "$? $(leftovers)" "130 " "an interrupted run leaves nothing behind"
like "$(results claudefs '^[0-9]')" '^[1-9]' "and keeps its raw results"

mount -t tmpfs -o size=1m tmpfs state
cleanup umount state
like "$("${peers[@]}" --systems ext4 2>&1)" 'has 1 MiB free, but the run needs [0-9]+ MiB' \
	"a lack of space is reported before the run"
done_testing
