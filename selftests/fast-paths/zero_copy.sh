#!/bin/bash
# Large writes leave the cache file without a copy. The content is right at any size and offset, also
# when it is overwritten while it is being sent.
# lane: long
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/uring.sh"
cluster_real || skip_all "this reads the counters of claudefs mount"

pick() { python3 -c "import json, sys; print(json.load(sys.stdin)[sys.argv[1]][sys.argv[2]])" "$@"; }
sent() { "$T_BIN/claudefs" status --json "$T_DIR/$1" | pick data written_zero_copy_bytes; }

# Random writes through one descriptor for each mount, while a thread syncs the first.
scribble() { # NAME MOUNT...
	python3 - "$T_DIR" "$@" <<-'END'
		import os, random, sys, threading
		top, name, *mounts = sys.argv[1:]
		random.seed(int(os.environ.get("T_SEED", 1)))
		reference, *fds = [os.open(f"{top}/{d}/{name}", os.O_WRONLY | os.O_CREAT) for d in [".", *mounts]]
		pool, done = random.randbytes(4 << 20), threading.Event()
		def sync():
		    while not done.is_set():
		        os.fsync(fds[0])
		syncer = threading.Thread(target=sync)
		syncer.start()
		for _ in range(200):
		    size = random.choice([1, 4096, 70000, 131072, 1 << 20, random.randrange(1, 3 << 20)])
		    data, off = pool[random.randrange(1 << 20):][:size], random.randrange(6 << 20)
		    for fd in reference, random.choice(fds):
		        assert os.pwrite(fd, data, off) == size
		done.set()
		syncer.join()
	END
}

check_writes() { # MOUNT
	local flag before
	for flag in noatime direct; do
		before=$(sent "$1")
		dd if="$T_DIR/source" of="$T_DIR/$1/$1-$flag" bs=1M status=none conv=fsync oflag=$flag
		is $(($(sent "$1") - before)) $((32 << 20)) "$1, $flag: 32 MiB are sent without a copy"
		try "and arrive" cmp "$T_DIR/source" "$T_DIR/reader/$1-$flag"
	done
	try "$1: overwrites race with write-back" scribble "$1-race" "$1"
	try "and the last one wins" cmp "$T_DIR/$1-race" "$T_DIR/reader/$1-race"
	try "$1: two mounts write one file" scribble "$1-shared" "$1" reader
	try "and the last one wins" cmp "$T_DIR/$1-shared" "$T_DIR/reader/$1-shared"
	is "$(grep -c 'cannot be written' "$T_DIR/client-$1.log")" 0 "no target is blamed"
}

head -c 32M /dev/urandom >"$T_DIR/source"
cluster_start
cluster_mount reader uring=off,passthrough=off
cluster_mount plain uring=off,passthrough=off
check_writes plain

if [ -w $URING_PARAM ]; then
	uring_with Y cluster_mount rings uring=on,passthrough=off
	check_writes rings
else
	skip "needs FUSE over io_uring" "writes through the rings"
fi
cluster_end
done_testing
