#!/bin/bash
# A mirror goes on around a file that the primary cannot read. The replica reports the file as
# damaged, keeps its older version in a snapshot, and gets the new one when it reads again.
# lane: ci
# parallel: yes
# timeout: 300
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/mirror_faults.sh"
. "$T_TOP/selftests/lib/recover.sh"

replica_has_lost() { [ "$(site_in b claudefs health --json "$CLUSTER_ADDR" | json 'j["damaged_files"]')" = "$1" ]; }

SITE_SIZE=([a]=256M [b]=256M)
mirror_begin --rtt 40
mirror_pair v --interval 1h
head -c 100000 /dev/urandom | tee a/v/marked a/v/mixed >older
claudefs mirror sync a/v
is "$(ls b/v/.snap)" "" "an intact round leaves no snapshot"
rm a/v/mixed
damage_write marked
head -c 300000 /dev/urandom >intact
cp intact a/v/before
cp marked a/v/marked
cp intact a/v/after
{ echo "bad for ever;" && cat intact; } | dd of=a/v/mixed conv=fsync status=none
dd if=marked of=a/v/mixed bs=8M seek=1 status=none
sync a/v/*
cluster_flip site-a/store.img "bad for ever;"
try "the primary misreads new data" damage_toggle site-a/store.img
like "$(claudefs mirror sync a/v 2>&1; echo "exit $?")" "/v/marked: it is damaged.*exit 0" \
	"the round ends, and the command names the file"
for name in before after; do try "the file $name it has arrived" cmp intact b/v/$name; done
fails "the replica invents no data" "Input/output" md5sum b/v/marked
kept=$(ls b/v/.snap)
like "$kept" '^before-damage-[0-9]+$' "it has kept its previous state"
try "with the file that was overwritten" cmp older "b/v/.snap/$kept/marked"
try "and the one that was replaced" cmp older "b/v/.snap/$kept/mixed"
try "its health counts the files" wait_for 60 replica_has_lost 2
echo more >a/v/later
try "the next round ends too" claudefs mirror sync a/v
is "$(cat b/v/later)" more "with its changes"

like "$(claudefs mirror promote b/v 2>&1)" "/v/marked: it is damaged" "a failover names the file"
try "the former primary reads correctly again" damage_toggle site-a/store.img
try "it takes over again" claudefs mirror promote a/v
try "a further round ends" claudefs mirror sync b/v
try "it has repaired the file" cmp marked b/v/marked
try "and the readable part of one with a bad block" cmp marked b/v/mixed 0 8M
fails "whose other part stays an error" "Input/output" head -c 1 b/v/mixed
rm a/v/mixed
claudefs mirror sync a/v
try "no damage is left" wait_for 60 replica_has_lost 0
is "$(ls b/v/.snap)" "$kept" "the later rounds have kept nothing more"
try "the older version has outlasted them" cmp older "b/v/.snap/$kept/mixed"
try "the snapshot can be deleted" rmdir "b/v/.snap/$kept"
mirror_stop
cluster_end
done_testing
