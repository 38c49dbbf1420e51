#!/bin/bash
# A long sequential write waits for write-back in memory, not in the cache file. Overwrites,
# truncations, holes, reads and another mount's recalls in between see the right bytes.
# lane: long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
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

# Prints the most MiB that the cache files have held.
write_many() { # WRITERS FILES-EACH MIB-EACH KIB-AT-ONCE
	python3 - "$@" <<-'END'
		import glob, os, sys, threading, time
		writers, files, size, piece = (int(word) for word in sys.argv[1:])
		data = memoryview(open("source", "rb").read(size << 20))

		def write(writer):
		    for number in range(files):
		        with open(f"a/many-{writer}-{number}", "wb", buffering=0) as file:
		            for off in range(0, len(data), piece << 10):
		                file.write(data[off:off + (piece << 10)])

		def taken():
		    for name in set(glob.glob("cache-a/0*")) - earlier:
		        try:
		            yield os.stat(name).st_blocks
		        except FileNotFoundError:
		            pass

		earlier, most = set(glob.glob("cache-a/0*")), 0
		threads = [threading.Thread(target=write, args=(i,)) for i in range(writers)]
		for thread in threads:
		    thread.start()
		while any(thread.is_alive() for thread in threads):
		    most = max(most, sum(taken()))
		    time.sleep(0.02)
		for name in glob.glob("b/many-*"):
		    assert open(name, "rb").read() == data, name
		    os.unlink(name)
		print(most >> 11)
	END
}
is "$(write_many 48 1 8 1024)" 0 "48 streams at once take no space in the cache directory"
try "of 40 files of 8 MiB, only the first MiB of a few waits there" test "$(write_many 1 40 8 128)" -le 24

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
