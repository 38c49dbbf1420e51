#!/bin/bash
# Random reads fetch little more than they ask for, small sequential reads still fetch whole blocks,
# and a corrupt page is not served. Counted by the mount's own counters.
# lane: ci
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
cluster_real || skip_all "this reads the counters of claudefs mount"

counter() { # NAME
	"$T_BIN/claudefs" status --json "$T_DIR/a" |
		python3 -c "import json, sys; print(json.load(sys.stdin)['data'][sys.argv[1]])" "$1"
}

below() { # VALUE LIMIT WHAT
	diag "$1"
	if [ "$1" -gt 0 ] && [ "$1" -lt "$2" ]; then ok "$3"; else not_ok "$3" "$1, limit $2"; fi
}

# Remounts, then compares each range that the Python expression lists with the source file.
cold_reads() { # buffered|direct RANGES
	cluster_umount a
	cluster_mount a
	try "$1 reads return the right bytes" python3 - "$T_DIR" "$@" <<-'END'
		import mmap, os, sys
		from random import randrange, seed
		top, mode, ranges = sys.argv[1:]
		seed(int(os.environ.get("T_SEED", 1)))
		source = os.open(top + "/source", os.O_RDONLY)
		fd = os.open(top + "/a/big", os.O_RDONLY | (os.O_DIRECT if mode == "direct" else 0))
		for off, size in eval(f"({ranges})"):
		    buf = mmap.mmap(-1, size)
		    if buf[:os.preadv(fd, [buf], off)] != os.pread(source, size, off):
		        sys.exit(f"wrong bytes in {size} at {off}")
	END
}

cluster_start 256M
cluster_mount a
head -c $(((64 << 20) + 777)) /dev/urandom >"$T_DIR/source"
cp "$T_DIR/source" "$T_DIR/a/big"
{ head -c 100000 /dev/urandom && echo "the marked place" && head -c 200000 /dev/urandom; } >"$T_DIR/marked"
cp "$T_DIR/marked" "$T_DIR/a/marked"

for mode in buffered direct; do
	cold_reads $mode '[(randrange(16384) * 4096, 4096) for _ in range(1000)]'
	below "$(counter read_net_bytes)" $((2 * 1000 * 4096)) "1,000 random $mode reads fetch less than twice their size"
done

cold_reads direct '[(off, 4096) for off in range(8 << 20, 12 << 20, 4096)]'
below "$(counter reads_net)" 72 "1,024 sequential 4 KiB reads take about one request for each 64 KiB"

cold_reads direct '[(randrange(64 << 20), randrange(1, 300000)) for _ in range(200)] +
	[((64 << 20) - 5, 4096), ((64 << 20) + 700, 4096), ((4 << 20) - 1, 2)]'

cold_reads buffered '[(off, 1 << 17) for off in range(0, 65 << 20, 1 << 17)]'
below "$(counter read_net_bytes)" $((65 << 20)) "a sequential read fetches the file once"
below $(($(number counter read_net_bytes) - $(counter read_ahead_used_bytes))) $((32 << 20)) "most of it ahead of the reader"

cold_samples() { # WHAT STATEMENT: of the file f and its mapping m, at 100 random offsets
	cluster_umount a
	cluster_mount a
	try "$1" python3 -Sc "
import mmap, random, sys
random.seed(1)
f = open(sys.argv[1], 'rb')
m = mmap.mmap(f.fileno(), 0, prot=mmap.PROT_READ)
for at in random.sample(range(0, 64 << 20, 4096), 100): $2" "$T_DIR/a/big"
}

cold_samples "a mapping is sampled" 'm[at]'
below "$(counter read_net_bytes)" $((100 * 160 << 10)) "each page fault fetches about 128 KiB"
cold_samples "Python seeks and reads" 'f.seek(at), f.read(4096)'
below "$(counter read_net_bytes)" $((100 * 256 << 10)) "each record fetches about one small buffer"
touch "$T_DIR/a/new"
is "$(stat -c %o "$T_DIR"/a/{big,new} | xargs)" "16384 1048576" "only a new file asks for large buffers"

page() { dd if="$1" iflag=direct bs=4096 skip="$2" count=1 status=none; }
cluster_umount a
cluster_stop
try "one stored bit is flipped" cluster_flip "$T_DIR/store.img" "the marked place"
cluster_restart
cluster_mount a
like "$(page "$T_DIR/a/marked" 24 2>&1 >/dev/null)" "Input/output error" "the page with that bit is not served"
try "another page of its block is" cmp -n 4096 -i 0:$((18 * 4096)) <(page "$T_DIR/a/marked" 18) "$T_DIR/marked"
try "so is a page of another block" cmp -n 4096 -i 0:$((40 * 4096)) <(page "$T_DIR/a/marked" 40) "$T_DIR/marked"
cluster_end
done_testing
