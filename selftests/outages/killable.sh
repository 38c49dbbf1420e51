#!/bin/bash
# While the server is silent (SIGSTOP) every process can be killed, as mount.claudefs(8) promises: also those that wait for no answer of their
# own, but for room for what they write, or for somebody else's request. What they were at goes on without them.
# lane: long
# timeout: 300
# tiers: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
cluster_real || skip_all "there is no server to stop"

pids=() names=()
start() { # NAME FILE COMMAND...: its output is the file, opened before; its input, too
	names+=("$1")
	"${@:3}" <&"${fd[$2]}" >&"${fd[$2]}" 2>/dev/null &
	pids+=($!)
	cleanup stop_pid $! 1
}

cluster_start
cluster_mount a dirtysize=8M
cluster_mount b
head -c 100000 /dev/urandom >b/read
sync b/read
head -c 100000 /dev/urandom >a/cut
sync a/cut
# everything is open: who has yet to look a name up waits for an answer of his own
declare -A fd
for f in cut written.{1,2,3} synced.{1,2,3,4,5,6}; do exec {n}<>"a/$f"; fd[$f]=$n; done
for n in 1 2 3 4 5 6; do echo dirty >&"${fd[synced.$n]}"; done

suspend_pid "$(cluster_pid server)"
start truncation cut perl -e 'truncate(STDOUT, 10)'
for n in 1 2 3 4 5 6; do start "fsync $n" "synced.$n" dd if=/dev/null conv=fsync,notrunc; done
start "fsync 6, too" synced.6 dd if=/dev/null conv=fsync,notrunc
for n in 1 2 3; do start "writer $n" "written.$n" dd if=/dev/zero bs=1M count=32 conv=notrunc; done
sleep 5
for i in "${!pids[@]}"; do ! tap_gone "${pids[i]}" || not_ok "${names[i]} waits"; done
# the writers first, whom nothing else may set free
for i in {8..10} {0..7}; do
	kill -KILL "${pids[i]}"
	# fsync(2) of one file by two processes: the second waits for a lock in the kernel
	[ "$i" != 6 ] || kill -KILL "${pids[7]}"
	try "${names[i]} is gone soon after it was killed" wait_for 20 tap_gone "${pids[i]}"
done
kill -CONT "$(cluster_pid server)"
try "the mount goes on" timeout "$(slow 60)" cmp a/read b/read
echo new >&"${fd[synced.1]}"
try "... and writes what comes after what was left" timeout "$(slow 60)" sync a/synced.1
is "$(xargs <b/synced.1)" "dirty new" "... so that others see it"
diag "after a truncation that was under way: $(stat -c %s a/cut b/cut | xargs) bytes"
try "... and all see the same of a file that was being truncated" cmp a/cut b/cut

head -c 64M /dev/zero >b/large
sync b/large
mkfifo reading
python3 - <<'END' &
import mmap, os
fd, page = os.open("a/large", os.O_RDONLY | os.O_DIRECT), mmap.mmap(-1, 4096)
os.preadv(fd, [page], 1 << 20)
open("reading").read()
os.preadv(fd, [page], 50 << 20)
END
reader=$!
suspend_pid "$(cluster_pid server)" 3>reading
sleep 1
kill -KILL $reader
try "a killed reader does not wait for its target's timeout" wait_for 8 tap_gone $reader
kill -CONT "$(cluster_pid server)"
try "... and the file can be read" cmp a/large b/large
for n in "${fd[@]}"; do exec {n}>&-; done
cluster_end
done_testing
