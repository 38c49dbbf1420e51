# shellcheck shell=bash
# shell.sh COMMAND: the root shell of the machine $MACHINE in machines.sh. It runs
# in that machine's namespaces, and remembers CLAUDEFS_TLS and join tokens for later commands.
home=$T_DIR/$MACHINE

# Gives the machine private copies of the directories that ClaudeFS uses, and the mount helper.
machine_install() {
	local dir layer
	mount -t tmpfs layers "$home/layers"
	for dir in /etc /var/lib /var/cache "$(realpath /sbin)"; do
		layer=$home/layers/${dir//\//-}
		mkdir "$layer" "$layer.work"
		mount -t overlay -o "lowerdir=$dir,upperdir=$layer,workdir=$layer.work" overlay "$dir"
	done
	mount -t tmpfs run /run
	mkdir -p /run/systemd/system "$home/bin"
	printf '#!/bin/bash\nexec bash -e %q "systemctl $*"\n' "${BASH_SOURCE[0]}" >"$home/bin/systemctl"
	chmod +x "$home/bin/systemctl"
	rm -rf /etc/claudefs
	: >/etc/fstab
	mkdir -p /var/{lib,cache}/claudefs /etc/cron.d
	mount --bind "$home/state" /var/lib/claudefs
	mount --bind "$home/cache" /var/cache/claudefs
	[ "${GUIDE_INSTALLED-}" ] || ln -sf "$T_BIN/mount.claudefs" /sbin/mount.claudefs
}

server=(claudefsd --config /etc/claudefs/claudefsd.conf --log-file "$home/log")
service_start() { "${server[@]}" --daemon --pid-file "$home/pid"; } # waits, as for Type=notify
service_stop() {
	local pid
	pid=$(<"$home/pid")
	kill "$pid"
	while grep -qs '^State:.[^Z]' "/proc/$pid/status"; do sleep 0.05; done
}
systemctl() {
	case $* in
	'start claudefsd' | 'enable --now claudefsd') service_start ;;
	'stop claudefsd' | 'disable --now claudefsd') service_stop ;;
	'restart claudefsd') service_stop && service_start ;;
	'reload claudefsd') kill -HUP "$(<"$home/pid")" ;;
	*) echo "systemctl $*: not supported by the stand-in" >&2 && false ;;
	esac
}

sudo() { "$@"; }

scp() { # [OPTION] MACHINE:PATTERN DESTINATION
	local source=${*: -2:1} files
	mapfile -t files < <(compgen -G "/proc/$(<"$T_DIR/${source%%:*}/holder")/root${source#*:}")
	cp "${@:1:$#-2}" "${files[@]}" "${@: -1}"
}

claudefs() {
	case "${1-} ${2-}" in
	'cluster init') command claudefs "$@" >"$home/printed" ;;
	'cert token') command claudefs "$@" >"$T_DIR/token" ;;
	*) command claudefs "$@" ;;
	esac
}

PATH=$home/bin:$PATH
[ ! -s "$T_DIR/token" ] || { TOKEN=$(<"$T_DIR/token") && export TOKEN; }
[ ! -s "$home/credentials" ] || { CLAUDEFS_TLS=$(<"$home/credentials") && export CLAUDEFS_TLS; }
trap 'printf %s "${CLAUDEFS_TLS-}" >"$home/credentials"' EXIT
eval "$1"
