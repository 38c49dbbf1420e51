#!/bin/bash
# Lost data that only a mirror's snapshot keeps is not reported as a loss of the intact file that
# has its name now, and goes away with the next round.
# lane: long
# parallel: yes
# timeout: 300
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/mirror_faults.sh"

ask() { site_in a claudefs "$@" "$CLUSTER_ADDR" 2>&1; }
has_loss() { ask health | grep -q "lost: $1\$"; } # PATH

SITE_SIZE=([a]=256M [b]=256M)
mirror_begin
mirror_pair v --interval 1h
{ echo "the older version;" && head -c 100000 /dev/urandom; } | dd of=a/v/file conv=fsync status=none
claudefs mirror sync a/v
cluster_umount a
site_stop agent-a
site_stop server-a
cluster_flip site-a/store.img "the older version;"
rm -r cache-a
site_server a
site_mount a
fails "a read finds the damage" "Input/output" md5sum a/v/file
try "health names the file" wait_for 60 has_loss /v/file
is "$(ask meta lost || :)" "lost: /v/file" "and so does meta lost"
mv a/v/file a/v/file.damaged
try "health follows a rename" wait_for 60 has_loss /v/file.damaged
mv a/v/file.damaged a/v/file
try "and another one" wait_for 60 has_loss /v/file

head -c 100000 /dev/urandom | dd of=a/v/file conv=fsync status=none
older="lost: /v/file (in a mirror's snapshot)"
is "$(ask meta lost || :)" "$older" "after a rewrite, meta lost says who keeps the lost data"
try "and so does health" wait_for 60 has_loss "${older#lost: }"
site_agent a
claudefs mirror sync a/v
try "the next round ends the loss" wait_for 60 ask meta lost
mirror_stop
cluster_end
done_testing
