#!/bin/bash
# unprivileged.sh: runs posix/unprivileged in the guest.
. "$T_TOP/selftests/lib/vm_guest.sh"
guest_modules fuse && guest_scratch scratch /mnt && cd /mnt || exit 1
T_DIR=/mnt T_ISOLATED=pid exec unshare --mount "$T_TOP/selftests/posix/unprivileged.sh"
