# debian-source.sh: fetches upstream archives from Debian, through apt lists of our own and under apt's
# signatures. Sourced by scripts that define die().
# shellcheck shell=bash

debian_mirror() {
	local mirror
	# shellcheck disable=SC2016 # apt expands it
	mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' 'Created-By: Packages' | sed -n 1p)
	[ -n "$mirror" ] || die "apt has no package lists of Debian: run apt-get update"
	echo "$mirror"
}

debian_source() { # DIR SUITE PACKAGE: the archive goes into DIR, and apt's output into DIR/log
	local mirror apt=(timeout 600 apt-get -qq -o Acquire::Retries=2 -o Acquire::http::Timeout=20
		-o Dir::Etc::sourcelist="$1/apt/list" -o Dir::Etc::sourceparts=-
		-o Dir::State::Lists="$1/apt/lists" -o Dir::Cache="$1/apt/cache" -o APT::Sandbox::User=root)
	mkdir -p "$1/apt/lists/partial" "$1/apt/cache/archives/partial"
	mirror=$(debian_mirror) || exit
	echo "deb-src [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror $2 main" >"$1/apt/list"
	(cd "$1" && "${apt[@]}" update && "${apt[@]}" source --only-source --tar-only "$3") \
		>"$1/log" 2>&1 || die "cannot fetch the source package $3: see $1/log"
}
