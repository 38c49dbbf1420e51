# shellcheck shell=bash
# mirror.sh: two clusters, the sites a and b, each in its own network namespace and with an agent.
# Source it after tap.sh. With T_TLS=1, each site has its own certificate authority.
#
#   mirror_begin [LINK OPTION]...  starts both sites, mounts them at a and b, and enters $T_DIR
#   mirror_pair NAME [OPTION]...   mirrors the volume a/NAME, created if necessary, to b/NAME
#   mirror_get DIR KEY             prints a value of `mirror status --json`
#   mirror_has DIR KEY REGEX       the same as a condition, for wait_for
#   mirror_same FROM TO WHAT       a result: rsync finds no difference
#   mirror_link down|up            silently drops all packets between the sites, or stops that
#   mirror_link_bytes              prints the bytes that have crossed the link in both directions
#   mirror_end                     stops everything, runs fsck, and prints the plan
#   site_in SITE COMMAND...        runs in its namespace, with its administrator's credentials
#   site_server SITE, site_mount SITE [NAME [OPTIONS]], site_agent SITE [NAME [PORT]]   start one
#   site_stop NAME                 stops server-SITE or agent-SITE, and expects status 0
#   site_kill NAME                 the same with SIGKILL
#
# The link options are those of tools/bench/wanlink.c. A site's files are in site-SITE/, and logs
# in NAME.log. Before mirror_begin, a case may set SITE_SIZE[SITE], SITE_SERVER[SITE] (lines at the
# end of [server]), the array SITE_SYSCTL and SITE_MOUNT_OPTS.
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/volume_commands.sh"

declare -A SITE_HOST=([a]=10.78.0.1 [b]=10.78.0.2) SITE_SIZE=([a]=4G [b]=4G) SITE_SERVER=()
SITE_SYSCTL=()

site_exec() { # SITE COMMAND...
	[ -z "${T_TLS-}" ] || export CLAUDEFS_TLS=$T_DIR/site-$1/tls/admin
	exec nsenter -n -t "$(cluster_pid "net-$1")" "${@:2}"
}
site_in() (site_exec "$@")

site_spawn() { # NAME COMMAND...
	"${@:2}" >>"$T_DIR/$1.log" 2>&1 </dev/null &
	echo $! >"$T_DIR/$1.pid"
}
site_ready_or_gone() { "${@:2}" || ! cluster_alive "$1"; }
site_await() { # NAME CONDITION...: ends the case unless the process gets that far
	wait_for 30 site_ready_or_gone "$@" && cluster_alive "$1" && return
	not_ok "$1 starts" "$(tail -n 5 "$T_DIR/$1.log")"
	exit 1
}
site_log_size() { stat -c %s "$T_DIR/$1.log" 2>/dev/null || echo 0; }
site_logged() { tail -c "+$(($2 + 1))" "$T_DIR/$1.log" | grep -q "$3"; } # NAME OFFSET TEXT
site_listens() { site_in "$1" ss -Hltn "sport = $2" | grep -q .; }
site_unshared() { [ "$(readlink "/proc/$1/ns/net")" != "$(readlink /proc/self/ns/net)" ]; }

site_stop() { kill -TERM "$(cluster_pid "$1")" && cluster_reap "$1" 0; }
site_kill() { kill -KILL "$(cluster_pid "$1")" && cluster_reap "$1" 137; } 2>/dev/null

site_format() {
	local dir=$T_DIR/site-$1
	mkdir -p "$dir/state"
	[ -z "${T_TLS-}" ] || (T_DIR=$dir cluster_tls) || return
	cat >"$dir/claudefsd.conf" <<-END
		[server]
		listen = $CLUSTER_ADDR
		state_dir = $dir/state
		${SITE_SERVER[$1]-}
		[target.0]
		path = $dir/store.img
	END
	claudefs format --size "${SITE_SIZE[$1]}" "$dir/store.img"
}

site_server() {
	local dir=$T_DIR/site-$1 start
	start=$(site_log_size "server-$1")
	site_spawn "server-$1" site_exec "$1" "$T_BIN/claudefsd" --config "$dir/claudefsd.conf" \
		${T_TLS:+--tls "$dir/tls/server"}
	site_await "server-$1" site_logged "server-$1" "$start" ' serving on '
}

site_mount() {
	local name=${2-$1} extra=${3-${SITE_MOUNT_OPTS-}} start
	local options=cachedir=$T_DIR/cache-$name,cachesize=1G${T_TLS:+,tls=$T_DIR/site-$1/tls/client}
	mkdir -p "$T_DIR/$name" "$T_DIR/cache-$name"
	start=$(site_log_size "$name")
	site_spawn "$name" site_exec "$1" "$T_BIN/claudefs" mount -f -o "$options${extra:+,$extra}" \
		"$CLUSTER_ADDR" "$T_DIR/$name"
	cluster_mounts+=("$name")
	site_await "$name" site_logged "$name" "$start" ' is mounted at '
}

site_agent() {
	local name=${2-agent-$1} port=${3-9530}
	site_spawn "$name" site_exec "$1" "$T_BIN/claudefs-mirror" --listen "${SITE_HOST[$1]}:$port" \
		${T_TLS:+--tls "$T_DIR/site-$1/tls/client"} "$CLUSTER_ADDR"
	site_await "$name" site_listens "$1" "$port"
}

mirror_network() { # [LINK OPTION]...
	local site
	for site in a b; do
		site_spawn "net-$site" unshare -n sleep infinity
		site_await "net-$site" site_unshared $!
	done
	site_spawn link "$T_BIN/wanlink" "$@" "/proc/$(cluster_pid net-a)/ns/net" \
		"/proc/$(cluster_pid net-b)/ns/net"
	site_await link site_in b ip link show wan0
	for site in a b; do
		[ ${#SITE_SYSCTL[@]} = 0 ] || site_in $site sysctl -q "${SITE_SYSCTL[@]}" || exit 1
		site_in $site ip -batch - <<-END || exit 1
			link set lo up
			address add ${SITE_HOST[$site]}/24 dev wan0
			link set wan0 up
		END
	done
}

mirror_link() {
	local -A signal=([down]=USR1 [up]=USR2)
	kill -"${signal[$1]}" "$(cluster_pid link)"
}
mirror_link_bytes() {
	awk '$1 == "wan0:" { printf "%.0f\n", $2 + $10 }' "/proc/$(cluster_pid net-a)/net/dev"
}

mirror_cleanup() {
	local file
	cluster_cleanup
	for file in "$T_DIR"/{agent-*,server-*,link,net-*}.pid; do
		[ ! -e "$file" ] || stop_pid "$(<"$file")"
	done
}

# shellcheck disable=SC2120 # the options are optional
mirror_begin() {
	local site
	cluster_real || skip_all "this needs real servers"
	[[ -w /dev/fuse && -w /dev/net/tun ]] || skip_all "needs /dev/fuse and /dev/net/tun"
	unshare -n true 2>/dev/null || skip_all "needs network namespaces"
	cleanup mirror_cleanup
	cd "$T_DIR" || exit 1
	PATH=$T_BIN:$PATH
	mirror_network "$@"
	for site in a b; do
		site_format $site >format.log 2>&1 || not_ok "format" "$(<format.log)" || exit 1
		site_server $site
		site_mount $site
		site_agent $site
	done
}

mirror_pair() {
	[ -d "$T_DIR/a/$1" ] || claudefs volume create "$T_DIR/a/$1" || return
	claudefs mirror add "$T_DIR/b/$1" --replica --address "${SITE_HOST[b]}" >"$T_DIR/$1.token" &&
		claudefs mirror add "$T_DIR/a/$1" --to "$T_DIR/$1.token" "${@:2}"
}

mirror_get() { claudefs mirror status --json "$1" | json "j['$2']"; }
mirror_has() { [[ $(mirror_get "$1" "$2") =~ $3 ]]; }

mirror_diff() { rsync -nicaHAX --delete --numeric-ids --modify-window=-1 "$1/" "$2/" 2>&1; }
mirror_same() { is "$(mirror_diff "$1" "$2")" "" "$3"; }

mirror_stop() {
	local name
	cd "$T_DIR" || exit 1
	for name in "${cluster_mounts[@]}"; do cluster_umount "$name"; done
	for name in agent-*.pid server-*.pid; do [ ! -e "$name" ] || site_stop "${name%.pid}"; done
}

mirror_end() {
	local site
	mirror_stop
	for site in a b; do
		try "fsck finds nothing wrong at site $site" \
			claudefs fsck --config "site-$site/claudefsd.conf"
	done
	cluster_end
	done_testing
}
