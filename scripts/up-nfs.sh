# up-nfs.sh: the NFS gateway of `make up NFS=1`, for up.sh and down.sh. Its files are in $UP/nfs.
# It serves 127.0.0.1 only, and does not squash root.
# shellcheck shell=bash
NFS_DIR=$UP/nfs NFS_MOUNT=$UP/nfs/export NFS_PORT=${NFS_PORT:-2049}
NFSD=/proc/fs/nfsd
PATH=$PATH:/usr/sbin:/sbin

nfs_prepare() { # sets NFS to 0, knfsd or ganesha
	local running=0
	[ ! -e "$NFS_DIR/kind" ] || running=$(<"$NFS_DIR/kind")
	NFS=${NFS:-$running}
	[[ $NFS =~ ^(0|1|knfsd|ganesha)$ ]] || die "NFS=$NFS: must be 0, 1, knfsd or ganesha"
	[[ $NFS_PORT =~ ^[1-9][0-9]{0,4}$ && $NFS_PORT -le 65535 ]] || die "NFS_PORT=$NFS_PORT: must be 1 to 65535"
	[[ $running = 0 || $NFS = 1 || $NFS = "$running" ]] || die "NFS=$NFS: $running is up: run make down first"
	[ "$running" = 0 ] || NFS=$running
	[ "$NFS" != 0 ] || return 0
	[ "$NFS" != ganesha ] || return 0
	if grep -qw nfsd /proc/filesystems || modprobe -q nfsd 2>/dev/null; then
		NFS=knfsd
	else
		[ "$NFS" = 1 ] || die "NFS=knfsd: this kernel has no nfsd (CONFIG_NFSD)"
		NFS=ganesha
	fi
}

nfsd_runs() { [[ $(cat $NFSD/threads 2>/dev/null) = [1-9]* ]]; }
start_helper() { # PROGRAM ARGUMENT...: a daemon of nfs-utils, unless the host runs it
	! grep -qsxF "$1" /proc/[0-9]*/comm || return 0
	setsid "$@" >>"$NFS_DIR/log" 2>&1 </dev/null &
	echo $! >"$NFS_DIR/$1.pid"
}
stop_helper() { # PROGRAM
	local pid
	if pid=$(cat "$NFS_DIR/$1.pid" 2>/dev/null) && grep -qsxF "$1" "/proc/$pid/comm"; then
		kill -TERM "$pid"
		wait_gone 30 "$pid" || die "$1 (pid $pid) has not ended 30 s after SIGTERM"
	fi
	rm -f "$NFS_DIR/$1.pid"
}
mount_for_nfsd() { # TYPE DIR
	mountpoint -q "$2" || { mkdir -p "$2" && mount -t "$1" "$1" "$2"; } || die "cannot mount $1 at $2"
}
export_mounted() { MNT=$NFS_MOUNT mounted; }

# The gateway has a persistent mount of its own. A server that runs already is shared.
knfsd_up() { # SERVERS
	local options="cachedir=$NFS_DIR/cache,persist=auto$TLS_OPTION" error pipes port
	command -v exportfs >/dev/null || (
		say() { echo "$*" >&2; }
		. scripts/packages.sh
		install_without_services nfs-kernel-server
		# The package enables a server on all addresses for the next boot.
		systemctl disable nfs-server.service >/dev/null 2>&1 || true
	) || exit 1
	mkdir -p "$NFS_MOUNT"
	export_mounted || error=$(timeout 60 "$BIN/claudefs" mount "$1" "$NFS_MOUNT" -o "$options" 2>&1 </dev/null) ||
		die "cannot mount $NFS_MOUNT: $error"
	mount_for_nfsd nfsd $NFSD
	error=$("$BIN/claudefs" nfs export --no-root-squash "$NFS_MOUNT" 127.0.0.1 2>&1) || die "$error"
	if ! nfsd_runs; then
		pipes=$(nfsconf --get general pipefs-directory) || pipes=/var/lib/nfs/rpc_pipefs
		mount_for_nfsd rpc_pipefs "$pipes"
		start_helper nfsdcld --foreground
		start_helper rpc.mountd --foreground --no-nfs-version 3
		touch "$NFS_DIR/own-server"
		timeout 120 rpc.nfsd --host 127.0.0.1 --port "$NFS_PORT" --no-nfs-version 3 --grace-time 10 8 \
			>>"$NFS_DIR/log" 2>&1 || die "rpc.nfsd did not start: $(tail -n 1 "$NFS_DIR/log")"
	fi
	port=$(awk '$1 == "tcp" {print $2; exit}' $NFSD/portlist)
	printf 'mount -t nfs -o vers=4.2,port=%s 127.0.0.1:%q MOUNTPOINT\n' "$port" "$NFS_MOUNT" >"$NFS_DIR/command"
}

knfsd_down() {
	local error
	[ ! -e "$NFS_DIR/own-server" ] || rpc.nfsd 0 || die "cannot stop the NFS server"
	rm -f "$NFS_DIR/own-server"
	stop_helper rpc.mountd
	stop_helper nfsdcld
	error=$("$BIN/claudefs" nfs unexport "$NFS_MOUNT" 2>&1) || [[ $error = *"not exported by"* ]] || die "$error"
	! export_mounted || error=$("$BIN/claudefs" umount "$NFS_MOUNT" 2>&1) || die "$error"
}

ganesha_up() { # SERVERS
	local dir=$NFS_DIR/ganesha command
	if grep -qszxF "$dir/ganesha.conf" "/proc/$(cat "$dir/pid" 2>/dev/null)/cmdline"; then return; fi
	command=$(NFS_SQUASH=none NFS_TLS=${TLS_OPTION#,tls=} scripts/nfs-ganesha.sh start "$dir" "$1" "$NFS_PORT") ||
		{ rm "$NFS_DIR/kind" && exit 1; }
	echo "$command" >"$NFS_DIR/command"
}
ganesha_down() { scripts/nfs-ganesha.sh stop "$NFS_DIR/ganesha"; }

nfs_up() { # SERVERS
	mkdir -p "$NFS_DIR"
	private_log "$NFS_DIR/log"
	echo "$NFS" >"$NFS_DIR/kind"
	"${NFS}_up" "$1"
}
nfs_down() {
	if [ "$(<"$NFS_DIR/kind")" = knfsd ]; then knfsd_down; else ganesha_down; fi
	rm "$NFS_DIR/kind"
}
nfs_report() { echo "nfs:        $(<"$NFS_DIR/command")  # $NFS"; }
