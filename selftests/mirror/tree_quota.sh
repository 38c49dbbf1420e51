#!/bin/bash
# The rounds of a spread tree keep to a quota that spans the replica's shards, and need no more of it
# than they add.
# lane: long
# parallel: yes
# timeout: 900
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/mirror/lib.sh"

tree_begin
claudefs volume auto a/home --depth 2 2>/dev/null
add_home ann 0
for job in {1..6}; do add_home "ann/job$job" 0; done
try "one token mirrors the tree" mirror_pair home --interval 1d
expect_sync a/home b/home "the jobs arrive"
is "$(claudefs volume ls --json b/home/ann | json 'len({e["shard"] for e in j["volumes"]})')" 2 \
	"on both shards"

claudefs quota set b/home --bytes 20M
for job in {1..6}; do random_file "a/home/ann/job$job/data" 6; done
refused "quota" "rounds that do not fit together fail" claudefs mirror sync a/home
used=$(claudefs quota get --json b/home | json 'j["quotas"][0]["bytes"]')
try "they leave $used bytes, which is within the limit" test "$used" -le $((20 << 20))

claudefs quota set b/home --bytes 37M
expect_sync a/home b/home "all fit into a higher limit"
echo more >a/home/ann/more
expect_sync a/home b/home "a user's round needs no quota for the jobs that share the primary's shard"
mirror_end
