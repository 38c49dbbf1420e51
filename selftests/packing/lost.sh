#!/bin/bash
# `meta lost` lists each file of a corrupt pack, and replacing those files ends the loss.
# lane: ci
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/packing/lib.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/recover.sh"

SERVER_SIZE=512M CLUSTER_ADDR=127.0.0.1:9511
lists() { [ "$(claudefs meta lost "$CLUSTER_ADDR" | grep ^lost: | sort)" = "$1" ]; } # LINES

cd "$T_DIR" || exit 1
servers_begin
server_make 1 "" "$PACK_SOON"
try "the server starts" wait_for 30 servers_led
cluster_mount a
mkdir a/tree model
damage_write model/{1,2,3}
truncate -s 4096 model/*
cp model/* a/tree
claudefs volume pack a/tree 2>/dev/null
cluster_umount a
try "the files are packed" wait_for 60 pack_reaches files 3
try "the pack is corrupted" damage_toggle 1.img
cluster_mount a
try "a read fails" unreadable a/tree/2
try "all its files are listed" wait_for 60 lists "$(printf 'lost: /tree/%s\n' 1 2 3)"
cp model/* a/tree
cluster_sync a
try "none is after they are replaced" wait_for 60 lists ""
try "and they are readable" diff -r model a/tree
cluster_umount a
servers_stop
cluster_end
done_testing
