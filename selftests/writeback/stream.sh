#!/bin/bash
# A long sequential write waits for write-back in memory, not in the cache file. Overwrites,
# truncations, holes, reads and another mount's recalls in between see the right bytes.
# lane: long
# parallel: yes
# shellcheck source=selftests/lib/tap.sh
. "$T_TOP/selftests/lib/tap.sh"
# shellcheck source=selftests/lib/cluster.sh
. "$T_TOP/selftests/lib/cluster.sh"
cluster_real || skip_all "this needs a store"

cluster_start 2G
cluster_mount a
cluster_mount b
head -c 64M /dev/urandom >source

# Prints the MiB that the last 8 MiB add to the cache files.
write_stream() { # FILE SIZE-IN-ADVANCE
	python3 - "$@" <<-'END'
		import glob, os, sys
		data = open("source", "rb").read()
		fd = os.open(sys.argv[1], os.O_WRONLY | os.O_CREAT)
		os.ftruncate(fd, int(sys.argv[2]))
		os.write(fd, data[:56 << 20])
		os.fsync(fd)
		taken = lambda: sum(os.stat(name).st_blocks for name in glob.glob("cache-a/**/0*", recursive=True))
		before = taken()
		os.write(fd, data[56 << 20:])
		print((taken() - before) >> 11)
		os.close(fd)
	END
}
is "$(write_stream a/plain 0)" 0 "the end of a stream takes no space in the cache directory"
try "and is stored" cmp source b/plain
is "$(write_stream a/sized $((64 << 20)))" 0 "nor does it in a file that was sized in advance"
try "which is stored too" cmp source b/sized

try "a stream over existing data, read and interrupted on the way" python3 - <<-'END'
	import mmap, os, random
	random.seed(int(os.environ["T_SEED"]))
	model = bytearray(open("source", "rb").read())
	fd = os.open("a/sized", os.O_RDWR)
	direct = os.open("a/sized", os.O_RDONLY | os.O_DIRECT)
	for lap in range(4):
	    at = random.randrange(8 << 20)
	    while at < 60 << 20:
	        size, off = random.randrange(1, 1 << 20), max(0, at + random.randrange(-6 << 20, 3 << 20))
	        choice = random.random()
	        if choice < 0.7:
	            model[at:at + size] = random.randbytes(size)
	            at += os.pwrite(fd, model[at:at + size], at)
	        elif choice < 0.71:
	            model[off:off + 999] = random.randbytes(999)
	            os.pwrite(fd, model[off:off + 999], off)
	        elif choice < 0.73:
	            os.fsync(fd)
	        elif choice < 0.74:
	            with open("b/sized", "rb") as other:
	                assert os.pread(other.fileno(), size, off) == model[off:off + size], at
	        else:
	            buf = mmap.mmap(-1, size)
	            assert buf[:os.preadv(direct, [buf], off)] == model[off:off + size], at
	    assert open("b/sized", "rb").read() == model
END

try "a stream that is changed and read on the way" python3 - <<-'END'
	import mmap, os, random
	random.seed(int(os.environ["T_SEED"]))
	source, model = open("source", "rb").read(), bytearray()
	fd = os.open("a/mixed", os.O_RDWR | os.O_CREAT)
	direct = os.open("a/mixed", os.O_RDONLY | os.O_DIRECT)

	def put(off, size):
	    start = random.randrange(len(source) - size)
	    model.extend(bytes(max(0, off - len(model))))
	    model[off:off + size] = source[start:start + size]
	    assert os.pwrite(fd, source[start:start + size], off) == size

	put(0, 16 << 20)
	for step in range(600):
	    size, off = random.randrange(1, 3 << 20), len(model) - random.randrange(1, 10 << 20)
	    choice = random.random()
	    if choice < 0.6:
	        put(len(model), size)
	    elif choice < 0.65:
	        put(off, size // 100 + 1)
	    elif choice < 0.68:
	        put(len(model) + size, 5000)
	    elif choice < 0.75 and off > 16 << 20:
	        os.ftruncate(fd, off)
	        del model[off:]
	    elif choice < 0.78:
	        os.fsync(fd)
	    elif choice < 0.8:
	        with open("b/mixed", "rb") as other:
	            assert os.pread(other.fileno(), size, off) == model[off:off + size], step
	    else:
	        buf = mmap.mmap(-1, size)
	        assert buf[:os.preadv(direct, [buf], off)] == model[off:off + size], step
	os.close(fd)
	assert open("b/mixed", "rb").read() == model
END

holds_no_slab() { grep -qE '^RssShmem:\s+[0-9]{1,3} kB' "/proc/$(cluster_pid a)/status"; }
try "an idle client gives the memory back" wait_for 60 holds_no_slab
cluster_end
done_testing
