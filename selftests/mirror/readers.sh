#!/bin/bash
# Clients of a replica see only complete rounds, at once, and cannot write, whatever they cache.
# lane: long
# timeout: 900
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/mirror.sh"

mirror_begin --rtt 10 --rate 200
site_mount b cto cache=cto
site_mount b nowsync nowsync
site_mount b plain passthrough=off,uring=off
readers=(b cto nowsync plain)
try "a volume is mirrored" mirror_pair v --interval 1d

# Each state has its number in all files, and as the name of a directory.
write_state() {
	python3 - "$1" <<-'END'
		import os, sys
		state = int(sys.argv[1])
		os.chdir("a/v")
		os.rename(f"state{state - 1}", f"state{state}") if state else os.mkdir("state0")
		for i in range(200):
		    if state and i % 3 == 1:
		        os.unlink(f"file{i}")
		    with open(f"file{i}", "wb") as f:
		        f.write(bytes([state]) * (100 if (i + state) % 2 else 150000))
	END
}

# A reader that meets an older state after a newer one has seen a part of a round.
watch() {
	python3 - "$1/v" <<-'END'
		import errno, os, random, sys
		top, newest, states = sys.argv[1], 0, set()
		while not os.path.exists("stop"):
		    seen = [int(n[5:]) for n in os.listdir(top) if n.startswith("state")]
		    seen = seen if len(seen) == 1 else []  # a listing can span the switch
		    for i in random.sample(range(200), 20):
		        try:
		            with open(f"{top}/file{i}", "rb", buffering=0) as f:
		                seen.append(f.read(1)[0])
		        except OSError as error:
		            assert error.errno == errno.ESTALE and i % 3 == 1, error
		    assert [newest] + seen == sorted([newest] + seen), (newest, seen)
		    newest = seen[-1]
		    states.add(newest)
		assert len(states) > 1
	END
}

write_state 0
try "the first round" claudefs mirror sync a/v
CLUSTER_ADDR=$CLUSTER_ADDR:/v site_mount b part
watchers=()
for name in b nowsync; do
	watch $name >$name.watch 2>&1 &
	watchers+=($!)
done
for state in {1..6}; do
	write_state "$state"
	try "round $state" claudefs mirror sync a/v
	for name in "${readers[@]/%//v}" part; do mirror_same a/v "$name" "$name shows it"; done
done
touch stop
for pid in "${watchers[@]}"; do
	wait "$pid"
	is "$? $(cat ./*.watch)" "0 " "a reader has seen only complete rounds"
done

for name in "${readers[@]}"; do
	refused "Read-only" "$name: open for writing" sh -c ": <>$name/v/file0"
	refused "Read-only" "$name: append" sh -c "echo x >>$name/v/file1"
	refused "Read-only" "$name: mkdir" mkdir "$name/v/state6/new"
	refused "Read-only" "$name: chmod" chmod 600 "$name/v/file0"
	mirror_same a/v "$name/v" "$name: nothing has changed"
done
try "a replica can be cloned" claudefs clone b/v b/copy
mirror_same a/v b/copy "... to a writable copy"
try "it is promoted, and a later store to a mapping fails" python3 -c '
import mmap, os, subprocess
with open("a/v/file2", "r+b") as f, mmap.mmap(f.fileno(), 0) as mapping:
    mapping[0] = 100
    subprocess.run(["claudefs", "mirror", "promote", "b/v"], check=True)
    mapping[1] = 101
    try:
        mapping.flush()
    except OSError:
        os._exit(0)  # The close would report the loss again.
    raise SystemExit("it was stored")'
is "$(head -c 1 b/v/file2)" d "the earlier one has arrived"
try "the refused one does not stay in the page cache" wait_for 5 cmp {a,b}/v/file2
for name in "${readers[@]}"; do try "$name: it can be written at once" sh -c "echo x >>$name/v/file1"; done
refused "Read-only" "the former primary cannot" dd if=/dev/zero of=a/v/file0 count=1 conv=notrunc status=none
mirror_end
