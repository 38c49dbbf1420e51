#!/bin/bash
# long_reply.sh MODULE: runs in the guest: BPF answers opens with a longer reply. Speaks TAP.
. "$T_TOP/selftests/lib/vm_guest.sh"
guest_modules fuse && guest_scratch scratch /mnt && mkdir /mnt/t && cd /mnt/t || exit 1
export T_DIR=/mnt/t T_ISOLATED='' T_START_SECONDS=120
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/vm_bpf.sh"

answered() { tier a | sed -n 's/.*"open_hit":\([0-9]*\).*/\1/p'; }

[ ! -e /share/long_reply.ko ] || try "the test module loads" insmod /share/long_reply.ko
try "the module loads" insmod "$1"
LEASE_MS=60000 cluster_start 256M
cluster_mount b bpf=off,uring=off
echo text >b/file
cluster_umount b
cluster_mount a bpf=on,uring=off
wait_for 20 state a
is "$(cat a/file a/file | xargs)" "text text" "a file is cached"
before=$(number answered)
is "$(cat a/file a/file a/file | xargs)" "text text text" "and read again"
is $(($(number answered) - before)) 3 "the program has answered those opens"
cluster_end
done_testing
