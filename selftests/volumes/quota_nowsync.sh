#!/bin/bash
# Under a quota, nowsync creates and writes small files without a request for each, and the limits
# stay exact.
# lane: long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

cluster_real || skip_all "this needs a real server"
export PYTHONPATH=$T_TOP/selftests/lib PYTHONDONTWRITEBYTECODE=1
requests() { # OPERATION...: of mount n
	python3 -c "
import sys
from passthrough import status
print(sum(n for op, n in status('n')['requests'].items() if op.lower() in sys.argv))" "$@"
}
fill() { # DIRECTORY COUNT BYTES: prints how many files were written before one was refused
	python3 - "$@" <<-'END'
		import errno, os, sys
		top, count, size, done = sys.argv[1], int(sys.argv[2]), int(sys.argv[3]), 0
		try:
		    for done in range(count):
		        fd = os.open(f"{top}/{done}", os.O_WRONLY | os.O_CREAT)
		        os.write(fd, bytes(size))
		        os.close(fd)
		    done = count
		except OSError as error:
		    assert error.errno == errno.EDQUOT
		print(done)
	END
}
limited() { mkdir "n/$1" && claudefs quota set "n/$1" "${@:2}"; } # NAME LIMIT...

cluster_start 1G
cluster_mount n nowsync
cluster_mount r
mkdir n/home
claudefs quota set n/home --bytes 10G --inodes 1000000
sleep 2 # the recalled delegation is not requested for so long
mkdir n/home/tree
before=$(requests mknode allowance unlink)
is "$(fill n/home/tree 3000 1000)" 3000 "small files are written"
rm n/home/tree/1???
try "without a request for each" \
	test $(($(number requests mknode allowance unlink) - before)) -le 30
head -c 1M /dev/urandom >large
cp large n/home/tree/large
try "a new file can outgrow its first allowance" cmp large r/home/tree/large

limited inodes --inodes 500
limited bytes --bytes 16M
limited failover --inodes 100000
sleep 2
is "$(fill n/inodes 600 0)" 500 "an inode limit is exact"
is "$(find r/inodes -type f | wc -l)" 500 "... and every accepted file exists"
mkdir n/bytes/own n/bytes/other
is "$(fill n/bytes/own 8 $((1 << 20)))" 8 "half of a byte limit is used"
rm n/bytes/own/7
is "$(fill r/bytes/other 16 $((1 << 20)))" 9 "another mount gets exactly the rest"

fill n/failover 5000 100 >written &
writer=$!
sleep 0.3
cluster_kill9 server
cluster_restart
wait $writer
try "nothing is lost in a restart" claudefs sync n
is "$(find r/failover -type f -size 100c | wc -l)" "$(<written)" "... and every accepted file is complete"
cluster_umount n
cluster_umount r
cluster_stop
try "the totals are right" cluster_fsck
cluster_end
done_testing
