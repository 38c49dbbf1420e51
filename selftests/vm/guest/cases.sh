#!/bin/bash
# cases.sh: runs in the guest: each case tagged "guest: yes" is one result. This kernel has every
# feature, so a skip is a failure, and so is a probe that says no.
. "$T_TOP/selftests/lib/vm_guest.sh"
guest_modules fuse && guest_scratch scratch /mnt && mkdir /mnt/t && cd /mnt/t || exit 1
export T_DIR=/mnt/t T_ROOT=/mnt/run B=${T_BIN%/release/bin}
. "$T_TOP/selftests/lib/tap.sh"

features=$("$T_PROGS/kernel_features")
is "$(cut -d' ' -f2 <<<"$features" | sort -u)" yes "the probes find every feature" || diag "$features"

mapfile -t sources < <(cd "$T_TOP/selftests" && grep -rlE '^[#/* ]*guest: yes( \*/)?$' -- *)
try "there are cases for the guest" test ${#sources[@]} -gt 0
for source in "${sources[@]}"; do
	out=$("$T_TOP/selftests/run.sh" "^${source%.*}\$" 2>&1)
	like "$? $out" "^0 .* 0 failed, 0 skipped\$" "${source%.*}: ${out##*$'\n'}"
done
done_testing
