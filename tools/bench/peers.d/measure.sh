#!/bin/bash
# measure.sh BIN WORK SCALE ROUNDS ROWS RTT SYSTEM...: starts the systems, runs the rounds and
# writes WORK/results.tsv. suite.sh runs it as process 1 of new network, mount and PID namespaces.
#
# A back end B keeps its state in WORK/B and its log in WORK/B.log. B.sh defines:
#   B_start           starts the servers with start_daemon
#   B_mount SYSTEM    mounts a client with an empty cache on $mnt, with start_client
#   B_prepare         optional; runs once, on the first mount
# The files that hold the file data are in WORK/B/data.
set -uo pipefail
here=$(dirname "$0")
# shellcheck source=tools/bench/peers.d/common.sh
. "$here/common.sh"
[ $$ = 1 ] || die "run make bench NAME=peers instead of $0"
bin=$1 work=$2 scale=$3 rounds=$4 rows=$5 rtt=$6
shift 6
systems=("$@")
# MooseFS rejects 127.0.0.0/8, so the namespace's loopback device gets a second address.
address=192.0.2.1
mnt=$work/mnt results=$work/results.tsv

# shellcheck source=tools/bench/peers.d/processes.sh
. "$here/processes.sh"
# shellcheck source=tools/bench/peers.d/link.sh
. "$here/link.sh"
# shellcheck source=tools/bench/peers.d/local.sh
. "$here/local.sh"
# shellcheck source=tools/bench/peers.d/moosefs.sh
. "$here/moosefs.sh"
# shellcheck source=tools/bench/peers.d/cephfs.sh
. "$here/cephfs.sh"
# shellcheck source=tools/bench/peers.d/glusterfs.sh
. "$here/glusterfs.sh"
# shellcheck source=tools/bench/peers.d/seaweedfs.sh
. "$here/seaweedfs.sh"
# shellcheck source=tools/bench/peers.d/claudefs.sh
. "$here/claudefs.sh"
# shellcheck source=tools/bench/peers.d/jobs.sh
. "$here/jobs.sh"
# shellcheck source=tools/bench/peers.d/direct.sh
. "$here/direct.sh"
# shellcheck source=tools/bench/peers.d/patterns.sh
. "$here/patterns.sh"

note() { echo "# $*" >>"$results"; }

isolate() {
	ip link set lo up && ip address add "$address/32" dev lo &&
		mkdir -p "$mnt" /run/claudefs && mount -t tmpfs tmpfs /run/claudefs || return
	mount -t bpf bpf /sys/fs/bpf 2>/dev/null || true
}

use_system() { # SYSTEM
	system=$1 backend=$(backend_of "$1")
	state=$work/$backend log=$work/$backend.log
}

drop_refused_variants() {
	local name reason accepted=()
	for name in "${systems[@]}"; do
		if [[ $name = claudefs:* ]] && reason=$(claudefs_refusal "$name"); then
			note "$name is left out: $reason"
		else
			accepted+=("$name")
		fi
	done
	systems=("${accepted[@]}")
	[ ${#systems[@]} -gt 0 ] || die "no system is left to measure: $reason"
}

set_up_backend() {
	[[ $system != claudefs:* ]] || local system=claudefs # a variant may be read-only
	mkdir -p "$state/data" && "${backend}_start" && mount_client || return
	if declare -F "${backend}_prepare" >/dev/null; then "${backend}_prepare" || return; fi
	run chmod 777 "$mnt" || return
	if [ "$samples" -gt 0 ]; then
		say "$backend: writing $samples files" 2>&3
		job_timeout_s=1800 run_as_user "$bin/databench" -n "$samples" -t 8 \
			populate "$mnt/dataset" || return
	fi
	prepare_patterns || return
	[[ $backend != claudefs || " ${systems[*]} " != *" snapshot "* ]] || run mkdir "$mnt/.snap/prepared" || return
	unmount_client
}

# The jobs of a back end that does not start are recorded as failed; the others still run.
set_up_backends() {
	local name
	for name in "${systems[@]}"; do
		use_system "$name"
		[ -z "${ready[$backend]-}" ] || continue
		say "$backend: starting"
		ready[$backend]=yes
		set_up_backend 3>&2 >>"$log" 2>&1 && continue
		ready[$backend]=no
		report_failure "$backend: setup"
		abort_client
	done
}

report_failure() { # WHAT
	say "$1 failed; its log ends with:"
	tail -n 8 "$log" | cut -c 1-200 | sed 's/^/    /' >&2
}

take_turn() { # JOB
	local row
	measured=()
	if [ "${ready[$backend]}" = yes ] &&
		! { servers_are_alive && mount_client && "job_$1" && unmount_client; } >>"$log" 2>&1
	then
		report_failure "$system: job $1"
		abort_clients
		measured=() # a later error, as from write-back, invalidates the earlier results
	fi
	for row in ${job_rows[$1]}; do
		row_is_selected "$row" || continue
		printf '%s\t%s\t%s\t%s\n' "$round" "$system" "$row" "${measured[$row]-failed$'\t'}"
	done >>"$results"
}

run_round() {
	local job turn
	for job in "${jobs[@]}"; do
		system='' job_is_selected "$job" || continue
		say "round $round of $rounds: $job"
		for turn in "${!systems[@]}"; do # each round starts with another system
			use_system "${systems[(turn + round - 1) % ${#systems[@]}]}"
			! job_is_selected "$job" || take_turn "$job"
		done
	done
}

declare -A ready=() measured=()
trap stop_everything EXIT
trap 'exit 130' TERM
isolate || die "cannot set up the namespaces"
set_scale "$scale" "$rows"
printf 'round\tsystem\trow\tvalue\tremark\n' >"$results"
note "$(describe_machine "$work")"
note "$(describe_scale)"
[ "$scale" = full ] || note "--quick: these results only show that the setup works"
[ "$rtt" = 0 ] || link_start "$rtt" || die "cannot set up the link"
drop_refused_variants
python3 "$here/tree.py" "$tree_files" "$work/tree.tar" || die "cannot create the archive"
install -m 644 "$here/patterns.py" "$work" # the user may be unable to reach the source tree
set_up_backends
for ((round = 1; round <= rounds; round++)); do run_round; done
