#!/bin/bash
# Direct reads at depth, from the target's device and over TCP, verified by fio: while the cleaner
# reuses the space, the server is killed, and its disk is replaced by a copy. Who may read locally.
# lane: long
# timeout: 900
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/direct.sh"
cluster_real || skip_all "this needs a store"

T_TLS=1
cluster_start 256M
for restriction in confine root-squash; do
	claudefs cert issue "--${restriction/confine/confine=/d}" tls client $restriction tls/$restriction >/dev/null
done
cluster_mount a
cluster_mount remote nolocal_reads
mkdir a/d
direct_fill source 48M >fio.log
# Objects that are deleted in between leave the file's segments mostly dead.
for i in {0..47}; do
	dd if=source of=a/d/f bs=1M skip="$i" seek="$i" count=1 conv=notrunc,fsync status=none
	dd if=/dev/urandom of="a/filler$i" bs=1M count=2 conv=fsync status=none
done
cluster_umount a
cluster_mount a

try "local reads are right" direct_verify a/d/f || exit
try "... and most come from the device" direct_exceeds a reads_local 10000
is "$(direct_counter a cached_bytes | awk '{print $1 < 2^20}')" 1 "... past the cache"
try "reads over TCP are right" direct_verify remote/d/f
is "$(direct_counter remote reads_local)" 0 "... and none is local"
cluster_mount squashed "tls=$T_DIR/tls/root-squash"
CLUSTER_ADDR=$CLUSTER_ADDR:/d cluster_mount confined "tls=$T_DIR/tls/confine"
for dir in squashed/d confined; do
	try "$dir: reads are right" direct_verify $dir/f --io_size=4M --readonly
	is "$(direct_counter "${dir%/d}" reads_local)" 0 "... and none is local"
	cluster_umount "${dir%/d}"
done

readers=()
for mount in a remote; do
	(until [ -e stop ]; do direct_verify $mount/d/f --io_size=8M --randrepeat=0 >"$mount.log" 2>&1 || exit; done) &
	readers+=($!)
	cleanup stop_pid $!
done
churn() {
	dd if=/dev/urandom of=remote/churn bs=1M count=110 conv=fsync status=none && rm remote/churn &&
		direct_exceeds a local_mismatches 0
}
rm a/filler*
try "a local read meets space that the cleaner has reused" wait_for 120 churn
cluster_kill9 server
cluster_restart
cluster_stop
cp --sparse=always store.img copy.img
dd if=/dev/urandom of=store.img bs=1M count=256 conv=notrunc status=none
mv copy.img store.img
cluster_restart
try "local reads go on with the new disk" wait_for 120 direct_exceeds a reads_local $(($(direct_counter a reads_local) + 10000))
touch stop
for reader in "${readers[@]}"; do
	wait "$reader"
	is $? 0 "a reader has seen no wrong byte"
done

holds_no_device() { local fds; fds=$(ls -l "/proc/$(cluster_pid a)/fd") && [[ $fds != *store.img* ]]; }
try "an idle client closes the device" wait_for 60 holds_no_device
cluster_end
done_testing
