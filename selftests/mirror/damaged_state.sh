#!/bin/bash
# A wrong bit in the state of the primary's server stops the round, and does not reach the replica.
# lane: ci
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/mirror_faults.sh"

spoil_name() {
	python3 -c 'import mmap, re, sys
with open(sys.argv[1], "r+b") as file, mmap.mmap(file.fileno(), 0) as state:
    places = [match.start() for match in re.finditer(b"sound-name", state)]
    for place in places:
        state[place] ^= 1
sys.exit(not places)' site-a/state/shard0/data.mdb
}
round_has_ended() { ! cluster_alive server-a || [ "$(ls b/v)" != older ]; }

SITE_SIZE=([a]=256M [b]=256M)
mirror_begin
mirror_pair v --interval 1h
echo older >a/v/older
expect_sync a/v b/v "a first round"
echo newer >a/v/sound-name
sync a/v/sound-name
try "a new name gets a wrong bit" wait_for 10 spoil_name
claudefs mirror sync a/v >sync.log 2>&1 &
syncing=$!
wait_for 60 round_has_ended
is "$(ls b/v)" older "the replica does not get it"
try "the server has found the damage" grep -q "the state in .* is damaged" server-a.log
cluster_reap server-a 1 # an only server ends then
site_server a
wait $syncing
try "a round ends after the state has been rebuilt" wait_for 60 claudefs mirror sync a/v
is "$(cat b/v/sound-name)" newer "the replica has the right name"
mirror_same a/v b/v "and nothing else differs"
mirror_end
