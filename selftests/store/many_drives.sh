#!/bin/bash
# A server takes 24 drives, founding members' target ids do not collide, and data threads read every
# target, including the journal's, without the metadata thread.
# lane: long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

cluster_real || skip_all "this is about a server's own files"
cd "$T_DIR" || exit 1
status() { "$T_BIN/claudefs" status --json "$CLUSTER_ADDR" | python3 -c "import json, sys; d = json.load(sys.stdin); print($1)"; }

ids=$("$T_BIN/claudefs" cluster init --no-tls --config "$T_DIR/second.conf" --state-dir "$T_DIR/second" \
	--listen 127.0.0.1:2 --members 127.0.0.1:1,127.0.0.1:2,127.0.0.1:3 \
	--cluster 01234567-89ab-4def-8123-456789abcdef --size 256M "$T_DIR"/member{1..18}.img 2>&1)
is "$(grep -oE 'target [0-9]+' <<<"$ids" | cut -d' ' -f2 | xargs)" "$(echo {16..31} 64 65)" \
	"the second of three members continues after the third's ids"
rm member*.img

cluster_start 256M
cluster_mount a nolocal_reads
head -c 8M /dev/urandom >random
dd if=random of=a/first bs=1M conv=fsync status=none
cluster_umount a
cluster_stop
for i in {1..23}; do cluster_format "$T_DIR/$i.img" --size 256M; done
cluster_restart
mapped() { [ "$(status "d['map']['targets']")" = 24 ]; }
try "24 targets are in the map" wait_for 60 mapped
is "$("$T_BIN/claudefs" target ls "$CLUSTER_ADDR" | grep -c '\.img')" 24 "each with its device"
cluster_mount a nolocal_reads
try "a file is read back" cmp random <(dd if=a/first bs=1M iflag=direct status=none)
is "$(status "d['objects']['reads'] > 0, d['objects']['metadata_thread_reads']")" "True 0" \
	"without the metadata thread"
cluster_end
try "fsck finds nothing wrong" cluster_fsck
done_testing
