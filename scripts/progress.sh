# progress.sh: shows the progress of a phase of `make up` or `make test`. A terminal gets one line
# that is rewritten. A pipe gets a line at the start, one every 30 seconds, and one at the end.
# shellcheck shell=bash
PROGRESS_INTERVAL_S=30

progress_begin() { # TITLE STEPS
	progress_title=$1 progress_steps=$2 progress_done=0 progress_began=$SECONDS
	progress_show
}

progress_clear() { [ ! -t 1 ] || printf '\r\033[K'; } # makes way for other output

progress_show() {
	progress_shown=$SECONDS
	progress_clear
	printf '%s: %d of %d, %d s' "$progress_title" "$progress_done" "$progress_steps" \
		$((SECONDS - progress_began))
	[ -t 1 ] || echo
}

progress_step() {
	progress_done=$((progress_done + 1))
	if [ -t 1 ] || ((SECONDS - progress_shown >= PROGRESS_INTERVAL_S)); then progress_show; fi
}

progress_end() {
	progress_show
	[ ! -t 1 ] || echo
}
