#!/bin/bash
# large_pages.sh PAGE_BYTES: runs in the guest. Its NVMe drive "store" holds a file system that the
# host has made, with a backup and checksums in /share. It restores and extends that, and leaves a
# backup of a new file system on the drive "own". Speaks TAP.
. "$T_TOP/selftests/lib/vm_guest.sh"
guest_modules nvme fuse && guest_scratch scratch /mnt && mkdir /mnt/t && cd /mnt/t || exit 1
export T_DIR=/mnt/t T_ISOLATED='' T_START_SECONDS=120
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/arch/page_size.sh"
guest_drive own >/dev/null && guest_drive store >/dev/null && guest_drive spare >/dev/null || exit 1

is "$(getconf PAGESIZE)" "$1" "$(uname -rm) has pages of $1 bytes"
try "claudefs doctor: what every mount needs is here" claudefs doctor
[ "$(uname -m)" != aarch64 ] || tap_from "$T_PROGS/instructions" .

# ---- NVMe passthrough
like "$("$T_PROGS/devcheck" io nvme:serial.spare.1 3 2>&1)" 'io: .* ring resized' "NVMe requests of all kinds"
like "$("$T_PROGS/devcheck" io nvme:serial.spare.1 6 sqpoll 2>&1)" 'io: ' "and through a polled ring"
try "device bench" claudefs device bench --seconds 0.1 nvme:serial.spare.1

T_TARGETS=nvme:serial.own.1 cluster_start
cluster_mount a
like "$(claudefs status --json "$CLUSTER_ADDR")" '"backend": "nvme"' "a server runs on NVMe passthrough"
try "small files of mixed sizes are edited" page_size_edits a/guest
head -c 5000000 /dev/urandom >a/large
cluster_sync a
page_size_sums a >/share/guest.sums
cluster_umount a
cluster_kill9 server
cluster_restart
cluster_mount a
try "they are intact after kill -9 of the server" page_size_verify a /share/guest.sums
cluster_umount a
try "a backup is taken" claudefs meta backup guest.backup "$CLUSTER_ADDR"
cp guest.backup /share
cluster_stop
try "fsck finds nothing wrong" cluster_fsck

# ---- the host's file system
page_size_adopt nvme:serial.store.1 /share/host.backup /share/host.sums 4096
cluster_end
done_testing
