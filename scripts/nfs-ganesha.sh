#!/bin/bash
# nfs-ganesha.sh start|configure DIR SERVERS [PORT] | stop DIR
#
# Runs NFS-Ganesha with the ClaudeFS FSAL on 127.0.0.1:PORT (2049), for tests and trials, and prints
# the mount command. DIR holds the configuration, the log (ganesha.log), the process id (pid) and the
# cache. The first start installs Ganesha. SERVERS is HOST[:PORT],... See docs/guide/nfs.md.
# `configure` only writes DIR/ganesha.conf, and needs NFS_PLUGINS.
# Read at each start:
#   NFS_DATA_SERVERS  ADDRESS:PORT,... of other gateways, for pNFS layouts
#   NFS_SQUASH        root (the default) or none
#   NFS_PATH          the directory to export (/)
#   NFS_TLS           a directory with client credentials
#   NFS_GRACE_S       the grace period and lease time (30)
#   NFS_RECOVERY      the back end for the records of clients: fs (the default) or fs_ng
#   NFS_PLUGINS       the directory that `make fsal` has filled; by default make is run
#   NFS_FSAL_BLOCK    the content of the FSAL block, to export something else
#   NFS_CONFIG        more configuration text
set -euo pipefail
export LC_ALL=C PATH=$PATH:/usr/sbin
top=$(cd "$(dirname "$0")/.." && pwd)
timeout_s=$((60 * ${T_SLOW:-1}))
directory_delegations=/sys/module/nfsv4/parameters/directory_delegations

say() { echo "nfs-ganesha: $*" >&2; }
die() { say "$@"; exit 1; }
usage() { echo "usage: scripts/nfs-ganesha.sh start|configure DIR SERVERS [PORT] | stop DIR" >&2; exit 2; }
. "$top/scripts/packages.sh"

pid() { # fails unless it runs. A stale file may name another process.
	local pid
	pid=$(cat "$dir/pid" 2>/dev/null) && grep -qzxF "$conf" "/proc/$pid/cmdline" 2>/dev/null && echo "$pid"
}

stop() {
	local pid end=$((SECONDS + timeout_s)) killed=
	if pid=$(pid); then
		kill -TERM "$pid" 2>/dev/null || true
		while grep -qs '^State:.[^Z]' "/proc/$pid/task/"*/status; do
			[ "$SECONDS" -lt "$end" ] || { kill -KILL "$pid" 2>/dev/null && killed=1; } || true
			[ "$SECONDS" -lt $((end + timeout_s)) ] || die "process $pid does not end"
			sleep 0.1
		done
	fi
	rm -f "$dir/pid"
	[ -z "$killed" ] || die "Ganesha had to be killed: see $log"
}

configure() { # SERVERS PORT PLUGINS
	local fsal="Name = CLAUDEFS; Servers = \"$1\"; Cache_Dir = \"$dir/cache\";"
	[ -z "${NFS_TLS-}" ] || fsal+=" TLS_Dir = \"$NFS_TLS\";"
	[ -z "${NFS_DATA_SERVERS-}" ] || fsal+=" Data_Servers = \"$NFS_DATA_SERVERS\";"
	# Ganesha 6 would not start without CAP_SYS_RESOURCE, as in a container. 4.3 lacks the option.
	local flusher=
	[[ $(ganesha.nfsd -v) = *V4.* ]] || flusher='Allow_Set_Io_Flusher_Fail = true;'
	cat >"$conf" <<-EOF
		NFS_CORE_PARAM {
		    Bind_Addr = 127.0.0.1;
		    NFS_Port = $2;
		    Protocols = 4;
		    Enable_UDP = false;
		    Enable_NLM = false;
		    Enable_RQUOTA = false;
		    Plugins_Dir = "$3";
		    $flusher
		}
		NFSv4 {
		    Server_Owner = "$HOSTNAME:$2";
		    Server_Scope = claudefs;
		    RecoveryRoot = "$dir/recovery";
		    RecoveryBackend = ${NFS_RECOVERY:-fs};
		    Lease_Lifetime = $grace_s;
		    Grace_Period = $grace_s;
		    Only_Numeric_Owners = true;
		    PNFS_MDS = true;
		    PNFS_DS = true;
		}
		NFS_KRB5 { Active_krb5 = false; }
		MDCACHE { Dir_Chunk = 0; }
		EXPORT {
		    Export_Id = 1;
		    Path = "${NFS_PATH:-/}";
		    Pseudo = /;
		    Protocols = 4;
		    SecType = sys;
		    Squash = ${NFS_SQUASH:-root};
		    Anonymous_Uid = 65534;
		    Anonymous_Gid = 65534;
		    CLIENT { Clients = 127.0.0.1; Protocols = 4; Access_Type = RW; }
		    FSAL { ${NFS_FSAL_BLOCK:-$fsal} }
		}
		${NFS_CONFIG-}
	EOF
}

# Ganesha may keep running without an export that it could not create.
failure() {
	grep -m 1 -E ':(FSAL :CRIT :claudefs|CONFIG :CRIT|EXPORT :CRIT|[A-Z_ ]+ :FATAL)|Cannot bind' "$log" |
		sed -E 's/.* :(CRIT|FATAL|WARN) ://'
}

start() { # SERVERS PORT
	local plugins=${NFS_PLUGINS-} end why build=${B:-build}
	if [ -z "$plugins" ]; then
		env -u MAKEFLAGS -u MAKELEVEL -C "$top" scripts/build-phase.sh \
			'building the NFS-Ganesha module' make VARIANT=release B="$build" fsal >&2 ||
			die "cannot build the FSAL"
		plugins=$(cd "$top" && realpath "$build/release/lib/ganesha")
	fi
	configure "$1" "$2" "$plugins"
	[ ! -e "$log" ] || mv "$log" "$log.old"
	(umask 077 && : >"$log") # It names users' files.
	[ -z "$(ss -Hltn "sport = :$2")" ] || die "port $2 is in use"
	# Ganesha registers with D-Bus if it finds a bus. A trial must not take a system service's name.
	DBUS_SYSTEM_BUS_ADDRESS=unix:path=$dir/no-bus LD_PRELOAD=$plugins/bind_address.so \
		setsid ganesha.nfsd -F -f "$conf" -L "$log" -p "$dir/ganesha.pid" >>"$dir/ganesha.log" 2>&1 </dev/null 9>&- &
	echo $! >"$dir/pid"
	trap stop EXIT
	end=$((SECONDS + timeout_s))
	until grep -q 'NFS SERVER INITIALIZED' "$log"; do
		kill -0 $! 2>/dev/null || die "$(failure || echo "Ganesha ended"): see $log"
		! why=$(failure) || die "$why: see $log"
		[ "$SECONDS" -lt "$end" ] || die "Ganesha did not start in $timeout_s s: see $log"
		sleep 0.1
	done
	! why=$(failure) || die "$why: see $log"
	[[ $(ss -Hltn "sport = :$2") = *127.0.0.1* ]] || die "Ganesha ignores Bind_Addr: see $log"
	trap - EXIT
	# Ganesha rejects the request for a directory delegation in a way that Linux reports as an error.
	modprobe -q nfsv4 2>/dev/null || true
	! grep -qs Y $directory_delegations || say "before mounting, run: echo N >$directory_delegations"
	echo "mount -t nfs -o vers=4.2,port=$2 127.0.0.1:/ MOUNTPOINT"
}

case ${1-}:$# in start:[34] | configure:[34] | stop:2) ;; *) usage ;; esac
dir=$(realpath -m -- "$2")
conf=$dir/ganesha.conf log=$dir/ganesha.log port=${4:-2049} grace_s=${NFS_GRACE_S:-30}
if [ "$1" = stop ]; then
	[ -e "$conf" ] || exit 0
else
	[[ $dir$3${NFS_PATH-}${NFS_TLS-}${NFS_DATA_SERVERS-}${NFS_PLUGINS-} != *[\"\\[:cntrl:]]* ]] ||
		die "names must not contain quotes, backslashes or control characters"
	[[ $port =~ ^[1-9][0-9]{0,4}$ && $port -le 65535 ]] || die "the port must be 1 to 65535"
	[[ $grace_s =~ ^[1-9][0-9]{0,2}$ && $grace_s -le 120 ]] || die "NFS_GRACE_S must be 1 to 120"
	[[ ${NFS_SQUASH:-root} =~ ^(root|none)$ ]] || die "NFS_SQUASH must be root or none"
	[[ ${NFS_RECOVERY:-fs} =~ ^(fs|fs_ng)$ ]] || die "NFS_RECOVERY must be fs or fs_ng"
	[ -e "$conf" ] || [ -z "$(ls -A "$dir" 2>/dev/null)" ] || die "$dir holds other files"
	command -v ganesha.nfsd >/dev/null || "$top/scripts/ganesha-source.sh"
	command -v ss >/dev/null || install_without_services iproute2
	mkdir -p "$dir/recovery"
	touch "$conf"
fi
exec 9>"$dir/lock"
flock -w "$timeout_s" 9 || die "another nfs-ganesha.sh is working on $dir"
if [ "$1" = stop ]; then
	stop
elif [ "$1" = configure ]; then
	configure "$3" "$port" "${NFS_PLUGINS:?}"
else
	! pid >/dev/null || die "a gateway is running in $dir"
	start "$3" "$port"
fi
