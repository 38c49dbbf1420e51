#!/bin/bash
# Another mount reads and writes a file while two processes keep storing through a shared mapping.
# lane: ci
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

cluster_start
cluster_mount a
cluster_mount b
for pause in 0.005 0; do
	try "recalls end beside stores every $pause s, and lose none" timeout "$(slow 120)" python3 - $pause <<'END'
import itertools, mmap, os, sys, time
PAGE, PAGES, name = mmap.PAGESIZE, 64, sys.argv[1]
here = os.open(f"a/{name}", os.O_RDWR | os.O_CREAT)
os.ftruncate(here, (PAGES + 1) * PAGE)
words = memoryview(mmap.mmap(here, PAGES * PAGE)).cast("Q")
state = memoryview(mmap.mmap(-1, 24)).cast("Q")  # the stores of each process, and whether to stop
for process in 0, 1:
    if not os.fork():
        for n in itertools.takewhile(lambda _: not state[2], itertools.count()):
            words[n * 7 % PAGES * PAGE // 8 + process] += 1
            state[process] += 1
            time.sleep(float(name))
        words.obj.flush()
        os._exit(0)
there = os.open(f"b/{name}", os.O_RDWR)
for _ in range(5):
    goal = state[0] + 20
    while state[0] < goal:
        time.sleep(0.01)
    os.fsync(here)
    os.pwrite(there, b"x", PAGES * PAGE)
    os.pread(there, PAGE, 0)
state[2] = 1
assert not os.wait()[1] and not os.wait()[1]
assert sum(memoryview(os.pread(there, PAGES * PAGE, 0)).cast("Q")) == state[0] + state[1]
END
done
cluster_end
done_testing
