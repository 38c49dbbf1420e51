#!/bin/bash
# A case fails if its guest's kernel logs a fault or cannot unload a ClaudeFS module: also with a
# silenced console, a cleared log, a restart, a power cut, another init and an ignored exit status.
# lane: vm
# timeout: 900
# net: host
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/vm.sh"
vm_need 7
vm_kmod 7

# Runs BODY as a case of its own, in which `guest vm_run` or `guest vm_start` boots SCENARIO.
inner_case() { # SCENARIO BODY
	mkdir "$T_DIR/$1"
	# shellcheck disable=SC2016 # the inner shell expands it
	T_DIR=$T_DIR/$1 bash -c '. "$T_TOP/selftests/lib/tap.sh"; . "$T_TOP/selftests/lib/vm.sh"
		scenario=$1 modules=$3
		guest() {
			"$@" --cpus 1 --mem 1G --share "$T_DIR" -- \
				"$T_TOP/selftests/vm/guest/kernel_faults.sh" "$scenario" "$modules"
		}
		eval "$2"; ok "the body ran"; done_testing' - "$1" "$2" "${vm_module%/*}"
}

try "a guest that leaves a process with a module's device open passes" \
	inner_case healthy 'guest vm_run || not_ok booted'
fails "a warning before a restart fails the case, and the first report is printed" \
	'logged a fault:.\[[ 0-9.]*\] WARNING: planted.*cleanup failed.*WARNING: planted' \
	inner_case restart 'guest vm_run --restarts'
# shellcheck disable=SC2016 # the inner shell expands it
fails "a fault before a power cut fails the case" 'status 123.*BUG: Bad page state' \
	inner_case cut 'guest vm_start; wait_for 200 test -e "$T_DIR/logged"; vm_cut'
fails "a module that stays in use fails the case" \
	'module claudefs_gate cannot be unloaded \(references: 1\)' inner_case busy 'guest vm_run'
done_testing
