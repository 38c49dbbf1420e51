#!/bin/bash
# A replica that is full or at its quota keeps its last state, says why, and leaks no space.
# lane: long
# parallel: yes
# timeout: 900
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/mirror_faults.sh"

free_mib() { df -m --output=avail b | tail -n 1; }
objects() { site_in b claudefs status --json "$CLUSTER_ADDR" | json "j['targets'][0]['objects']"; }
has_objects() { [ "$(objects)" -eq "$1" ]; }

SITE_SIZE[b]=512M
mirror_begin
try "a mirror is added" mirror_pair v --interval 1d
make_tree a/v/tree
expect_sync a/v b/v "the first round"

claudefs quota set b/v --bytes 10M
random_file a/v/data 20
expect_failure a/v b/v "quota exceeded" "a quota stops the round"
claudefs quota set b/v --bytes none
expect_sync a/v b/v "until it is lifted"

describe b/v >before
count=$(objects)
random_file a/v/huge 600
expect_failure a/v b/v "No space left" "a full replica stops the round"
try "and shows its last state" diff before <(describe b/v)
rm a/v/huge
try "the round can be given up" claudefs mirror sync --restart a/v
try "all its objects are freed" wait_for 120 has_objects "$count"

random_file b/ballast $(($(free_mib) - 80))
random_file a/v/more 120
expect_failure a/v b/v "No space left" "other data fills the second site"
rm b/ballast
expect_recovery a/v b/v "the round completes once that is removed"
mirror_end
