#!/bin/bash
# Planned promotions succeed while users create and remove jobs on two shards.
# lane: long
# parallel: yes
# timeout: 900
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/mirror/lib.sh"

run_jobs() { # DIR PREFIX: until the directory is read-only
	local i
	for ((i = 0; ; i++)); do
		mkdir "$1/$2-$i" && echo result >"$1/$2-$i/file" || return 0
		rm -rf "${1:?}/$2-$((i - 6))"
		[ ! -e stop ] || return 0
		sleep 0.1
	done
}

tree_begin
claudefs volume auto a/home --depth 2 2>/dev/null
mkdir a/home/{ann,bob,cid}
try "the tree is mirrored" mirror_pair home --interval 1s
from=a to=b
for ((round = 1; round <= 6; round++)); do
	users=()
	rm -f stop
	for user in ann bob cid; do
		run_jobs "$from/home/$user" "$round" 2>/dev/null &
		users+=($!)
	done
	sleep 3
	try "promotion $round" claudefs mirror promote "$to/home"
	touch stop
	wait "${users[@]}"
	expect_sync "$to/home" "$from/home" "leaves the sites equal"
	read -r from to <<<"$to $from"
done
mirror_end
