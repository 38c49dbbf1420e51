# features.sh: a part of ../pnfs.sh. Coherence with a native mount, locks, and the NFS 4.2 operations.
# shellcheck shell=bash

lock_state() { # FILE START: of ten bytes
	python3 -Sc "import fcntl, sys
try:
    fcntl.lockf(open('$1', 'r+'), fcntl.LOCK_EX | fcntl.LOCK_NB, 10, $2)
    print('free')
except BlockingIOError:
    print('taken')"
}
extents() { # FILE: the first data and the hole after it
	python3 -Sc "import os
fd = os.open('$1', os.O_RDONLY)
data = os.lseek(fd, 0, os.SEEK_DATA)
print(data >> 20, os.lseek(fd, data, os.SEEK_HOLE) >> 20)"
}
hold_lock() { # FILE: bytes 0 to 9, until stop_pid "$holder"
	rm -f held
	python3 -Sc "import fcntl, signal
f = open('$1', 'r+')
fcntl.lockf(f, fcntl.LOCK_EX, 10)
open('held', 'w')
signal.pause()" &
	holder=$!
	cleanup stop_pid "$holder"
	wait_for 60 test -e held
}
listing() { find "$1" -type f -printf '%i %f\n' | sort | cksum; }
is_free() { [ "$(lock_state "$1" 0)" = free ]; }
delegations_returned() { awk '$1 == "DELEGRETURN:" {n += $2} END {print n}' /proc/self/mountstats; }

returned=$(delegations_returned)
for m in p n; do
	mkdir $m/$m
	d=$m/$m native=a/$m
	echo one >$d/f
	is "$(cat $native/f)" one "$m: the native mount reads what NFS wrote"
	echo two >>$native/f
	is "$(cat $d/f)" $'one\ntwo' "$m: NFS reads what the native mount appended"
	printf ONE | dd of=$native/f conv=notrunc status=none
	is "$(cat $d/f)" $'ONE\ntwo' "$m: and what it overwrote without changing the size"
	mkdir $native/sub && mv $native/f $native/sub/g && chmod 666 $native/sub/g
	is "$(cd $d && stat -c '%n %a' ./* sub/* | xargs)" "./sub 755 sub/g 666" "$m: and its names and modes"
	f=$d/sub/g g=$native/sub/g

	hold_lock $g
	is "$(lock_state $f 5) $(lock_state $f 10)" "taken free" "$m: a native lock excludes NFS from its range"
	stop_pid "$holder"
	hold_lock $f
	is "$(lock_state $g 5) $(lock_state $g 10)" "taken free" "$m: an NFS lock excludes the native mount"
	is "$(lock_state "$(tr pn np <<<$m)/$m/sub/g" 5)" taken "$m: and another gateway"
	stop_pid "$holder"
	try "$m: it ends with its process" wait_for 30 is_free $g

	setfattr -n user.nfs -v 1 $f && setfattr -n user.native -v 2 $g
	is "$(getfattr -d $f | xargs)" "# file: $f user.native=2 user.nfs=1" "$m: extended attributes are shared"
	setfattr -x user.native $f
	fails "$m: and can be removed" "No such attribute" getfattr -n user.native $g

	f=$d/sparse g=$native/sparse
	dd if=/dev/urandom of=$f bs=1M seek=4 count=4 status=none && truncate -s 16M $f
	is "$(extents $f)" "4 8" "$m: SEEK finds data and holes"
	try "$m: DEALLOCATE" fallocate -p -o 4M -l 2M $f
	is "$(extents $f) $(extents $g)" "6 8 6 8" "$m: it has made a hole"
	try "$m: both read the same" cmp $f $g
	reserved=$(cluster_status 's["space"]["reserved_bytes"]')
	try "$m: ALLOCATE" fallocate -l 32M $d/reserved
	is "$(stat -c %s $native/reserved) $(cluster_status 's["space"]["reserved_bytes"]')" \
		"$((32 << 20)) $((reserved + (32 << 20)))" "$m: it has reserved space in the cluster"

	mkdir $native/many && (cd $native/many && touch a-name-that-takes-some-space-in-a-reply-{1..400})
	is "$(listing $d/many)" "$(listing $native/many)" "$m: a listing of several replies is complete"
	dd if=/dev/null of=$d/exclusive conv=excl status=none
	is "$(find $native/exclusive -mmin -60 ! -newermt 'next hour' -amin -60 -printf %f)" exclusive \
		"$m: an exclusive create leaves no verifier in the times"
done
is "$(delegations_returned)" "$returned" "no delegation was returned"
