#!/bin/bash
# The fio engine writes what a mount reads, and reads what it wrote, locally and over TCP.
# lane: long
# net: host
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/fio_engine.sh"
. "$T_TOP/selftests/lib/cluster.sh"
cluster_real || skip_all "the library needs a server"

job=(--name=f --size=32M --bs=16k --verify=pattern --verify_pattern=%o --verify_state_save=0)
engine() { fio --ioengine="external:${T_BIN%/bin}/lib/fio-claudefs.so" "${job[@]}" --iodepth=16 --filename=/f "$@"; }

cluster_start 512M
cluster_mount a
try "random writes with fsyncs, verified" engine --rw=randwrite --fsync=200 --end_fsync=1
try "a mount reads them" fio "${job[@]}" --filename=a/f --rw=read
for local in 0 1; do try "random reads with local_reads=$local" engine --rw=randread --local_reads=$local; done
dd if=/dev/urandom of=a/f bs=4k seek=100 count=1 conv=notrunc status=none
fails "a changed block is noticed" "verify: bad|bad pattern" engine --rw=randread
echo host >victim
mkdir -p "a$PWD"
try "--unlink" fio --ioengine="external:${T_BIN%/bin}/lib/fio-claudefs.so" "${job[@]}" --size=1M --rw=write \
	--filename="$PWD/victim" --unlink=1
is "$(cat victim; ls "a$PWD")" host "removes the file in ClaudeFS, and not the host's"
like "$(engine --rw=read --servers=127.0.0.1:1 2>&1)" "claudefs: .*127.0.0.1:1" "a server that is not there is named"
cluster_end
done_testing
