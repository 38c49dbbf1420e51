#!/bin/bash
# changes.sh: a round with 100 changed files, among many and among few. rsync then updates the
# former replica once.
. "$T_TOP/tools/bench/mirror.d/lib.sh"

prepare() { # NAME FILES: NAME.chosen gets 100 paths, from up to 20 directories
	local dirs
	site_in a populate "$CLUSTER_ADDR" "$1" "$2" && claudefs volume create "a/$1" && first_copy "$1" || return
	mapfile -t dirs < <(shuf -n 20 -e "a/$1"/*)
	find "${dirs[@]}" -type f | shuf -n 100 >"$1.chosen"
}
change() { # NAME
	local path
	while read -r path; do head -c 8K /dev/urandom >>"$path" || return; done <"$1.chosen"
	claudefs sync a
}

sites_start 64
prepare few "$SMALL_FILES" && prepare many "$TREE_FILES" || exit 1
for ((round = 0; round < ROUNDS; round++)); do
	for tree in few many; do
		change $tree && elapsed_us claudefs mirror sync a/$tree >>$tree.us && same_totals {a,b}/$tree || exit 1
	done
done
few_us=$(median few.us) many_us=$(median many.us)
row "100 changes among $TREE_FILES files to $SMALL_FILES: $((many_us / 1000)) ms to $((few_us / 1000))" \
	"$many_us" "$few_us" '<=' 2

claudefs mirror remove a/many && claudefs mirror remove --force b/many && change many || exit 1
rsync_start
rsync_us=$(elapsed_us rsync_copy many many) && same_totals {a,b}/many || exit 1
row "rsync of those changes to a round: $((rsync_us / 1000)) ms to $((many_us / 1000))" \
	"$rsync_us" "$many_us" '>=' 50
sites_stop
