#!/bin/bash
# install-packages.sh apt|dnf REQUIRED... [-- IF-AVAILABLE...]: installs packages, and starts no service.
# Of "A|B" among the latter, it takes the first that the release has. After a success, whatever is
# still missing does not exist in the release. This is the only part of the build that needs root;
# packages.sh calls it, through sudo if necessary.
set -euo pipefail
export LC_ALL=C DEBIAN_FRONTEND=noninteractive PATH=$PATH:/usr/sbin:/sbin
say() { echo "packages: $*" >&2; }

manager=$1 required=() temporary=()
shift
while [ $# -gt 0 ] && [ "$1" != -- ]; do required+=("$1") && shift; done
wanted=("${@:2}")
log=$(mktemp)
trap 'rm -f "$log" "${temporary[@]}"' EXIT

quietly() { timeout 1800 "$@" >"$log" 2>&1 </dev/null || { tail -n 5 "$log" >&2 && false; }; }
create_temporary() { # FILE MODE TEXT: unless it exists
	[ ! -e "$1" ] || return 0
	temporary+=("$1")
	printf '%b' "$3" | install -Dm "$2" /dev/stdin "$1"
}

apt=(apt-get -qq -o DPkg::Lock::Timeout=600 -o Acquire::Retries=2 -o Acquire::http::Timeout=20 -o Acquire::https::Timeout=20)
apt_install() { [ $# = 0 ] || quietly "${apt[@]}" install -y --no-install-recommends --no-remove "$@"; }

with_apt() {
	local choice name known stale='' available=()
	timeout 200 "${apt[@]}" -o APT::Update::Error-Mode=any update || stale=1
	[ -z "$stale" ] || say "warning: apt-get update failed; using the existing package lists"
	# shellcheck disable=SC2048,SC2086 # a list of names
	known=" $([ ${#wanted[@]} = 0 ] || apt-cache policy ${wanted[*]//|/ } |
		awk '/^[^ ]/ {sub(/:$/, ""); name = $0} $1 == "Candidate:" && $2 != "(none)" {print name}' | xargs) "
	for choice in "${wanted[@]}"; do
		for name in ${choice//|/ }; do
			if [[ $known = *" $name "* ]]; then available+=("$name") && break; fi
		done
	done
	create_temporary /usr/sbin/policy-rc.d 755 '#!/bin/sh\nexit 101\n'
	if [[ " ${available[*]} " = *" postgresql "* ]] && apt_install postgresql-common; then # no database cluster either
		sed -i 's/^#*create_main_cluster.*/create_main_cluster = false/' /etc/postgresql-common/createcluster.conf
	fi
	if ! apt_install "${required[@]}" "${available[@]}"; then
		[ ${#available[@]} = 0 ] || apt_install "${required[@]}"
		return 1
	fi
	[ -z "$stale" ] || [ ${#available[@]} = ${#wanted[@]} ] # old lists do not tell what the release has
}

# Development packages are in CRB, which is enabled for this transaction only, and a few in EPEL.
# The rebuilds of RHEL carry epel-release. On RHEL itself, the administrator has to add it.
with_dnf() {
	local repos repo dnf=(dnf install -y --setopt=install_weak_deps=False)
	repos=$(dnf -q repolist --all | awk '{print $1}')
	grep -qxE 'epel|fedora' <<<"$repos" || quietly "${dnf[@]}" epel-release || say "warning: cannot add the EPEL repository"
	for repo in $repos; do
		[[ ! $repo =~ ^(crb|ol[0-9]+_codeready_builder|codeready-builder-for-rhel-[0-9]+-($(uname -m)|rhui)-rpms)$ ]] ||
			dnf+=("--enablerepo=$repo")
	done
	[ ${#required[@]} = 0 ] || quietly "${dnf[@]}" "${required[@]}"
	[ ${#wanted[@]} = 0 ] || quietly "${dnf[@]}" --setopt=strict=0 "${wanted[@]}"
}

create_temporary /run/systemd/system-preset/00-claudefs-deps.preset 644 'disable *\n'
"with_$manager"
