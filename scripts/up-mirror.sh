# up-mirror.sh: `make up MIRROR=1`, for up.sh and down.sh. The second site is a single server in
# $UP/site2, mounted at $MNT with a 2 appended. Each site has an agent, and mirrored/ is mirrored.
# shellcheck shell=bash
MIRROR_UP=$UP/site2 MIRROR_MNT=${MNT}2

mirror_prepare() { # MIRROR defaults to whether there is a second site
	[ ! -d "$MIRROR_UP" ] || : "${MIRROR:=1}"
	: "${MIRROR:=0}"
	[[ $MIRROR = 0 || -x $BIN/claudefs-mirror ]] || die "$BIN/claudefs-mirror is missing: run make first"
}

mirror_site() { # SCRIPT: runs it for the second site
	env UP="$MIRROR_UP" MNT="$MIRROR_MNT" BIN="$BIN" PORT=$((PORT + 30)) TLS="${TLS-}" \
		SECOND_SITE=1 MIRROR=0 NODES=1 SHARDS=1 S3=0 NFS=0 ACCEL=0 "scripts/$1"
}

mirror_agent_pid() { # DIR
	local pid
	read -r pid 2>/dev/null <"$1/mirror.pid" && ours "$pid" claudefs-mirror && echo "$pid"
}

mirror_agent() { # DIR PORT SERVERS
	local PORT=$2 tls=() tries
	! mirror_agent_pid "$1" >/dev/null || return 0
	need_port
	[ "$TLS" = 0 ] || tls=(--tls "$1/tls/client")
	private_log "$1/mirror.log"
	setsid "$BIN/claudefs-mirror" --listen "127.0.0.1:$PORT" "${tls[@]}" "$3" \
		>>"$1/mirror.log" 2>&1 </dev/null &
	echo $! >"$1/mirror.pid"
	for ((tries = 0; tries < 300; tries++)); do
		! listening || return 0
		! gone $! || break
		sleep 0.1
	done
	die "claudefs-mirror did not start: $(tail -n 1 "$1/mirror.log")"
}

mirror_pair() { # ADDRESS of the second site's agent
	local first=$MNT/mirrored second=$MIRROR_MNT/mirrored
	if [ -e "$MIRROR_UP/paired" ]; then # the port may have changed, or the mirror be removed
		"$BIN/claudefs" mirror set "$first" --address "$1" || true
		return
	fi
	[ -e "$first" ] || "$BIN/claudefs" volume create "$first" || return
	give_to_user "$first"
	"$BIN/claudefs" mirror add "$second" --replica --address "$1" |
		"$BIN/claudefs" mirror add "$first" --to - --interval 5s || return
	touch "$MIRROR_UP/paired"
	"$BIN/claudefs" mirror sync "$first"
}

mirror_up() { # SERVERS of the first site
	mirror_site up.sh >/dev/null || die "the second site did not start"
	mirror_agent "$MIRROR_UP" $((PORT + 21)) "127.0.0.1:$((PORT + 30))"
	mirror_agent "$UP" $((PORT + 20)) "$1"
	mirror_pair "127.0.0.1:$((PORT + 21))" || die "cannot mirror $MNT/mirrored"
}

mirror_report() {
	echo "mirror:     between ${MNT#"$PWD/"}/mirrored and ${MIRROR_MNT#"$PWD/"}/mirrored" \
		"at a second site ($(as_admin) mirror ls $(typed "$MNT"))"
}

mirror_down() { # prints something if anything was up
	local agent
	[ ! -d "$MIRROR_UP" ] || mirror_site down.sh | sed '/^was not up$/d' || return
	agent=$(mirror_agent_pid "$UP") || return 0
	kill -TERM "$agent"
	wait_gone 60 "$agent" || die "claudefs-mirror (pid $agent) has not ended 60 s after SIGTERM"
	rm -f "$UP/mirror.pid"
	echo stopped
}
