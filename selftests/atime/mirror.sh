#!/bin/bash
# Accesses add nothing to a mirror's rounds, so a promotion starts the replica's record again.
# lane: ci
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/mirror.sh"
. "$T_TOP/selftests/atime/lib.sh"

has_new_record() { [ "$(atime_state b since)" -gt "$since" ]; }

mirror_begin
mirror_pair v
make_old a/v/{primary,replica}
claudefs sync a
try "old files are mirrored" claudefs mirror sync a/v
try "both sites read one" cat a/v/primary b/v/replica
atime_report a
atime_report b
is "$(accessed a/v)" primary "the primary records its access"
echo new >a/v/written
try "another round follows" claudefs mirror sync a/v
is "$(accessed b/v)" written "the replica has neither access"
is "$(claudefs volume ls --json b/v | jq '.volumes[].atimes_since')" 0 "and claims no record"

since=$(number atime_state b since)
wait_for 30 atime_knows_time b $((since + 2))
try "the replica is promoted" claudefs mirror promote b/v
try "which starts its record again" wait_for 30 has_new_record
mirror_end
