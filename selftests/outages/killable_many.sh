#!/bin/bash
# While the server is silent many processes are killed, at any moment: just as their requests begin, or long after. All of them die, also when there
# are far more than the client has threads; and what it can answer without a server it still answers.
# lane: long
# timeout: 300
# tiers: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
cluster_real || skip_all "there is no server to stop"
silent() { suspend_pid "$(cluster_pid server)"; }
speaks() { kill -CONT "$(cluster_pid server)"; }

cluster_start
cluster_stop
sed -i '/^\[server\]/a lease_ms = 60000' "$T_DIR/claudefsd.conf" # what is known stays so for as long as the server is silent
cluster_restart
cluster_mount a
cluster_mount b
cluster_mount few workers_max=8

# ---- at any moment ---------------------------------------------------------------------------------------
mkdir a/many
cat >many.py <<'END'
import fcntl, os, random, signal, sys, time
seed, server, n, limit = map(int, sys.argv[2:])
os.chdir(sys.argv[1])
random.seed(seed)
def fsync(fd, i): os.fsync(fd)
def cut(fd, i): os.ftruncate(fd, 5)
def reserve(fd, i): os.posix_fallocate(fd, 0, 100000)
def lock(fd, i): fcntl.flock(fd, fcntl.LOCK_EX)
def create(fd, i): os.open(f"many/{i}/new", os.O_CREAT | os.O_WRONLY)
def remove(fd, i): os.unlink(f"many/{i}/file")
def look(fd, i): os.stat(f"many/{i}/absent")
def empty(fd, i): os.open(f"many/{i}/file", os.O_WRONLY | os.O_TRUNC)
ops = [fsync, fsync, fsync, cut, cut, reserve, lock, create, remove, look, empty]
for i in range(n): os.mkdir(f"many/{i}") # who changes names in one directory waits for the one before
fds = [os.open(f"many/{i}/file", os.O_RDWR | os.O_CREAT) for i in range(n)]
for fd in fds: os.write(fd, b"written " * 10); os.fsync(fd); os.write(fd, b"and more")
os.kill(server, signal.SIGSTOP)
left = {}
go = os.pipe()
for i, fd in enumerate(fds): # half of them all at once, later
    op, later = random.choice(ops), i % 2
    pid = os.fork()
    if not pid:
        if later: os.read(go[0], 1)
        try: op(fd, i)
        except OSError: pass
        os._exit(0)
    left[pid] = f"{op.__name__} {i}"
    if later: continue
    time.sleep(random.choice([0, 0, 0.0002, 0.0005, 0.001, 0.01]))
    os.kill(pid, signal.SIGKILL)
os.write(go[1], b"x" * n)
pids = list(left)
random.shuffle(pids)
for pid in pids:
    os.kill(pid, signal.SIGKILL) # those that were killed are not waited for yet
    time.sleep(random.choice([0, 0, 0, 0.0001, 0.0005]))
end = time.monotonic() + limit
while left and time.monotonic() < end:
    for pid in list(left):
        if os.waitpid(pid, os.WNOHANG)[0]: del left[pid]
    time.sleep(0.1)
os.kill(server, signal.SIGCONT)
if left: sys.exit("still there: " + ", ".join(left.values()))
END
for seed in $(seeds 1 2 3 994721459); do
	at=$([ $((seed % 3)) = 0 ] && echo few || echo a)
	try "200 processes are killed at any moment, and die ($at, seed $seed)" python3 many.py "$at" "$seed" "$(cluster_pid server)" 200 "$(slow 40)"
	speaks
	try "... and the mount goes on" timeout "$(slow 60)" rm -r a/many
	mkdir a/many
done

# ---- others --------------------------------------------------------------------------------------------------
cat >others.py <<'END'
import os, signal, sys, time
server, n = map(int, sys.argv[1:])
fds = [os.open(f"few/many/{i}", os.O_RDWR | os.O_CREAT) for i in range(n)]
other = os.open("few/other", os.O_RDWR | os.O_CREAT)
for fd in fds + [other]: os.write(fd, b"one ")
os.kill(server, signal.SIGSTOP)
pids = []
for fd in fds:
    pids.append(os.fork())
    if not pids[-1]: os.fsync(fd); os._exit(0)
time.sleep(1)
for pid in pids: os.kill(pid, signal.SIGKILL)
for pid in pids: os.waitpid(pid, 0)
os.write(other, b"two ")
print("written", file=sys.stderr)
os.kill(server, signal.SIGCONT)
END
try "more fsyncs than the client has threads are killed, and what needs no server is answered" \
	timeout "$(slow 60)" python3 others.py "$(cluster_pid server)" 24
speaks
try "... and nothing is lost" timeout "$(slow 60)" sync few/other few/many/*
is "$(cat b/many/* | xargs -n 1 | sort | uniq -c | xargs) $(xargs <b/other)" "24 one one two" "... so that others see it"

# ---- a file that is losing its last name ------------------------------------------------------------------------
cat >open.py <<'END'
import os, sys
held = os.open("a/gone", os.O_PATH)
open("ready", "w")
sys.stdin.readline()
try: os.open(f"/proc/self/fd/{held}", os.O_RDONLY)
except OSError as e: print(e, file=sys.stderr)
END
echo gone >a/gone
mkfifo go
python3 open.py <go &
pid=$!
exec {go}>go
wait_for 20 test -e ready
exec {fd}<a/gone
rm b/gone
stat -L "/proc/$$/fd/$fd" >/dev/null
silent
exec {fd}<&- # the last close: the server is told, and does not answer
sleep 1
echo >&"$go"
sleep 1
! tap_gone "$pid" || not_ok "who opens it waits"
kill -KILL "$pid"
try "who opens it can be killed" wait_for 20 tap_gone "$pid"
speaks
cluster_end
done_testing
