# up-user.sh: decides who runs the servers and the mount, for up.sh and down.sh. An ordinary user
# runs them until something needs root. From then on root does, through sudo. Either way, the file
# system belongs to the user who typed the command.
# shellcheck shell=bash
ROOT_MARK=$UP_TOP/run-by-root

become_root() { # REASON: starts this script again as root
	local name settings=("UP=$UP_TOP")
	[ $EUID != 0 ] || return 0
	command -v sudo >/dev/null || die "$1: run it as root"
	for name in MNT BIN PORT NODES SHARDS TLS S3 NFS NFS_PORT MIRROR ACCEL; do
		! printenv $name >/dev/null || settings+=("$name=${!name}")
	done
	echo "$1: using sudo" >&2
	exec sudo env "${settings[@]}" "$PWD/scripts/${0##*/}"
}

follow_owner() {
	if [[ -e $ROOT_MARK || (-e $UP/state && ! -O $UP/state) ]]; then
		become_root "the servers in ${UP_TOP#"$PWD/"} run as another user"
	fi
}

choose_user() {
	follow_owner
	[ "${NFS:-0}" = 0 ] || become_root "NFS=$NFS needs root"
	[ "$SHARDS" = 1 ] || become_root "SHARDS=$SHARDS needs root"
	[ "${MIRROR:-0}" = 0 ] || become_root "MIRROR=1 needs root"
	[ "$ACCEL" = 0 ] || become_root "ACCEL=1 loads kernel modules"
	[[ ! -c /dev/fuse || -w /dev/fuse ]] || become_root "only root may open /dev/fuse here"
}

take_over() { # Root cannot enter the mount of an ordinary user, so it replaces that mount.
	[[ $EUID = 0 && ! -e $ROOT_MARK ]] || return 0
	[[ ! -e $UP/state || -O $UP/state ]] || stop_everything
	mkdir -p "$UP_TOP"
	touch "$ROOT_MARK"
}

as_admin() { # prints the claudefs command for what only root may do
	[[ $EUID != 0 || ${SUDO_UID:-0} = 0 ]] || printf 'sudo '
	typed "$BIN/claudefs"
}

give_to_user() { # DIRECTORY in the mount
	[[ $EUID = 0 && ${SUDO_UID:-0} != 0 && -O $1 ]] || return 0
	chown -h "$SUDO_UID:${SUDO_GID-}" "$1" || die "cannot give $1 to user $SUDO_UID"
}
