#!/bin/bash
# in_turn.sh STEP...: runs in the guest. A STEP is a case, such as posix/data, which runs in the short
# form of the gate, or a unit test. It must not be skipped as a whole. Speaks TAP.
. "$T_TOP/selftests/lib/vm_guest.sh"
guest_modules fuse && guest_scratch scratch /mnt && mkdir /mnt/t && cd /mnt/t || exit 1
export T_DIR=/mnt/t T_ISOLATED='' T_LANE=gate T_START_SECONDS=120 PATH=$T_BIN:$PATH
export PYTHONDONTWRITEBYTECODE=1
. "$T_TOP/selftests/lib/tap.sh"

run_case() {
	T_DIR=$PWD "$T_TOP/selftests/$1.sh" | sed -u 's/^1\.\.0 *# *SKIP/not ok 1 - skipped:/'
	return "${PIPESTATUS[0]}"
}

for step; do
	since=$SECONDS
	mkdir -p "/mnt/t/$step" && cd "/mnt/t/$step" || exit 1
	if [[ $step = unit/* ]]; then
		try "$step" "${T_PROGS%/progs}/$step"
	else
		tap_from run_case "$step"
	fi
	diag "$step took $((SECONDS - since)) s"
done
done_testing
