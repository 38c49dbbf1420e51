#!/bin/bash
# A volume is mirrored to a second cluster, and the two swap their roles.
# lane: gate
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/mirror.sh"

mirror_begin
claudefs volume create a/v
make_tree a/v
try "a mirror is added" mirror_pair v
try "the first round completes" claudefs mirror sync a/v
mirror_same a/v b/v "the replica is equal"
refused "Read-only" "and read-only" touch b/v/new
mv a/v/sub a/v/empty/moved
echo last >>a/v/small
try "the replica is promoted" claudefs mirror promote b/v
is "$(cat b/v/small)" $'small\nlast' "with the last write"
refused "Read-only" "the former primary is read-only" touch a/v/new
try "the new one is writable" rm b/v/empty/moved/big
try "a round runs in the other direction" claudefs mirror sync b/v
mirror_same b/v a/v "both are equal again"
{ claudefs mirror pause a/v && claudefs mirror resume a/v && claudefs mirror remove --force a/v; } >/dev/null
commands() { site_in "$1" claudefs events "$CLUSTER_ADDR" | grep -oP 'mirror \K[a-z]+(?= /v .*\(by)' | xargs; }
is "$(commands a), $(commands b)" "add pause resume remove, add promote" "each site's history has its commands"
mirror_end
