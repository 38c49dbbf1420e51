# debian-source.sh: fetches upstream archives from Debian or Ubuntu, through apt lists of our own and
# under apt's signatures. Sourced by scripts that define die().
# shellcheck shell=bash
DEBIAN_KEYRING=/usr/share/keyrings/debian-archive-keyring.gpg

apt_mirror() { # LABEL
	# shellcheck disable=SC2016 # apt expands it
	apt-get indextargets --format '$(REPO_URI)' "Label: $1" 'Created-By: Packages' 2>/dev/null | sed -n 1p | grep .
}
debian_mirror() { apt_mirror Debian || die "apt has no package lists of Debian: run apt-get update"; }

own_apt() { # DIR apt-get|apt-cache ARGUMENT...: with the lists in DIR
	timeout 600 "$2" -q -o Acquire::Retries=2 -o Acquire::http::Timeout=20 \
		-o Dir::Etc::sourcelist="$1/list" -o Dir::Etc::sourceparts=- \
		-o Dir::State::Lists="$1/lists" -o Dir::Cache="$1/cache" -o APT::Sandbox::User=root "${@:3}"
}
own_lists() { # DIR: fetches the lists of the sources that standard input names
	mkdir -p "$1/lists/partial" "$1/cache/archives/partial"
	cat >"$1/list" && own_apt "$1" apt-get update
}
debian_lists() { # DIR SUITE...: of source packages
	local codename mirror
	mirror=$(debian_mirror) || return
	for codename in "${@:2}"; do echo "deb-src [signed-by=$DEBIAN_KEYRING] $mirror $codename main"; done | own_lists "$1"
}

# On Ubuntu, the archive is that of the installed release, whatever SUITE is.
debian_source() { # DIR SUITE PACKAGE: the archive goes into DIR, and apt's output into DIR/log
	local mirror
	mkdir -p "$1"
	(
		if ! apt_mirror Debian && mirror=$(apt_mirror Ubuntu); then
			echo "deb-src [signed-by=${DEBIAN_KEYRING/debian/ubuntu}] $mirror" \
				"$(sed -n 's/^UBUNTU_CODENAME=//p' /etc/os-release) main universe" | own_lists "$1/apt"
		else
			debian_lists "$1/apt" "$2"
		fi && cd "$1" && own_apt "$1/apt" apt-get source --only-source --tar-only "$3"
	) >"$1/log" 2>&1 || die "cannot fetch the source package $3: see $1/log"
}
