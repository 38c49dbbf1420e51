#!/bin/bash
# A server's machine is killed in the middle of writes to a zoned NVMe drive (SIGKILL to QEMU), twice (T_LONG=1: twelve times), and booted again:
# fsck finds nothing wrong, and everything acknowledged in any of its lives is there. QEMU forgets the zones' write pointers when
# its process ends; so the drive belongs to another machine, which lends it (NVMe over TCP) and lives on.
# lane: vm
# timeout: 1800
# net: host
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/vm.sh"
vm_need 7
mkdir "$T_DIR/share"
guest=$T_TOP/selftests/nvme/guest/zns_killed.sh
kills=${T_KILLS:-$(long 2 12)}
# A guest that finds out how fast its processor counts while that has to wait for others may be wrong by far, and its clock with it: connections time
# out that are well. The HPET's speed is known.
one=(--cpus 1 --append clocksource=hpet --share "$T_DIR/share")

VM_LOG=drive.log vm_start "${one[@]}" --mem 1G --timeout "$(slow "$(long 1700 8000)")" --cable cable,end=A \
	--nvme "$T_DIR/zns,size=448M,lba=4096,zone=16M,cap=12M,open=8,active=8" -- "$guest" drive
drive=$vm_pid
lent() { [ -e "$T_DIR/share/drive" ] || tap_gone "$drive"; }
wait_for 240 lent
[ -e "$T_DIR/share/drive" ] || { not_ok "a machine lends its zoned drive" "$(tail -n 20 "$T_DIR/drive.log")"; exit 1; }

serve=("${one[@]}" --timeout "$(slow 500)" --cable "cable,end=B" -- "$guest" serve)
acked() { grep -c '^E' "$T_DIR/share/journal.$life" 2>/dev/null; }
worked() { [ "$(acked)" -ge 60 ] || tap_gone "$vm_pid"; }
for ((life = 1; life <= kills; life++)); do
	vm_start "${serve[@]}" $life
	wait_for 400 worked
	sleep "$((RANDOM % 2)).$((RANDOM % 10))"
	vm_cut
	tap_from cat "$T_DIR/vm.log"
	n=$(acked)
	if [ "${n:-0}" -ge 60 ]; then ok "life $life: killed after $n acknowledged operations"; else
		not_ok "life $life: killed after ${n:-0} acknowledged operations, too few" "$(tail -n 20 "$T_DIR/vm.log")"
		exit 1
	fi
done
vm_tap "${serve[@]}" $life last
: >"$T_DIR/share/done"
wait "$drive"
is $? 0 "the drive's machine ends well"
done_testing
