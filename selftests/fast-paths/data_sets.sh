#!/bin/bash
# Data sets of small files: the requests for a file, prefetching in listing order, and what the
# cache keeps of a set that exceeds it.
# lane: ci
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
cluster_real || skip_all "this reads the counters of claudefs mount"

counter() { claudefs status --json a | grep -Po "\"$1\":\K[0-9]+" | head -n 1; } # NAME
reaches() { [ "$(counter "$1")" -ge "$2" ]; } # NAME VALUE
remount() { cluster_umount a && cluster_mount a "passthrough=off${1:+,$1}"; } # [OPTIONS]
make_set() { # NAME FILES KIB
	mkdir "a/$1" && head -c "$(($2 * $3))K" /dev/urandom | split -a 3 -b "$3K" - "a/$1/"
}
# Reads a set, and drops its pages as a set that exceeds memory would.
epoch() { # NAME listed|SEED [KIB-PER-READ [READS]]
	python3 -S - "a/$1" "$2" "${3:-1024}" "${4:-1000}" <<-'END'
		import os, random, sys
		top, order, kib, reads = sys.argv[1:]
		names = os.listdir(top)
		if order != "listed":
		    random.Random(order).shuffle(names)
		for name in names:
		    fd = os.open(f"{top}/{name}", os.O_RDONLY)
		    all(os.read(fd, int(kib) << 10) for _ in range(int(reads)))
		    os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_DONTNEED)
		    os.close(fd)
	END
}
adds() { # WHAT COUNTER MIN MAX COMMAND...
	local before added
	before=$(number counter "$2")
	"${@:5}" || not_ok "$5 works"
	added=$(($(number counter "$2") - before))
	try "$1" test "$added" -ge "$3" -a "$added" -le "$4" || diag "$2: $added"
}

cluster_start 512M
cluster_mount a nowsync,passthrough=off
make_set images 40 300
is "$(counter cache_disk_bytes)" 0 "new small files do not pass through the cache disk"
make_set scan 200 20
make_set large 512 128

remount
adds "a file that is read in pieces takes about one request" reads_net 40 100 epoch images 1 16
adds "a shuffled order prefetches next to nothing" read_ahead_bytes 0 $((200 << 10)) epoch scan 1
remount
adds "a reader of headers soon fetches only those" read_net_bytes 1 $((6 << 20)) epoch images 1 1 1
adds "a scan in listing order is prefetched" read_ahead_used_bytes $((199 * 20 << 10)) \
	$((200 * 20 << 10)) epoch scan listed
adds "so is a second one whose pages are gone" read_ahead_used_bytes $((190 * 20 << 10)) \
	$((200 * 20 << 10)) epoch scan listed
remount
tar -cf scan.tar a/scan
adds "a scan of cached pages fetches nothing" reads_net 0 0 tar -df scan.tar

remount cachesize=32M
for seed in 1 2; do epoch large $seed; done
try "a set of twice the cache's size fills it" wait_for 20 reaches cache_disk_bytes $((27 << 20))
for seed in 3 4; do
	adds "epoch $seed finds the same part there" read_net_bytes 1 $((38 << 20)) epoch large $seed
done
for seed in 1 2 3; do epoch images $seed; done
adds "a new set replaces the unused one" read_net_bytes 0 $((1 << 20)) epoch images 4
cluster_end
done_testing
