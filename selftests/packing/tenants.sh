#!/bin/bash
# Two tenants' files share packs, replicated and erasure-coded. Each tenant reads its own files,
# also without two of six nodes, and no target gives it a byte of another file.
# lane: long
# parallel: yes
# timeout: 400
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/packing/lib.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/coded.sh"
cd "$T_DIR" || exit 1

FILE_BYTES=3000
NODES=(127.0.0.1:951{1..6})
issue() { claudefs cert issue "${@:2}" tls client "$1" "tls/$1"; } # NAME RESTRICTION...
mount_as() { CLUSTER_ADDR=$CLUSTER_ADDR:$2 cluster_mount "$1" "tls=$T_DIR/tls/$1"; } # NAME DIR
fill() { # DIR LETTER
	mkdir -p "$1"
	for i in 1 2 3 4; do head -c $FILE_BYTES /dev/zero | tr '\0' "$2" >"$1/$i"; done
}
# CERTIFICATE FILE MODE: what the targets give out of the file's pack
given() { "$T_PROGS/packread" "tls/$1" "$(stat -c %i "all/$2")" "$3" "${NODES[@]}"; }
count() { tr -cd "$1" | wc -c; } # CHARACTERS

T_TLS=1 SERVER_SIZE=512M
coded_begin '' "$PACK_SOON"
coded_grow 6
claudefs member copies 2 "$CLUSTER_ADDR"
claudefs cluster enable erasure "$CLUSTER_ADDR"
cluster_mount all
mkdir all/{plain,coded}
claudefs layout set all/coded 4+2
claudefs volume create all/own
for top in all/{plain,coded,own} model; do
	fill "$top"/red r
	fill "$top"/blue b
done
issue plain --confine /plain/red
issue coded --confine /coded/red
issue own --confine /own
issue squashed --root-squash
for top in plain coded own; do claudefs volume pack "all/$top" 2>/dev/null; done
cluster_umount all
try "the files are packed" wait_for 60 pack_reaches files 24
cluster_mount all

is "$(given client plain/red/1 masked | count b)" $((2 * 4 * FILE_BYTES)) "the tenants share a pack"
is "$(given plain plain/red/1 masked | tr -d '\0' | wc -c)" $((2 * FILE_BYTES)) "a tenant sees only one file in each replica"
is "$(given plain plain/red/1 unmasked | wc -c)" 0 "and is refused the whole pack"
is "$(given squashed plain/red/1 unmasked | wc -c)" 0 "as a client with root squash is"
is "$(given own own/red/1 unmasked | count b)" $((2 * 4 * FILE_BYTES)) "a client that has the whole volume gets it"
try "the fragments of a coded pack have other files" test "$(given client coded/red/1 masked | count b)" -ge $((4 * FILE_BYTES))
# Every node computes both parity fragments.
try "but for a tenant they and the parity have only its file" \
	test "$(given coded coded/red/1 masked | tr -d '\0' | wc -c)" -le $(((1 + 6 * 2) * FILE_BYTES))

mount_as plain /plain/red
try "a tenant reads its files" diff -r model/red plain
cluster_umount plain
mount_as own /own
try "so does the one with a volume" diff -r model own
is "$(pack_fetches own)" 1 "with one fetch"
cluster_umount own
for lost in "2 3" "4 5" "6 2"; do
	for node in $lost; do cluster_kill9 "server$node"; done
	wait_for 60 coded_up 4
	mount_as coded /coded/red
	try "without nodes $lost, a tenant reads coded files" diff -r model/red coded
	claudefs status --json coded | json_print s 's["data"]["reads_degraded"]' >>degraded
	cluster_umount coded
	for node in $lost; do server_start "$node"; done
	wait_for 120 coded_settled 6
done
try "some of which were rebuilt from masked parity" grep -qvx 0 degraded
cluster_umount all
servers_stop
cluster_end
done_testing
