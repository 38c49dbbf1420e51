# deaths.sh: a part of ../knfsd.sh. The gateway's ClaudeFS client is killed with uncommitted writes.
# shellcheck shell=bash

status_of() { claudefs status --json "$1" | grep -oE "\"$2\": ?[0-9]+" | head -n 1 | grep -oE '[0-9]+$'; }
has_dirty_data() { [ "$(status_of "$1" dirty_bytes)" -ge $((2 << 20)) ]; }
# Leaves $writer in fsync, its data in the gateway alone, and the server stopped.
write_uncommitted() { # GATEWAY FILE
	rm -f ready go
	python3 -c "import fcntl, os, time
data = open('payload', 'rb').read()
fd = os.open('$2', os.O_WRONLY | os.O_CREAT)
fcntl.lockf(fd, fcntl.LOCK_EX)
os.write(fd, b'x')
os.fsync(fd)
open('ready', 'w')
while not os.path.exists('go'):
    time.sleep(0.05)
os.pwrite(fd, data, 0)
os.fsync(fd)" 2>writer.log &
	writer=$!
	wait_for 60 test -e ready
	writes=$(knfsd_count "${2%%/*}" WRITE)
	suspend_pid "$(cluster_pid server)"
	touch go
	try "$1 has acknowledged writes that the cluster lacks" wait_for 2 has_dirty_data "$1"
}

head -c 2M /dev/urandom >payload
write_uncommitted gp p/resent
fails "COMMIT waits for the cluster" "" tap_gone $writer
kill -KILL "$(status_of gp pid)"
kill -CONT "$(cluster_pid server)"
wait $writer
is "$? $(cat writer.log)" "0 " "a persistent mount's client is killed: fsync succeeds, with the lock held"
try "the NFS client has sent its two writes again" test $(($(knfsd_count p WRITE) - writes)) -ge 4
try "the native mount reads the data" cmp payload a/resent

dd if=payload of=n/committed bs=1M conv=fsync status=none
nfs_mount gn root
write_uncommitted gn n/unsent
cluster_kill9 gn
kill -CONT "$(cluster_pid server)"
wait $writer
like "$? $(tail -n 1 writer.log)" "^1 OSError" "an ordinary mount's client is killed: fsync fails"
try "committed data is in the cluster" cmp payload a/committed
exportfs -f
is "$(timeout -s KILL 5 ls root/data 2>&1; echo $?)" 137 "NFS clients wait while nothing is mounted"
knfsd_stop && knfsd_start
is "$(timeout -s KILL 5 ls root/data 2>&1; echo $?)" 137 "also after a restart of the NFS server"
like "$(claudefs nfs ls)" "not a ClaudeFS mount point" "ls names the reason"
cluster_mount gn
knfsd_stop && knfsd_start
try "they continue after the mount and a restart" cmp payload root/data/committed
try "and can write" dd if=payload of=n/unsent bs=1M conv=fsync
umount root
