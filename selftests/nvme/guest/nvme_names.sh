#!/bin/bash
# The guest's part of nvme/names.
. "$T_TOP/selftests/lib/vm_guest.sh"
guest_modules nvme fuse ext4 && guest_scratch scratch /mnt && mkdir /mnt/t && cd /mnt/t || exit 1
export T_DIR=/mnt/t T_ISOLATED='' T_START_SECONDS=120
. "$T_TOP/selftests/lib/tap.sh"
PATH=$T_BIN:$PATH
common=nvme:eui.0000000000000001 uuid=$(</proc/sys/kernel/random/uuid)

controller() { dirname "$(grep -lw "$1" /sys/class/nvme/*/serial)"; } # SERIAL
format() { claudefs format --force --cluster "$uuid" --target-id "$2" "$1"; } # NAME ID
serves() { # TARGET...
	: >log
	claudefsd --listen 127.0.0.1:9510 --state-dir state "${@/#/--target=}" >>log 2>&1 &
	echo $! >pid
	wait_for 50 grep -q ' serving on ' log || ! cat log
}
stop() { kill "$(<pid)" && wait_for 60 test ! -e "/proc/$(<pid)/exe"; }
says() { claudefs health 127.0.0.1:9510 | tr -s '\n ' ' ' | grep -Eq "$1"; }
has_serials() { [ "$(readlink state/serial-* | wc -l)" = 2 ]; }
mask_interrupts() { # SERIAL BYTE: of QEMU's MSI-X control register
	printf '%b' "$2" |
		dd of="$(controller "$1")/device/config" bs=1 seek=$((0x43)) conv=notrunc status=none
}

for serial in first twin other; do guest_drive $serial >/dev/null || exit 1; done
like "$(claudefs device ls)" 'nvme:serial\.first\.1.*nvme:serial\.twin\.1' "twins are listed by serial"
fails "format refuses their common name" 'several drives have this name' format $common 1
try "it accepts a unique one" format nvme:serial.first.1 1
try "a server takes the twin that is a target" serves $common
stop
try "the other twin becomes a target too" format nvme:serial.twin.1 2
try "the server tells them apart" serves $common nvme:serial.twin.1
try "and uses both" wait_for 60 says '^health healthy'
try "it records their serial numbers" wait_for 30 has_serials
stop

mask_interrupts other '\xc0'
try "it starts beside a drive that hangs" serves $common nvme:serial.twin.1
lacks "and waits for neither target" hangs cat log
mask_interrupts other '\x80'
stop

echo 1 >"$(controller twin)/device/remove"
try "it starts without a dead data drive" serves $common nvme:serial.twin.1
try "health gives its serial number" wait_for 60 says 'missing or unreadable \(serial number twin\)'
stop
done_testing
