#!/bin/bash
# A large stream changes nothing for later descriptors. O_DIRECT overwrites of one file run in
# parallel, and no direct write leaves a stale page.
# lane: gate
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
cluster_real || skip_all "this needs a store"

cluster_start 1G
cluster_mount a passthrough=off
head -c 3000000 /dev/urandom >source

direct_opens() {
	"$T_BIN/claudefs" status --json "$T_DIR/a" |
		python3 -Sc 'import json, sys; print(json.load(sys.stdin)["opens"]["direct"])'
}
copy() { dd if=source of="$1" bs=700001 status=none "${@:2}"; }

copy a/small
dd if=/dev/zero of=a/unread bs=1M count=64 status=none
copy a/direct
is "$(direct_opens)" 0 "new files use the page cache, also after a stream that nobody has read"
copy a/small conv=notrunc
copy a/synchronous oflag=dsync
: <>a/readable
is "$(direct_opens)" 0 "so do overwrites, synchronous files and readable descriptors"
copy a/appended oflag=append conv=notrunc
is "$(direct_opens)" 1 "an append bypasses it"
try "and reads back" cmp source a/appended

try "a write replaces the page that a reader fetches meanwhile" python3 - <<-'END'
	import os, threading
	writer = os.open("a/small", os.O_WRONLY | os.O_DIRECT)
	reader = os.open("a/small", os.O_RDONLY)
	os.posix_fadvise(reader, 0, 0, os.POSIX_FADV_RANDOM)
	size, done = (1 << 20) + 8192, threading.Event()

	def read_on():
	    while not done.wait(0.0001):
	        os.pread(reader, 1, size - 1)

	thread = threading.Thread(target=read_on, daemon=True)
	thread.start()
	for turn in range(40):
	    os.pwrite(writer, bytes([turn]) * size, 0)
	    assert os.pread(reader, 1, size - 1)[0] == turn, turn
	done.set()
	thread.join()
END

overwrite_while_stopped() {
	python3 - "$(cluster_pid a)" <<-'END'
		import os, pathlib, signal, sys, threading, time
		client, fd = int(sys.argv[1]), os.open("a/direct", os.O_WRONLY | os.O_DIRECT)
		device = os.fstat(fd).st_dev
		waiting = pathlib.Path(f"control/{os.major(device) << 20 | os.minor(device)}/waiting")
		done = threading.Event()

		def write_on(off):
		    while not done.is_set():
		        os.pwrite(fd, bytes(4096), off)

		os.kill(client, signal.SIGSTOP)
		try:
		    for number in range(8):
		        threading.Thread(target=write_on, args=(number * 4096,)).start()
		    deadline = time.monotonic() + 60
		    while int(waiting.read_text()) < 8:
		        assert time.monotonic() < deadline
		        time.sleep(0.01)
		finally:
		    done.set()
		    os.kill(client, signal.SIGCONT)
	END
}
mkdir control
if printf '6.2\n%s\n' "$(uname -r)" | sort -CV && mount -t fusectl none control; then
	try "the kernel sends eight overwrites of one file at once" overwrite_while_stopped
	umount control
else
	skip "they need Linux 6.2 and fusectl" "parallel writes"
fi
cluster_end
done_testing
