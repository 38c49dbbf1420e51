# packages.sh: the Debian packages of the peers.
# shellcheck shell=bash

missing_packages() { # SYSTEM: prints them on one line
	local entry needs=() missing=()
	case $1 in # PROGRAM:PACKAGE
	bindfs) needs=(bindfs:bindfs) ;;
	moosefs)
		needs=(mfsmaster:moosefs-master mfschunkserver:moosefs-chunkserver
			mfsmount:moosefs-client)
		;;
	cephfs)
		needs=(ceph:ceph-common ceph-mon:ceph-mon ceph-osd:ceph-osd ceph-mds:ceph-mds
			ceph-fuse:ceph-fuse)
		;;
	esac
	for entry in "${needs[@]}"; do
		command -v "${entry%:*}" >/dev/null || missing+=("${entry#*:}")
	done
	echo "${missing[*]}"
}

# As in scripts/deps.sh, a temporary policy-rc.d keeps the packages from starting services.
install_packages() ( # SYSTEM
	policy=/usr/sbin/policy-rc.d
	read -ra packages <<<"$(missing_packages "$1")"
	[ ${#packages[@]} -gt 0 ] || exit 0
	if [ ! -e $policy ]; then
		trap 'rm -f $policy' EXIT
		printf '#!/bin/sh\nexit 101\n' >$policy
		chmod +x $policy
	fi
	verdict=0
	$policy "${packages[0]}" start || verdict=$?
	[ $verdict = 101 ] || die "$policy lets services start: install ${packages[*]} manually"
	say "installing ${packages[*]}"
	apt=(env DEBIAN_FRONTEND=noninteractive apt-get -qq -o DPkg::Lock::Timeout=600)
	"${apt[@]}" update >&2 || say "apt-get update failed; using the existing package lists"
	"${apt[@]}" install -y --no-install-recommends --no-remove "${packages[@]}" \
		</dev/null >/dev/null || die "cannot install ${packages[*]}"
)
