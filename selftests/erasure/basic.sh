#!/bin/bash
# Erasure-coded files on a cluster that grows from three nodes to eleven: 2+1, 4+2 and 8+3, healthy
# and with nodes lost, and the servers' repair, rebuild, drain, compaction and deletion of fragments.
# lane: long
# timeout: 900
# parallel: idle
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/coded.sh"

MIB=1048576
head -c $((48 * MIB)) /dev/urandom >random

# The directory `want` gets the same changes as the mount `a`.
put() { # FILE OFFSET LENGTH
	local root skip=$RANDOM
	for root in want "${MOUNT:-a}"; do
		dd if=random of="$root/$1" bs=1M skip="$skip" seek="$2" count="$3" conv=notrunc,fsync \
			iflag=skip_bytes,count_bytes oflag=seek_bytes status=none || return
	done
}
reads_back() { # PATH: through a new mount, which has nothing cached
	cluster_mount b
	try "$2" timeout "$(slow 60)" diff -r "want/$1" "b/$1"
	cluster_umount b
}
stored() { coded_sum 's["targets"][0]["live_bytes"]'; }
objects() { coded_sum 's["targets"][0]["objects"]'; }
objects_are() { [ "$(objects)" = "$1" ]; }
stored_below() { [ "$(stored)" -lt "$1" ]; }
stores() { # WHAT PERCENT FILE LENGTH: a new file takes so much of its size, or 3% more
	local before percent
	before=$(stored)
	put "$3" 0 "$4"
	percent=$((($(number stored) - before) * 100 / $4))
	try "$1 takes $2% of its size" test "$percent" -ge "$2" -a "$percent" -le $(($2 + 3))
}
refilled() { [ "$(coded_each 's["refilled_bytes"]' | sed -n "$1p")" -ge "$2" ]; } # NODE BYTES
running() { coded_each 1 | wc -l; }
lose() { # NODE...
	local i
	for i; do cluster_kill9 "server$i"; done
	try "the map has lost node $*" wait_for 60 coded_up "$(running)"
}
regain() { # NODE...
	local i
	for i; do server_start "$i"; done
	try "node $* is back" wait_for 120 coded_settled "${#SERVERS[@]}"
}
empty() {
	rm -rf a/* want/*
	try "deletion frees every fragment" wait_for 120 objects_are 0
}

change_files() { # DIR
	local size root
	for size in 1 262143 262144 262145 1000003 4194303 4194304 4194305 9437185; do
		put "$1/size$size" 0 "$size" || return
	done
	put "$1/overwritten" 0 $((9 * MIB)) && put "$1/overwritten" 1234567 3456789 &&
		put "$1/overwritten" 2000000 100 && put "$1/holes" 5000001 700001 &&
		put "$1/holes" $((20 * MIB)) 300000 && put "$1/cut" 0 $((5 * MIB)) || return
	for root in want a; do
		truncate -s 1500001 "$root/$1/cut" && truncate -s 3000000 "$root/$1/cut" &&
			fallocate -p -o 500000 -l 1000000 "$root/$1/overwritten" || return
		python3 - "$root/$1" <<-'END' || return
			import os, sys
			src = os.open(sys.argv[1] + "/size9437185", os.O_RDONLY)
			dst = os.open(sys.argv[1] + "/copied", os.O_WRONLY | os.O_CREAT, 0o644)
			done = 0
			while done < 6000000:
			    done += os.copy_file_range(src, dst, 6000000 - done, 77 + done, 4099 + done)
			os.fsync(dst)
		END
	done
}
run_fio() { # MOUNT DIR OPTION...
	fio --name=fio --directory="$1/$2" --size=24m --rw=randwrite --bsrange=4k-1m --fsync=8 \
		--verify=crc32c --verify_fatal=1 --verify_state_save=0 --randseed=7 "${@:3}"
}
exercise() { # DATA PARITY: makes the directory DATA+PARITY
	local dir=$1+$2 before
	mkdir {a,want}/"$dir"
	try "$dir is set" claudefs layout set "a/$dir" "$dir"
	mkdir {a,want}/"$dir/large"
	stores "$dir: a file" $((($1 + $2) * 100 / $1)) "$dir/large/file" $((40 * MIB))
	is "$(claudefs layout get "a/$dir/large/file")" "$dir" "$dir: it has inherited the layout"
	cluster_mount b
	before=$(coded_sum 's["objects"]["reads"]')
	dd if="b/$dir/large/file" of=/dev/null bs=4k skip=1500 count=1 iflag=direct status=none
	is $(($(coded_sum 's["objects"]["reads"]') - before)) 1 "$dir: a small read asks one node"
	try "$dir: odd sizes, overwrites, holes, truncation, copy_file_range" change_files "$dir"
	if command -v fio >/dev/null; then
		try "$dir: fio verifies what it wrote" run_fio a "$dir"
		try "$dir: also through another mount" run_fio b "$dir" --verify_only
		cp "a/$dir/fio.0.0" "want/$dir"
	else
		skip "no fio"
	fi
	cluster_umount b
	reads_back "$dir" "$dir: all of it reads back"
}
refusal() { claudefs layout set a "$1" 2>&1 && echo accepted; }

mkdir want
coded_begin "down_out_seconds = 0" "compact = off" # its objects would count as those of new files
coded_grow 3
try "three replicas" claudefs member copies 3 "$CLUSTER_ADDR"
cluster_mount a
like "$(refusal 2+1)" $'^[^\n]*no 2\\+1 pool: run claudefs cluster enable erasure[^\n]*$' "a layout is refused while erasure is off"
try "erasure is enabled" claudefs cluster enable erasure "$CLUSTER_ADDR"
like "$(refusal 4+2)" $'^[^\n]*4\\+2 needs 6 nodes$' "and while nodes are too few"

# ---- 2+1 ----
exercise 2 1
cluster_mount c
cluster_kill9 server3
try "a read goes on while the map still has a dead node up" diff -r want/2+1/large c/2+1/large
cluster_umount c
try "the map has lost node 3" wait_for 60 coded_up 2
reads_back 2+1 "2+1 without one node"
stores "with no writable group, a file is replicated and" 200 2+1/fallback $((8 * MIB))
regain 3

# ---- 4+2 ----
coded_grow 6
reads_back 2+1 "2+1 after its fragments have moved to new nodes"
empty
exercise 4 2
cluster_mount c cache=cto
MOUNT=c stores "a file of a cto mount" 150 4+2/cto $((8 * MIB))
cluster_umount c
lose 2
stores "a degraded write" 125 4+2/degraded $((16 * MIB))
lose 3
reads_back 4+2 "4+2 without two nodes"
regain 2 3
try "the node that missed the write catches up" wait_for 60 refilled 2 $((4 * MIB))
lose 4 5
reads_back 4+2 "4+2 without two others"
regain 4 5

# A mount that still takes two nodes to be down would store replicas.
cluster_umount a
cluster_mount a
# The text is in one data fragment, and the other bytes are random, so no parity repeats it.
{ echo "this is rotten"; head -c $((2 * MIB)) /dev/urandom; } >want/4+2/rotten
dd if=want/4+2/rotten of=a/4+2/rotten bs=4M conv=fsync status=none
cluster_umount a
servers_stop
for i in "${SERVERS[@]}"; do ! cluster_flip "$i.img" "this is rotten" 2>/dev/null || hit=$i; done
like "$(server_fsck "$hit" 2>&1; echo "exit $?")" ": [1-9][0-9]* errors.*exit 4$" "fsck finds a flipped bit in a fragment"
sed -i 's/^down_out_seconds.*/down_out_seconds = 10/' 1.conf
regain "${SERVERS[@]}"
reads_back 4+2/rotten "a corrupt fragment is not served"
mended() { [ "$(coded_sum 's["scrub"]["mended"]')" = 1 ]; }
try "and is repaired" wait_for 60 mended
cluster_mount a

coded_grow 8
lose 2 3
rebuilt() { # the empty 2+1 groups that have lost both nodes stay where they are
	[ "$(coded_nodes 'sum(x["placement"] == "out" for x in n)')" = 2 ] && coded_settled 6 &&
		[ "$(cluster_status 's["health"]["counting"], s["health"]["objects"]["degraded"]')" = "False 0" ]
}
try "their fragments are rebuilt on the other nodes" wait_for 180 rebuilt
lose 4 5
reads_back 4+2 "4+2 survives the loss of two more"
regain 2 3 4 5

try "a node is drained" claudefs node drain 6 "$CLUSTER_ADDR"
drained() { [ "$(coded_each 's["targets"][0]["objects"]' | sed -n 6p)" = 0 ] && coded_settled 8; }
try "it gives up all its fragments" wait_for 180 drained
lose 6 7 8
reads_back 4+2 "4+2 without it and two others"
regain 6 7 8
try "the drain ends" claudefs node add 6 "$CLUSTER_ADDR"
empty

# ---- 8+3 ----
coded_grow 11
exercise 8 3
lose 9 10
stores "a degraded write" 112 8+3/large/degraded $((16 * MIB))
regain 9 10
for i in 9 10; do try "node $i catches up" wait_for 60 refilled $i $((2 * MIB)); done
lose 3 4 11
reads_back 8+3/large "8+3 without three nodes" # small objects have only their three replicas
regain 3 4 11
empty

# ---- compaction ----
servers_stop 1
sed -i /^compact/d 1.conf
regain 1
mkdir {a,want}/4+2
claudefs layout set a/4+2 4+2
try "a file of 16 MiB is overwritten four times in pieces" "$T_PROGS/rewrite" a/4+2/f want/4+2/f 16 64 1
try "compaction leaves less than three replicas would take" wait_for 180 stored_below $((48 * MIB))
try "it has made objects" test "$(cluster_status 's["compact"]["objects"]')" -gt 0
lose 2 3
reads_back 4+2 "the compacted file without two nodes"
regain 2 3

cluster_umount a
servers_stop
for i in "${SERVERS[@]}"; do try "fsck finds nothing on node $i" server_fsck "$i"; done
cluster_end
done_testing
