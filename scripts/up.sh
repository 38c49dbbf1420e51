#!/bin/bash
# up.sh (`make up`): one server with one store in a sparse file, mounted at ./mnt; says where, and what to try.
# Formats the store the first time only, so data survives `make down`. A no-op when all is up.
# PORT=9510, UP=build/up (store, configuration, logs), MNT=mnt and BIN=build/release/bin can be set.
# NODES=n starts a cluster of n servers instead (up-cluster.sh).
# SHARDS=n spreads the metadata over n shards (up-shards.sh).
# TLS=1 creates an authority in $UP/tls, and uses mutual TLS until TLS=0 is given (up-tls.sh).
# S3=1 also starts an S3 server in $UP/s3 and tiers the data to it, from then on (up-s3.sh).
# NFS=1 also starts an NFS gateway on 127.0.0.1:$NFS_PORT (2049); NFS=knfsd|ganesha chooses it (up-nfs.sh).
# MIRROR=1 also starts a second site, and mirrors a volume to it, from then on (up-mirror.sh).
# ACCEL=1 also turns on every fast path that this kernel allows, and reports each (accel.sh).
# The first server then schedules the whole machine, if the kernel has sched_ext (up-sched.sh).
set -euo pipefail
umask go-w
cd "$(dirname "$0")/.."
. scripts/up-common.sh
. scripts/accel.sh
. scripts/up-cluster.sh
. scripts/up-mirror.sh
. scripts/up-nfs.sh
. scripts/up-s3.sh
. scripts/up-sched.sh
. scripts/up-shards.sh
. scripts/up-tls.sh
. scripts/up-user.sh

holder_of_port() { # "name (pid N)" of who listens there
	local inode fd
	inode=$(awk -v p="$(printf ':%04X' "$PORT")" '$4 == "0A" && substr($2, length($2) - 4) == p {print $10; exit}' \
		/proc/net/tcp /proc/net/tcp6 2>/dev/null)
	for fd in /proc/[0-9]*/fd/*; do
		if [ "$(readlink "$fd" 2>/dev/null)" = "socket:[${inode:-none}]" ]; then
			fd=${fd#/proc/}
			echo "$(cat "/proc/${fd%%/*}/comm") (pid ${fd%%/*})"
			return
		fi
	done
	echo "a process of another user"
}
listening() { (exec 3<>"/dev/tcp/127.0.0.1/$PORT") 2>/dev/null; }
need_port() {
	local i
	for ((i = 0; i < 50; i++)); do # a killed server's ring lets go of its socket a little later
		listening || break
		sleep 0.1
	done
	! listening || die "port $PORT is taken by $(holder_of_port): stop that, or use make up PORT=..."
}
format_store() { # FILE OPTION...: unless it exists. An interrupted format leaves FILE.new only
	[ ! -e "$1" ] || return 0
	rm -f "$1.new"
	"$BIN/claudefs" format --size 8G --yes "${@:2}" "$1.new" >"$UP/format.log" 2>&1 ||
		die "cannot format $1: $(tail -n 1 "$UP/format.log")"
	mv "$1.new" "$1"
}
run_server() { # DIR OPTION...
	timeout 60 "$BIN/claudefsd" --config "$1/claudefsd.conf" --daemon "${@:2}" >"$1/start.log" 2>&1 </dev/null
}
start_server() { # DIR
	sched_run_server "$1" ||
		die "claudefsd did not start: $(tail -qn 1 "$1/start.log" "$1/claudefsd.log" 2>/dev/null | grep . | tail -n 1)"
}
mount_with() { # MORE-OPTIONS
	timeout 60 "$BIN/claudefs" mount "${servers:-127.0.0.1:$PORT}" "$MNT" -o "cachedir=$UP/cache$TLS_OPTION$1" \
		>"$UP/mount.log" 2>&1 </dev/null
}
await_health() { # Servers that have just started report "unknown". Bad health is no reason to fail.
	local tls=() end=$((SECONDS + 20))
	[ "$TLS" = 0 ] || tls=(--tls "$UP/tls/admin")
	until "$BIN/claudefs" health "${tls[@]}" "127.0.0.1:$PORT" >/dev/null 2>&1; do
		[ $SECONDS -lt $end ] || break
		sleep 0.2
	done
}
passthrough_obstacle() { # prints nothing if the mount can pass files through
	local state
	state=$("$BIN/claudefs" status "$MNT" | sed -nE 's/^fastpath +passthrough: //p') || true
	case $state in
	on | on,*) ;;
	*CAP_SYS_ADMIN*) echo "it needs CAP_SYS_ADMIN$([ $EUID = 0 ] || echo ": run sudo make up")" ;;
	*", "?*) echo "${state#*, }" ;;
	*) echo "${state:-the mount does not report its status}" ;;
	esac
}

ACCEL=${ACCEL:-0}
for name in ACCEL MIRROR S3 TLS; do
	[[ ${!name:-0} = [01] ]] || die "$name=${!name}: must be 0 or 1"
done
for program in claudefsd claudefs; do
	[ -x "$BIN/$program" ] || die "$BIN/$program is missing: run make first"
done
choose_user
mirror_prepare
nfs_prepare
take_over
cluster_size
mkdir -p "$UP/state" "$UP/cache"
chmod 700 "$UP/state" "$UP/cache"
store=$UP/store.img
tls_prepare
s3_prepare

servers=
if [ "$NODES" != 1 ]; then
	cluster_up
elif server=$(server_pid); then
	PORT=$(cat "$UP/port" 2>/dev/null || echo "$PORT")
else
	need_port
	format_store "$store"
	cat >"$UP/claudefsd.conf" <<-END
		[server]
		listen = 127.0.0.1:$PORT
		state_dir = $UP/state
		pid_file = $UP/claudefsd.pid
		log_file = $UP/claudefsd.log
		$(tls_key server1)

		[target.0]
		path = $store
		$(s3_section)
	END
	echo "$PORT" >"$UP/port"
	start_server "$UP"
fi

already=
if mounted && ! timeout 10 stat -f "$MNT" >/dev/null 2>&1; then # its client is dead
	umount -l "$MNT" 2>/dev/null || fusermount3 -uz "$MNT"
fi
if [ "$ACCEL" = 1 ]; then
	! mounted || [ -e "$ACCEL_CHANGES" ] || die "${MNT#"$PWD/"} is mounted without ACCEL=1: run make down first"
	accel_enable
fi
if mounted; then
	[ -z "$server" ] || already="already up: "
else
	mkdir -p "$MNT"
	# passthrough=on fails the mount where passthrough cannot work; the report then gives the reason
	# own_root fails it if the user has given the root directory away.
	{ [ "$ACCEL" = 1 ] && mount_with ,passthrough=on; } ||
		{ [ $EUID != 0 ] && mount_with ,own_root; } || mount_with "" ||
		die "cannot mount $MNT: $(tail -n 1 "$UP/mount.log")"
	mounted || die "claudefs mount succeeded, but nothing is mounted at $MNT"
fi
give_to_user "$MNT"
[ "$SHARDS" = 1 ] || shards_up
[ "$MIRROR" = 0 ] || mirror_up "${servers:-127.0.0.1:$PORT}"
[ "$NFS" = 0 ] || nfs_up "${servers:-127.0.0.1:$PORT}"
[ "${SECOND_SITE-}" ] || await_health # the agent of that site starts later
claudefs=$(typed "$BIN/claudefs") mnt=$(typed "$MNT")
admin=$claudefs address=
[ "$PORT" = 9510 ] || address=" 127.0.0.1:$PORT"
echo "${already}mounted at ${MNT#"$PWD/"}"
[ "$ACCEL" = 0 ] || accel_report
[ "$ACCEL" = 0 ] || sched_report
if [ "$TLS" = 1 ]; then
	tls_report
	address=" --tls $(typed "$UP/tls/admin")$address"
	admin=$(as_admin) # only its owner can read the key
fi
[ "$SHARDS" = 1 ] || shards_report
[ "$S3" = 0 ] || s3_report
[ "$MIRROR" = 0 ] || mirror_report
[ "$NFS" = 0 ] || nfs_report
echo "state:      $admin status$address"
echo "stop:       make down"
obstacle=$(passthrough_obstacle)
[ -z "$obstacle" ] || echo "no passthrough: $obstacle"
cat <<END

Try these: store a tree, take a snapshot, and check the servers.
    cp -r docs $mnt/ && $claudefs du $mnt/docs
    $claudefs snapshot create $mnt && ls $mnt/.snap
    $admin health$address
END
[ "$obstacle" ] || cat <<END
This one shows FUSE passthrough: the kernel reads a snapshot's large file without the client.
    head -c 32M /dev/urandom >$mnt/large && f=\$($claudefs snapshot create $mnt "large-\$(date +%s%N)")/large &&
        $claudefs warmup "\$f" && cksum "\$f" && $claudefs status $mnt | grep ^served
END
