#!/bin/bash
# nvme.sh: the back end takes turns with fio's io_uring_cmd engine, and with O_DIRECT on the block
# device. In the second boot, the clock counts instructions.
. "$T_TOP/tools/bench/harness/part.sh"

drive=(--append nvme_core.multipath=N --nvme "$T_DIR/bench,size=512M,lba=4096,atomic=128K")
boot_vm "${drive[@]}" -- tools/bench/device.d/guest.sh rates "$ROUNDS"
count_in_vm "${drive[@]}" -- tools/bench/device.d/guest.sh counts
finish
