#!/bin/bash
# build-phase.sh TITLE MAKE ARGUMENT...: runs a build for `make up` or `make test`. It shows the
# progress instead of a line for each step, and passes all other output on. V=1 shows everything.
set -uo pipefail
# shellcheck source=scripts/progress.sh
. "$(dirname "$0")/progress.sh"
title=$1 make=("$2" --no-print-directory "${@:3}")
STEP=claudefs-build-step

show_progress() { # STEPS
	local line
	progress_begin "$title" "$1"
	while IFS= read -r line || [ "$line" ]; do
		if [ "$line" = $STEP ]; then
			progress_step
		else
			progress_clear
			printf '%s\n' "$line"
		fi
	done
	progress_end
}

# After `sudo make`, the owner of the checkout must still be able to build without sudo.
return_to_owner() {
	local give=(-user 0 -execdir chown -h "${SUDO_UID-}:${SUDO_GID-}" {} +)
	[[ $EUID = 0 && ${SUDO_UID:-0} != 0 && $SUDO_UID = "$(stat -c %u .)" ]] || return 0
	PATH=/usr/bin:/bin
	find build build/dl build/dl/* -maxdepth 0 "${give[@]}"
	find build/{deps,dl/ganesha,bpf,man,proto,release,asan,tsan,fuzz} -xdev "${give[@]}"
} 2>/dev/null
trap return_to_owner EXIT

if [ "${V-}" ]; then
	"${make[@]}"
else
	make+=(--silent "say=@echo $STEP")
	steps=$("${make[@]}" --dry-run 2>/dev/null | grep -cx "echo $STEP")
	if [ "$steps" = 0 ]; then
		"${make[@]}" && echo "$title: up to date"
	else
		"${make[@]}" 2>&1 | show_progress "$steps"
	fi
fi
