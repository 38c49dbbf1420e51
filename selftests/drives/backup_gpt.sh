#!/bin/bash
# A format erases a backup GPT whose primary table is gone, and doctor names one that is left.
# lane: ci
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
PATH=$PATH:/usr/sbin:/sbin
command -v sfdisk >/dev/null || skip_all "sfdisk is not installed"
printf '[server]\nlisten = 127.0.0.1:9511\nstate_dir = %s\n[target.0]\npath = %s\n' \
	"$T_DIR/state" "$T_DIR/disk" >server.conf

for extra in 0 512; do
	size=$((256 * 1024 * 1024 + extra))
	truncate -s "$size" disk
	printf 'label: gpt\n,\n' | sfdisk --quiet --no-reread --no-tell-kernel disk
	dd if=/dev/zero of=disk bs=1M count=1 conv=notrunc status=none
	tail -c 32768 disk >backup
	try "a disk with $extra odd bytes is formatted" claudefs format disk
	is "$(tail -c 32768 disk | grep -ac 'EFI PART')" 0 "its backup table is gone"
	dd if=backup of=disk oflag=seek_bytes seek=$((size - 32768)) conv=notrunc status=none
	like "$(claudefs doctor --config server.conf 2>&1 | tr -s '\n ' ' ')" \
		'disk has a gpt signature' "doctor names a leftover one"
	rm disk
done
done_testing
