# packages.sh: installs Debian packages on first use. The caller defines say and die.
# shellcheck shell=bash

# As in deps.sh, a temporary policy-rc.d keeps the packages from starting services. A temporary
# preset keeps systemd from enabling them.
install_without_services() ( # PACKAGE...
	policy=/usr/sbin/policy-rc.d
	[ $# -gt 0 ] || exit 0
	[ "$(id -u)" = 0 ] || die "must be root to install $*"
	preset=/run/systemd/system-preset/00-claudefs-deps.preset
	trap 'rm -f $preset' EXIT
	mkdir -p ${preset%/*} && echo 'disable *' >$preset
	if [ ! -e $policy ]; then
		trap 'rm -f $policy $preset' EXIT
		printf '#!/bin/sh\nexit 101\n' >$policy
		chmod +x $policy
	fi
	verdict=0
	$policy "$1" start || verdict=$?
	[ $verdict = 101 ] || die "$policy lets services start: install $* manually"
	say "installing $*"
	apt=(env DEBIAN_FRONTEND=noninteractive apt-get -qq -o DPkg::Lock::Timeout=600)
	"${apt[@]}" update >&2 || say "apt-get update failed; using the existing package lists"
	"${apt[@]}" install -y --no-install-recommends --no-remove "$@" </dev/null >/dev/null ||
		die "cannot install $*"
)
