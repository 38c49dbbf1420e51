#!/bin/bash
# Overwritten data is compacted at both sites and is not sent again. Nor can slivers in snapshots,
# in the trash or in copies keep their objects whole.
# lane: long
# parallel: idle
# timeout: 900
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/mirror.sh"

stored() { site_in "$1" claudefs status --json "$CLUSTER_ADDR" | json 'j["targets"][0]["live_bytes"] >> 20'; }
stores_at_most() { [ "$(stored "$1")" -le "$2" ]; } # SITE MIB
overwrite() { # SEED: 3 MiB in distinct blocks
	python3 - "$1" <<-'END'
		import os, random, sys
		random.seed(sys.argv[1])
		fd = os.open("a/v/db", os.O_RDWR)
		for block in random.sample(range(2048), 768):
		    os.pwrite(fd, os.urandom(4096), block * 4096)
		os.fsync(fd)
	END
}
whole() { dd if=/dev/urandom of="$1" bs=4M count=1 conv=fsync status=none; }
sliver() { whole "$1" && fallocate -p -o 8192 -l 4M "$1" && head -c 8192 "$1" >"expected-${1##*/}"; }

SITE_SIZE=([a]=1G [b]=1G)
mirror_begin
mirror_pair v --interval 1h
head -c 8M /dev/urandom >a/v/db
claudefs mirror sync a/v
sent=
for pass in {1..20}; do
	overwrite "$pass"
	claudefs mirror sync a/v
	sent+="$(mirror_get b/v round_bytes)"$'\n'
done
is "$(sort -u <<<"$sent" | xargs)" $((3 << 20)) "each round sends what was written, and no more"
for site in a b; do try "site $site stores about twice the file at most" wait_for 200 stores_at_most $site 19; done
claudefs mirror sync a/v
is "$(mirror_get b/v round_bytes)" 0 "none of the compacted data is sent"
site_mount b fresh
try "the replica is equal" cmp a/v/db fresh/v/db
cluster_umount fresh
rm a/v/db
try "the space that only the mirror's snapshot holds is shown" wait_for 30 mirror_has a/v held_bytes '^[0-9]{7}'
claudefs mirror sync a/v

claudefs volume create a/home
claudefs trash on a/home
for i in {1..4}; do
	sliver "a/home/trashed$i" && rm "a/home/trashed$i"
done
claudefs volume create a/user
for i in {1..4}; do
	whole a/user/source
	python3 -c 'import os, sys; os.copy_file_range(os.open(sys.argv[1], 0), os.open(sys.argv[2], os.O_WRONLY | os.O_CREAT), 8192)' \
		a/user/source "a/user/copied$i"
	head -c 8192 a/user/source >"expected-copied$i"
	rm a/user/source
	whole "a/user/saved$i"
	mkdir a/user/.snap/whole
	fallocate -p -o 8192 -l 4M "a/user/saved$i"
	mkdir "a/user/.snap/$i"
	head -c 8192 "a/user/saved$i" >"expected-saved$i"
	rm "a/user/saved$i"
	rmdir a/user/.snap/whole
done
site_mount a reader
exec {held}<reader/user/.snap/4/saved4
try "twelve slivers do not keep their 48 MiB" wait_for 200 stores_at_most a 3
try "a snapshot's file that was open meanwhile is intact" cmp -n 8192 expected-saved4 - <&$held
exec {held}<&-
for i in {1..4}; do
	claudefs trash restore "reader/home/trashed$i" >/dev/null
	try "so are the files of set $i" cmp <(cat expected-{trashed,copied,saved}"$i") \
		<(head -qc 8192 "reader/home/trashed$i" "reader/user/copied$i" "reader/user/.snap/$i/saved$i")
done
mirror_end
