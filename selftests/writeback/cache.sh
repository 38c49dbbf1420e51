#!/bin/bash
# Damage to the cache directory never yields wrong bytes, a full cache disk only costs speed, and
# cachesize bounds the disk blocks in use.
# lane: ci
# parallel: yes
# timeout: 300
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/writeback/lib.sh"

cluster_real || skip_all "there is no cache directory"
mkdir disk
mount -t tmpfs -o size=128M tmpfs disk
cleanup umount -l "$T_DIR/disk"
cluster_start
cluster_mount a "cachedir=$T_DIR/disk/cache,cachesize=32M,writeback_delay=3600"
cluster_mount b
head -c 3000000 /dev/urandom >payload
uncache() { dd if="$1" iflag=nocache count=0 status=none; }
truncate_cache() { find disk/cache -maxdepth 1 -type f -exec truncate -s "$1" {} +; }

# More files than the client keeps descriptors for, each too long to stay in memory.
try "deleted cache files are refetched" python3 - <<'END'
import glob, os
names = [f"a/f{i}" for i in range(1100)]
for name in names:
    with open(name, "wb") as f:
        os.pwrite(f.fileno(), name.encode(), 70000)
for name in reversed(names):
    with open(name) as f:
        os.fsync(f.fileno())
        os.posix_fadvise(f.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
cached = glob.glob("disk/cache/*")
assert len(cached) == len(names), len(cached)
for path in cached:
    os.unlink(path)
for name in names:
    with open(name, "rb") as f:
        assert os.pread(f.fileno(), 100, 70000) == name.encode(), name
END

for name in read extended; do dd if=payload of=a/$name bs=1M conv=fsync status=none; done
claudefs warmup a/read a/extended >/dev/null
truncate_cache 5000
echo tail >>a/extended
for name in read extended; do uncache a/$name; done
try "a truncated cache file is refetched" cmp payload a/read
try "also after a write has extended it" cmp <(cat payload - <<<tail) a/extended
sync a/extended

# A small file would stay in memory if it were written from its start.
dd if=payload of=a/dirty bs=100000 count=1 seek=1 conv=notrunc status=none
truncate_cache 0
like "$(sync a/dirty 2>&1)" "Input/output error" "dirty data cut from the cache is reported"
is "$(wc -c <b/dirty)" 0 "and not stored as zeros"

try "one-byte writes to 20,000 blocks stay within cachesize" python3 - <<'END'
import os
fds = [os.open(f"a/sparse{i}", os.O_RDWR | os.O_CREAT) for i in range(10)]
for block in range(2000):
    for fd in fds:
        os.pwrite(fd, b"x", block * 4096)
    s = os.statvfs("disk")
    assert (s.f_blocks - s.f_bfree) * s.f_frsize <= 32 << 20, block
assert open("b/sparse9", "rb").read()[::4096] == b"x" * 2000
END

cluster_umount a
cluster_mount a "cachedir=$T_DIR/disk/cache,nokeep_cache"
cat /dev/zero >disk/filler 2>/dev/null
try "a full cache disk: reading works" cmp payload a/read
try "writing works" dd if=payload of=a/short bs=100000 count=9 seek=1
is "$(counter a dirty_bytes)" 0 "synchronously"
try "and so does a stream" cp payload a/through
try "and a file that outgrows its memory" dd if=payload of=a/outgrown bs=100000
try "which is right" cmp payload b/outgrown
echo small >a/grown
sync a/grown
try "a file outgrows its inline data" dd if=payload of=a/grown bs=200000 oflag=append conv=notrunc
try "the written file is right" cmp payload b/through
try "and the appended one" cmp <(cat - payload <<<small) b/grown
rm disk/filler
before=$(counter a writes_uncached)
cp payload a/cached
is "$(counter a writes_uncached)" "$before" "caching resumes when the disk has space"
cluster_end
done_testing
