# ganesha.sh: NFS-Ganesha gateways for a test case. Source it after tap.sh and cluster.sh.
# shellcheck shell=bash
#
#   ganesha_need               builds the FSAL, which installs and downloads: the case needs "# net: host"
#   ganesha_start NAME PORT    in $T_DIR/NAME, with the NFS_* variables of scripts/nfs-ganesha.sh
#   ganesha_serve NAME         starts it again as a service manager would, and does not wait
#   ganesha_pid NAME           prints the process id
#   ganesha_kill9 NAME
#   ganesha_stop NAME          prints a result: it ended in an orderly way
export NFS_PLUGINS=${T_BIN%/bin}/lib/ganesha
GANESHA=$T_TOP/scripts/nfs-ganesha.sh

ganesha_need() {
	make -s -C "$T_TOP" VARIANT=release fsal >"$T_DIR/fsal.log" 2>&1 && return
	not_ok "the FSAL can be built" "$(tail -n 5 "$T_DIR/fsal.log")"
	exit 1
}
ganesha_start() {
	local out
	cleanup "$GANESHA" stop "$T_DIR/$1"
	out=$("$GANESHA" start "$T_DIR/$1" "$CLUSTER_ADDR" "$2" 2>&1) && return
	not_ok "gateway $1 starts" "$out"
	exit 1
}
ganesha_serve() {
	local dir=$T_DIR/$1
	: >"$dir/ganesha.log"
	DBUS_SYSTEM_BUS_ADDRESS=unix:path=$T_DIR/no-bus LD_PRELOAD=$NFS_PLUGINS/bind_address.so \
		ganesha.nfsd -F -f "$dir/ganesha.conf" -L "$dir/ganesha.log" -p "$dir/ganesha.pid" &>/dev/null &
	echo $! >"$dir/pid"
}
ganesha_pid() { cat "$T_DIR/$1/pid"; }
ganesha_kill9() {
	local pid
	pid=$(ganesha_pid "$1") && kill -KILL "$pid" && wait_for 30 tap_gone "$pid"
}
ganesha_stop() {
	local log=$T_DIR/$1/ganesha.log
	if "$GANESHA" stop "$T_DIR/$1" && grep -q 'regular exit' "$log" && ! grep -qE ':FSAL :(CRIT|WARN)' "$log"; then
		ok "gateway $1 ended well"
	else
		not_ok "gateway $1 ended well" "$(grep -E ':FSAL :(CRIT|WARN)' "$log"; tail -n 5 "$log")"
	fi
}
