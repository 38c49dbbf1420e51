#!/bin/bash
# Each end of a mirror packs by itself, which sends nothing. A replica packs the files that arrive
# as objects too, and its lost pack is repaired however the primary stores the files.
# lane: long
# parallel: yes
# timeout: 600
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/mirror_faults.sh"
. "$T_TOP/selftests/lib/recover.sh"
. "$T_TOP/selftests/packing/lib.sh"

remount() { cluster_umount "$1" && rm -r "cache-$1" && site_mount "$1"; } # SITE
has_packed() { [ "$(site_in "$1" claudefs status --json "$CLUSTER_ADDR" | json 'j["pack"]["files"]')" -ge "$2" ]; }
has_lost() { [ "$(site_in b claudefs health --json "$CLUSTER_ADDR" | json 'j["damaged_files"]')" -ge "$1" ]; }

SITE_SIZE=([a]=512M [b]=512M) SITE_SERVER=([a]=$PACK_SOON [b]=$PACK_SOON)
mirror_begin
pack_populate model 3 60
for file in model/*/*; do # The mark of damage_toggle forms only where two files meet in a pack.
	{ printf 'here>' && head -c 3000 "$file" && printf '<damage '; } >marked && mv marked "$file"
done
mirror_pair v --interval 1h
claudefs mirror sync a/v
cp -r model/d0 a/v
claudefs volume pack a/v/d0 2>/dev/null
remount a
try "the primary packs one directory" wait_for 60 has_packed a 60
cp -r model/d1 model/d2 a/v
claudefs mirror sync a/v
claudefs volume pack a/v/d1 2>/dev/null
remount a
try "and another one after a round" wait_for 60 has_packed a 120
chmod -R go-r a/v
claudefs mirror sync a/v
is "$(mirror_get b/v round_bytes)" 0 "the next round sends no data"

claudefs volume pack b 2>/dev/null
remount b
try "the replica packs all three" wait_for 30 has_packed b 180
mirror_same a/v b/v "and has the same files"

try "the replica's packs are corrupted" damage_toggle site-b/store.img
remount b
fails "so it cannot read them" "Input/output" md5sum b/v/*/*
try "health counts their files" wait_for 60 has_lost 170
try "a round" wait_for 60 claudefs mirror sync a/v
remount b
is "$(pack_sums b/v)" "$(pack_sums model)" "repairs them"

try "the replica is promoted" claudefs mirror promote b/v
for top in model b/v; do
	for dir in "$top"/d?; do
		echo appended >>"$dir/f0"
		truncate -s 0 "$dir/f1" && truncate -s 2000 "$dir/f1"
		printf middle | dd of="$dir/f2" bs=1 seek=100 conv=notrunc status=none
	done
done
claudefs mirror sync b/v
is "$(pack_sums a/v)" "$(pack_sums model)" "its changes reach the packed files of the former primary"
mirror_end
