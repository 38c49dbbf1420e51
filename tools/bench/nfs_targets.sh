#!/bin/bash
# nfs_targets.sh (`make bench-nfs`): measures both NFS gateways against their targets.
# shellcheck disable=SC2317 # run_parts calls the parts by name
set -euo pipefail
cd "$(dirname "$0")/../.."
name=nfs all=(knfsd ganesha)
# shellcheck source=tools/bench/targets_lib.sh
. tools/bench/targets_lib.sh

usage() {
	cat <<-END
		usage: make bench-nfs [ARGS="PART..."]
		  knfsd    sequential I/O and server-side copy, in the test VM, whose clock counts instructions
		  ganesha  sequential I/O on this machine; installs nfs-ganesha
		Default: all. Needs root. A missed target does not affect the exit status. Rates are medians
		of ROUNDS (3) rounds. In the VM, MIB (64) and COPY_MIB (1024) set the sizes of the files.
	END
}
say() { echo "bench-nfs: $*" >&2; }
die() { say "$@"; exit 1; }

# With fast strings the clock would count every copied byte as an instruction.
knfsd() {
	export VM_CPU=max,la57=off,erms=off,fsrm=off,fzrm=off,fsrs=off,fsrc=off
	selftests/vm/machine/setup.sh qemu guest 7 nfs &&
		selftests/vm/machine/boot.sh --icount --cpus 1 --mem 3G --timeout 1200 --disk "$work/scratch,size=16G" \
			-- tools/bench/nfs_guest.sh "$(readlink -f "${VM_CACHE:-build/dl/vm}/nfs")" \
			"$ROUNDS" "${MIB:-64}" "${COPY_MIB:-1024}"
}
ganesha() {
	dpkg -s nfs-ganesha-vfs >/dev/null 2>&1 || install_without_services nfs-ganesha-vfs || return
	tools/bench/nfs_ganesha.sh || [ $? = 1 ]
}

choose_parts "$@"
[[ $ROUNDS:${MIB:-1}:${COPY_MIB:-1}: =~ ^([1-9][0-9]{0,3}:){3}$ ]] || die "ROUNDS, MIB and COPY_MIB must be 1 to 9999"
# shellcheck source=scripts/packages.sh
. scripts/packages.sh
run_parts eval
