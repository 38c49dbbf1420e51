#!/bin/bash
# metadata.sh: operations on empty and small files. An operation's floor is its time on the null
# file system, plus that of the request which it needs.
. "$T_TOP/tools/bench/mount.d/lib.sh"

phases=mkdir,create,stat,statneg,open,readdir,readdirplus,chmod,rename,renamex,unlink,rmdir

measure() { # LABEL
	local options=(-t "$threads" -n $((FILES / threads > 100 ? FILES / threads : 100)))
	rates "$1" "$1/empty" $phases "${options[@]}" || return
	[ "$1" != null ] || return 0
	rates small "$1/small" mkdir,write,read,unlink,rmdir "${options[@]}" || return
	tail -n 1 small.write >>"$1.write"
	tail -n 1 small.read >>"$1.read"
}

floor_row() { # PHASE REQUEST-MICROSECONDS
	row "$1, time to its floor" $((1000000 / $(median "claudefs.$1"))) \
		$((1000000 / $(median "null.$1") + $2))
}

measure_floors
for threads in ${THREADS:?}; do
	take_turns measure claudefs ext4 null
	table "$threads thread(s), per second" claudefs ext4 null
	for phase in ${phases//,/ } write read; do table_row "$phase" "$phase"; done
	if [ "$threads" = 1 ]; then
		floor_row statneg "$round_trip_us"
		for phase in mkdir create chmod rename renamex unlink rmdir; do
			floor_row $phase "$durable_us"
		done
	fi
	for phase in ${phases//,/ } write read; do rm -f ./*."$phase"; done
done
rates setup claudefs/cold mkdir,create -n "$FILES" && remount claudefs || exit 1
rates claudefs claudefs/cold statcold -n "$FILES" || exit 1
table_row "stat on a new mount, 1 thread" statcold
finish
