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

# shellcheck source=scripts/packages.sh
. "$(dirname "${BASH_SOURCE[0]}")/../../../scripts/packages.sh"

install_packages() { # SYSTEM
	local packages
	read -ra packages <<<"$(missing_packages "$1")"
	install_without_services "${packages[@]}"
}
