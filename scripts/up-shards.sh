# up-shards.sh: `make up SHARDS=n`, for up.sh. Adds shards until there are n, and makes each new
# subdirectory of projects/ in the mount a volume.
# shellcheck shell=bash
SHARDS=${SHARDS:-1}
if [[ ! $SHARDS =~ ^[1-9][0-9]?$ ]] || ((SHARDS > 64)); then die "SHARDS=$SHARDS: must be 1 to 64"; fi

shards_command() { # VERB
	local tls=()
	[ "$TLS" != 1 ] || tls=(--tls "$UP/tls/admin")
	"$BIN/claudefs" shard "$1" "${tls[@]}" "127.0.0.1:$PORT"
}

shards_up() {
	local count
	count=$(shards_command ls | tail -n +2 | wc -l) || die "cannot list the shards"
	for (( ; count < SHARDS; count++)); do shards_command add >/dev/null || die "cannot add a shard"; done
	SHARDS=$count
	mkdir -p "$MNT/projects"
	give_to_user "$MNT/projects"
	"$BIN/claudefs" volume auto "$MNT/projects" >/dev/null || die "cannot make projects/ spread over the shards"
}

shards_report() {
	echo "shards:     $SHARDS; new directories in ${MNT#"$PWD/"}/projects spread over them" \
		"($(typed "$BIN/claudefs") volume ls $(typed "$MNT"))"
}
