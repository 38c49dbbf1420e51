#!/bin/bash
# quick_start.sh: runs install/quick_start in the guest.
. "$T_TOP/selftests/lib/vm_guest.sh"
guest_modules fuse && guest_scratch scratch /mnt && cd /mnt || exit 1
T_DIR=/mnt T_ISOLATED=net exec unshare --mount "$T_TOP/selftests/install/quick_start.sh"
