# queue.sh: decides when each case of run.sh starts.
#
# Cases that must run alone go first, and then the others, those that may take longest first. JOBS of
# them always run. A case that is only waiting holds no CPU slot: while the processors are mostly
# free, more start, up to three times JOBS. Background cases use the time that is left, JOBS at once.
# Once only they are left, they start at the usual priority, so other programs cannot starve them.
# With JOBS=1, every case runs alone.
# shellcheck shell=bash disable=SC2154

QUEUE_BUSY_PERCENT=60 # above this, no case starts beyond JOBS
QUEUE_SAMPLE_MS=500
QUEUE_NICE=10 # a tenth of a busy processor, which the timeout of a background case allows for
queue_commands=() queue_keys=()
declare -A queue_running=() # the kind of each case, by process group
declare -A queue_count=([alone]=0 [yes]=0 [background]=0)

queue_add() { # PARALLEL TIMEOUT SETTINGS NAME SOURCE COMMAND...
	local kind=$1 rank=$2
	[ "$kind" != idle ] || kind=yes rank=$((rank + 100000))
	[[ $JOBS != 1 && $kind =~ ^(yes|background)$ ]] || kind=alone rank=0
	queue_keys+=("$rank $kind ${#queue_commands[@]}")
	queue_commands+=("export T_PARALLEL=$kind $3; run_case $(printf '%q ' "${@:4}")")
}

queue_start() { # KIND INDEX
	set -m # a process group of its own, for queue_kill
	(
		trap - EXIT INT TERM HUP
		(eval "${queue_commands[$2]}")
		echo "$BASHPID" >&7
	) &
	set +m
	queue_running[$!]=$1
	queue_count[$1]=$((queue_count[$1] + 1))
}

queue_kill() {
	local pid
	for pid in "${!queue_running[@]}"; do kill -KILL -- "-$pid" 2>/dev/null; done
}

queue_forget() { # PID
	local kind=${queue_running[$1]-}
	[ "$kind" ] || return 0
	wait "$1" 2>/dev/null
	queue_count[$kind]=$((queue_count[$kind] - 1))
	unset "queue_running[$1]"
	summary_step
}

queue_await() { # until a case ends, or a sample is due
	local pid
	if read -r -t 0.25 -u 7 pid; then
		queue_forget "$pid"
	else
		for pid in "${!queue_running[@]}"; do kill -0 "$pid" 2>/dev/null || queue_forget "$pid"; done
	fi
}

# True at most once for each sample. Time at a lowered priority counts as free.
queue_busy_ticks=0 queue_all_ticks=0 queue_sampled_ms=0
queue_has_free_cpu() {
	local user nice system idle iowait irq softirq steal busy all now_ms=$((${EPOCHREALTIME/./} / 1000))
	((now_ms - queue_sampled_ms >= QUEUE_SAMPLE_MS)) || return 1
	read -r _ user nice system idle iowait irq softirq steal _ </proc/stat || return 1
	busy=$((user + system + irq + softirq + steal - queue_busy_ticks))
	all=$((user + system + irq + softirq + steal + nice + idle + iowait - queue_all_ticks))
	queue_busy_ticks=$((queue_busy_ticks + busy)) queue_all_ticks=$((queue_all_ticks + all)) queue_sampled_ms=$now_ms
	((100 * busy < QUEUE_BUSY_PERCENT * all))
}

queue_of() { printf '%s\n' "${queue_keys[@]}" | sort -s -k 1,1nr | awk -v kind="$1" '$2 == kind {print $3}'; } # KIND

queue_run() {
	local alone beside background
	mapfile -t alone < <(queue_of alone)
	mapfile -t beside < <(queue_of yes)
	mapfile -t background < <(queue_of background)
	mkfifo "$work/ended" && exec 7<>"$work/ended" || exit 1
	while ((${#alone[@]} + ${#beside[@]} + ${#background[@]} + ${#queue_running[@]})); do
		if ((${#background[@]} && queue_count[background] < JOBS)); then
			T_NICE=$((${#alone[@]} + ${#beside[@]} + queue_count[alone] + queue_count[yes] ?
				QUEUE_NICE : 0)) queue_start background "${background[0]}"
			background=("${background[@]:1}")
		elif ((queue_count[alone])); then
			queue_await
		elif ((${#alone[@]})); then
			queue_start alone "${alone[0]}"
			alone=("${alone[@]:1}")
		elif ((${#beside[@]})) && { queue_has_free_cpu && ((queue_count[yes] < 3 * JOBS)) || ((queue_count[yes] < JOBS)); }; then
			queue_start yes "${beside[0]}"
			beside=("${beside[@]:1}")
		else
			queue_await
		fi
	done
}
