# packages.sh: finds and installs the distribution's packages, with apt or dnf. Packages have their
# Debian names, which deps.packages translates. The caller defines say and die.
# shellcheck shell=bash
packages_dir=$(realpath "$(dirname "${BASH_SOURCE[0]}")")
PACKAGE_TABLE=${PACKAGE_TABLE:-$packages_dir/deps.packages}

package_manager() { # prints apt, dnf or none
	case " $(sed -nE 's/^ID(_LIKE)?=//p' "${OS_RELEASE:-/etc/os-release}" 2>/dev/null | tr -d "\"'" | xargs) " in
	*" debian "* | *" ubuntu "*) echo apt ;;
	*" rhel "* | *" fedora "* | *" centos "*) echo dnf ;;
	*) echo none ;;
	esac
}

probe_passes() { # PROBE, as in deps.packages
	case $1 in
	-) false ;;
	/*) compgen -G "$1" >/dev/null ;;
	\<*) printf '#if !__has_include(%s)\n#error\n#endif\n' "$1" | gcc -E - >/dev/null 2>&1 ;;
	tool:*) "$packages_dir/find-tool.sh" "${1#tool:}" >/dev/null ;;
	*) PATH=$PATH:/usr/sbin:/sbin command -v "$1" >/dev/null ;;
	esac
}

# unmet_packages GROUP...: prints the packages to install, or the failed probes without apt and dnf.
unmet_packages() {
	local manager installed=' ' groups apt dnf probe name wanted="$*"
	manager=$(package_manager)
	case $manager in
	apt) installed+=$(dpkg-query -W -f '${db:Status-Status} ${Package}\n' | sed -n 's/^installed //p' | xargs) ;;
	dnf) installed+=$(rpm -qa --queryformat '%{NAME} ') ;;
	esac
	while read -r groups apt dnf probe; do
		[[ $groups && ,$groups, =~ ,(${wanted// /|}), ]] || continue
		case $manager in
		apt) name=$apt ;;
		dnf) name=$dnf ;;
		*) name=${probe#tool:} ;;
		esac
		[[ $name = - || "$installed " = *" $name "* ]] || probe_passes "$probe" || echo "$name"
	done <"$PACKAGE_TABLE" | sort -u
}

can_install() { [ "$(package_manager)" != none ] && { [ "$(id -u)" = 0 ] || command -v sudo >/dev/null; }; }

# run_installer REQUIRED... [-- IF-AVAILABLE...], by their native names
run_installer() {
	local sudo=()
	[ "$(id -u)" = 0 ] || sudo=(sudo)
	"${sudo[@]}" "$packages_dir/install-packages.sh" "$(package_manager)" "$@" >&2
}

die_for_packages() { # PACKAGE...
	case $(package_manager) in
	apt) die "packages are missing; as root, run: apt-get install $*" ;;
	dnf) die "packages are missing; as root, with the CRB and EPEL repositories enabled, run: dnf install $*" ;;
	*) die "this system has neither apt nor dnf; install what provides: $*" ;;
	esac
}

install_without_services() ( # PACKAGE...
	local policy=/usr/sbin/policy-rc.d verdict=101 name names=("$@")
	[ $# -gt 0 ] || exit 0
	if [ "$(package_manager)" = dnf ]; then
		names=()
		for name; do
			names+=("$(awk -v name="$name" '$2 == name && $3 != "-" {name = $3; exit} END {print name}' "$PACKAGE_TABLE")")
		done
	elif [ -e $policy ]; then
		verdict=0
		$policy "$1" start || verdict=$?
	fi
	[ "$verdict" = 101 ] || die "$policy lets services start: install $* manually"
	can_install || die_for_packages "${names[@]}"
	say "installing ${names[*]}"
	run_installer "${names[@]}" || die_for_packages "${names[@]}"
)

# ensure_packages DIR GROUP...: installs the packages of the build, the optional ones and those of
# the GROUPs. Only an optional package, or one that the release does not have, may stay missing.
# DIR/unavailable lists the latter, so that they are not asked for at every run.
ensure_packages() (
	local unavailable=$1/unavailable required wanted
	exec 9>>"$1/packages.lock"
	flock -w 1800 9 || die "another process has held $1/packages.lock for 30 minutes"
	shift
	touch "$unavailable"
	mapfile -t required < <(unmet_packages build)
	mapfile -t wanted < <(unmet_packages optional "$@" | grep -vxFf "$unavailable")
	[ "${required[*]}${wanted[*]}" ] || exit 0
	if can_install; then
		say "installing $((${#required[@]} + ${#wanted[@]})) packages of the distribution"
		if run_installer "${required[@]}" -- "${wanted[@]}" 9>&-; then
			unmet_packages optional "$@" >"$unavailable"
			[ ! -s "$unavailable" ] || say "warning: this release does not have: $(xargs <"$unavailable")"
		fi
	fi
	mapfile -t required < <({ unmet_packages build && unmet_packages "$@" | grep -vxFf "$unavailable"; } | sort -u)
	[ ${#required[@]} = 0 ] || die_for_packages "${required[@]}"
)
