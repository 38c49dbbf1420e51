#!/bin/bash
# The read engine under ThreadSanitizer and TLS, on replicated and erasure-coded files, from local
# devices and over TCP: beside a writer, with a corrupt copy, and with a node lost.
# lane: long
# timeout: 900
# variant: tsan
. "$T_TOP/selftests/lib/tap.sh"
export TSAN_OPTIONS="log_path=$T_DIR/tsan exitcode=0"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/direct.sh"

T_TLS=1 SERVER_SIZE=512M
servers_begin
servers_three
try "erasure coding is enabled" wait_for 60 claudefs cluster enable erasure "$CLUSTER_ADDR"
cluster_mount writer
mkdir writer/{copies,coded}
try "a directory is coded" wait_for 60 claudefs layout set writer/coded 2+1
direct_fill source 9M >fio.log
for dir in copies coded; do dd if=source of=writer/$dir/f bs=1M conv=fsync status=none; done

reads_back() { # WHAT MOUNT DIR COUNTER
	local before
	before=$(direct_counter "$2" "$4")
	try "$1: $3 through $2" direct_verify "$2/$3/f" --readonly
	try "... and $4 has grown" direct_exceeds "$2" "$4" $((before + 100))
}
mount_readers() { cluster_mount near local_reads && cluster_mount far nolocal_reads; }
umount_readers() { cluster_umount near && cluster_umount far; }

mount_readers
for dir in copies coded; do
	reads_back healthy near $dir reads_local
	reads_back healthy near $dir reads_pipelined
	reads_back healthy far $dir reads_pipelined
done

(until [ -e stop ]; do
	for dir in copies coded; do
		dd if=source of=writer/$dir/f bs=1M count=5 conv=notrunc,fsync status=none || exit
	done
done) &
writer=$!
cleanup stop_pid $writer
for file in {near,far}/{copies,coded}/f; do
	try "$file while it is rewritten" direct_verify "$file" --readonly --io_size=2M
done
touch stop
wait $writer
is $? 0 "the writer has seen no error"

# Only a client's report can make a server look at these copies now.
{ head -c 300000 /dev/urandom && echo "the marked place" && head -c 800000 /dev/urandom; } >marked
for i in {1..24}; do dd if=marked of="writer/copies/marked$i" bs=2M conv=fsync status=none; done
flip() { # IMAGE TEXT: wherever it stands
	python3 - "$@" <<-'END'
		import mmap, sys
		with open(sys.argv[1], "r+b") as file:
		    image, at = mmap.mmap(file.fileno(), 0), 0
		    while (at := image.find(sys.argv[2].encode(), at)) >= 0:
		        image[at] ^= 1
		    image.flush()
	END
}
flip 1.img "the marked place"
marked_read_back() { # MOUNT
	local i
	for i in {1..24}; do
		dd if="$1/copies/marked$i" iflag=direct bs=4k skip=73 count=1 status=none |
			cmp -n 4096 -i 0:$((73 * 4096)) - marked || return
		dd if="$1/copies/marked$i" iflag=direct bs=1M status=none | cmp - marked || return
	done
}
try "corrupt copies are not served over TCP" marked_read_back far
try "... or from the device" marked_read_back near
try "the server has found them" grep -q 'is damaged: data does not match' claudefsd1.log
mended() { for i in 1 2 3; do server_status $i 's["scrub"]["mended"]'; done | grep -q '^[1-9]'; }
try "and they are repaired" wait_for 120 mended

for i in 1 2 3; do echo "the place for $i" && head -c 300000 /dev/urandom; done >spread
dd if=spread of=writer/copies/spread bs=2M conv=fsync status=none
for i in 1 2 3; do flip $i.img "the place for $i"; done
try "copies that are corrupt in different blocks add up" \
	sh -c 'dd if=far/copies/spread iflag=direct bs=1M status=none | cmp - spread'

cluster_kill9 server3
for file in {near,far}/{copies,coded}/f; do try "$file without a node" direct_verify "$file" --readonly; done
umount_readers
cluster_umount writer
servers_stop 1 2
is "$(cat tsan.* 2>/dev/null | grep '^SUMMARY' | sort -u)" "" "no data race"
done_testing
