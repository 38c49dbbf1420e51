#!/bin/bash
# tree.sh: snapshot, du and rm -r of a large tree, beside a small one. The times of the two commands
# include starting them. The large tree is removed only once.
. "$T_TOP/tools/bench/volumes.d/lib.sh"

snapshot_us() { # DIR
	python3 -c 'import os, sys, time
os.stat(sys.argv[1] + "/.snap")
start = time.monotonic()
os.mkdir(sys.argv[1] + "/.snap/timed")
print(round((time.monotonic() - start) * 1e6))
os.rmdir(sys.argv[1] + "/.snap/timed")' "$1"
}
time_row() { # TEXT NAME
	local large small
	large=$(median "large.$2") small=$(median "small.$2")
	row "$1, $TREE_FILES files to $SMALL_FILES: $large us to $small" "$large" "$small" '<=' 2
}

cluster_start 16G
populate "$CLUSTER_ADDR" large "$TREE_FILES" && populate "$CLUSTER_ADDR" small "$SMALL_FILES" || exit 1
for ((round = 0; round < ROUNDS; round++)); do populate "$CLUSTER_ADDR" small$round "$SMALL_FILES" || exit 1; done
cluster_mount a
stall_start
for ((round = 0; round < 5 * ROUNDS; round++)); do
	for tree in small large; do
		snapshot_us a/$tree >>$tree.snapshot && elapsed_us claudefs du a/$tree >>$tree.du || exit 1
	done
done
all_freed && stall_stop || exit 1
time_row snapshot snapshot
time_row du du
stall_row "snapshots and du"

stall_start
for ((round = 0; round < ROUNDS; round++)); do
	elapsed_us claudefs rm -r a/small$round >>small.rm && all_freed || exit 1
done
elapsed_us claudefs rm -r a/large >large.rm && freed_us=$(elapsed_us all_freed) && stall_stop || exit 1
time_row "rm -r" rm
stall_row "the $((freed_us / 1000000)) s of freeing"
finish
