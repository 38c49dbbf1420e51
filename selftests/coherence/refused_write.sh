#!/bin/bash
# The bytes of a refused write cannot be read afterwards, although the kernel has cached them.
# lane: gate
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

# Prints the error, and how many bytes differ from the hole that was there.
write_into_hole() { # FILE OFFSET LENGTH CACHED
	python3 - "$@" <<-'END'
		import errno, os, sys
		fd, (offset, length, cached) = os.open(sys.argv[1], os.O_RDWR), map(int, sys.argv[2:])
		os.pread(fd, cached, 0)
		try:
		    os.pwrite(fd, b"Z" * length, offset)
		except OSError as error:
		    print(errno.errorcode[error.errno], os.pread(fd, 1 << 20, 0).count(b"Z"))
	END
}

cluster_start
cluster_mount a
mkdir a/full
truncate -s 1M a/full/sparse{0..5}
head -c 1M /dev/zero >a/full/data
sync a/full/data
"$T_BIN/claudefs" quota set a/full --bytes 512K || exit 1
i=0
for cached in 0 1048576; do
	for range in '0 131072' '0 100000' '5000 100'; do
		# shellcheck disable=SC2086 # two words
		is "$(write_into_hole a/full/sparse$i $range $cached)" "EDQUOT 0" \
			"offset and length $range, with $cached bytes cached"
		i=$((i + 1))
	done
done
cluster_end
done_testing
