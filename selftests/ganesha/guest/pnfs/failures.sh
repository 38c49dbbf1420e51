# failures.sh: a part of ../pnfs.sh. Gateways are killed, and file handles outlive them.
# shellcheck shell=bash disable=SC2154 # pnfs.sh sets port

carried() { [ "$(tcp_bytes "$1")" -ge "$2" ]; }
kill_job=(--rw=write --bs=256k --nrfiles=24 --size=48m --fsync=16 --end_fsync=1)
try "data is committed through both data servers" verify_job before p --rw=write --bs=256k --nrfiles=24 --size=6m --end_fsync=1
start=$(tcp_bytes ds1)
verify_job during p "${kill_job[@]}" &
pid=$!
try "fio is writing through ds1" wait_for 120 carried ds1 $((start + (1 << 20)))
ganesha_kill9 ds1
try "ds1 is killed before fio has finished" pgrep -P $pid fio
wait $pid
is $? 0 "fio finishes and verifies its data" || diag "$(cat fio.out)"
try "the native mount verifies it" verify_job during a "${kill_job[@]}" --verify_only
try "and what was committed before" verify_job before a --rw=write --bs=256k --nrfiles=24 --size=6m --verify_only

try "the metadata server notices" wait_for 30 ds_state ds1 down
start=$(tcp_bytes ds2)
try "new files are written" verify_job after p --rw=write --bs=256k --nrfiles=24 --size=6m --end_fsync=1
try "all through ds2" carried ds2 $((start + (12 << 20)))
ganesha_kill9 ds2
try "without any data server, I/O continues" verify_job alone p --rw=write --bs=256k --nrfiles=4 --size=2m --end_fsync=1
NFS_SQUASH=none ganesha_start ds1 "${port[ds1]}"
NFS_SQUASH=none ganesha_start ds2 "${port[ds2]}"
try "a restarted data server is offered again" wait_for 30 ds_state ds1 up

# A process holds a file open and locked while its gateway is replaced.
echo kept >n/kept
mkfifo go
python3 -Sc "import fcntl, os
fd = os.open('n/kept', os.O_RDWR)
fcntl.lockf(fd, fcntl.LOCK_EX)
print('locked', flush=True)
for end in 'ganesha_kill9', 'ganesha_stop', 'an eviction':
    open('go').read()
    os.pwrite(fd, end.encode(), 0)
    os.fsync(fd)
    os.ftruncate(fd, len(end))
    print('written after', end, flush=True)" >holder.out 2>&1 &
pid=$!
cleanup stop_pid $pid
wait_for 60 grep -q locked holder.out
native_lock() { python3 -Sc "import fcntl; fcntl.lockf(open('a/kept', 'r+'), fcntl.LOCK_EX | fcntl.LOCK_NB)"; }
has_keeper() { ! native_lock 2>/dev/null && claudefs client ls "$CLUSTER_ADDR" | grep -q keeper; }
for end in ganesha_kill9 ganesha_stop; do
	$end plain
	try "after $end, a keeper holds the lock" wait_for 60 has_keeper
	HOSTNAME=successor-of-$end ganesha_start plain "${port[plain]}"
	: >go
	try "the open file is written after another machine has taken over" wait_for 120 grep -q "written after $end" holder.out ||
		diag "$(cat holder.out)"
	is "$(cat a/kept)" "$end" "the native mount reads that"
	fails "the lock was reclaimed" BlockingIOError native_lock
done
ganesha_stop plain
for id in $(claudefs client ls "$CLUSTER_ADDR" | awk '$2 == "keeper" {print $1}'); do
	claudefs client evict "$id" "$CLUSTER_ADDR"
done
try "after client evict, the mount gets the lock" native_lock
ganesha_start plain "${port[plain]}"
: >go
try "and the NFS client's next write fails" wait_for 120 grep -q 'Input/output error' holder.out ||
	diag "$(cat holder.out)"
is "$(cat a/kept)" ganesha_stop "without an effect"
stop_pid $pid
