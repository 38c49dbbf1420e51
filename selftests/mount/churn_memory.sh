#!/bin/bash
# Creating, writing and removing files leaves nothing behind in the client: a removed file is freed
# at once, and memory reaches a plateau. T_LONG=1 makes 1.3 million files.
# lane: ci,long
# timeout: 900
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
cluster_real || skip_all "this is about claudefs mount"

churn() { # FILES PROCESSES
	python3 - "$1" "$2" <<-'END'
		import os, sys
		files, processes = map(int, sys.argv[1:])
		for _ in range(processes):
		    if os.fork() == 0:
		        os.mkdir(f"a/{os.getpid()}")
		        os.chdir(f"a/{os.getpid()}")
		        for name in map(str, range(files // processes)):
		            with open(name, "w") as file:
		                file.write(name)
		            os.unlink(name)
		        os._exit(0)
		sys.exit(any([os.wait()[1] for _ in range(processes)]))
	END
}

cluster_start
cluster_mount a cache_entries=2000
try "1000 files come and go" churn 1000 1
inodes=$(claudefs status --json "$T_DIR/a" |
	python3 -c 'import json, sys; print(json.load(sys.stdin)["data"]["inodes"])')
try "removed files do not wait for write-back: $inodes are left" test "$inodes" -lt 200

if ! in_gate; then
	try "the caches fill up" churn 50000 4
	before=$(cluster_rss a) files=$(long 200000 1250000)
	try "$files more files come and go" churn "$files" 4
	after=$(cluster_rss a)
	try "memory stays within 4 MiB: $before KiB, then $after KiB" test $((after - before)) -lt 4096
fi
cluster_end
done_testing
