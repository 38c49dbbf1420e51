# deps-pin.sh: reads the pins in deps.versions, and fetches their archives. The caller defines say.
# shellcheck shell=bash
PINS=${PINS:-scripts/deps.versions}
PIN_BUNDLE=${PIN_BUNDLE:-vendor} # where `make dist` puts the archives

pin_sources() { awk '/^[a-z]/ {print $1}' "$PINS"; }
pin_field() { awk -v source="$2" -v n="$1" '$1 == source {print $n}' "$PINS"; } # NUMBER SOURCE
pin_tested() { pin_field 2 "$1"; }
pin_path() { # SOURCE: the archive's place below Debian's pool/main
	local path initial=${1:0:1}
	path=$(pin_field 7 "$1")
	[[ $1 != lib* ]] || initial=${1:0:4}
	echo "${path:-$initial/$1/${1}_$(pin_tested "$1").orig.tar.gz}"
}
pin_archive() { basename "$(pin_path "$1")"; }

# pin_allows SOURCE VERSION: is the version within the limits? A Debian epoch or revision is ignored.
pin_allows() {
	local version=${2#*:} maximum
	version=${version%-*} maximum=$(pin_field 4 "$1")
	[ "$maximum" != - ] || maximum=$version
	printf '%s\n' "$(pin_field 3 "$1")" "$version" "$maximum" | sort -CV
}

# pin_candidates SOURCE AVAILABLE...: prints the usable versions from the oldest to the newest, so
# that stable comes before testing and unstable.
pin_candidates() {
	local version
	for version in "${@:2}"; do
		if pin_allows "$1" "$version"; then echo "$version"; fi
	done | sort -Vu
}

# pin_report FILE: warns of each fallback among the lines "SOURCE VERSION pinned|installed|fallback".
pin_report() {
	local source version origin
	while read -r source version origin; do
		[ "$origin" != fallback ] ||
			echo "deps: warning: using $source $version as a fallback for the tested $(pin_tested "$source")"
	done <"$1"
}

pin_matches() { [ -f "$2" ] && [ "$(sha256sum <"$2")" = "$(pin_field 5 "$1")  -" ]; } # SOURCE FILE

# Prints DEPS_MIRROR, or else the Debian or Ubuntu archive that apt uses, if any.
pin_mirrors() {
	# shellcheck disable=SC2016 # apt expands it
	local label ask=(apt-get indextargets --format '$(REPO_URI)' 'Created-By: Packages')
	if [ "${DEPS_MIRROR-}" ]; then
		echo "$DEPS_MIRROR"
	elif command -v apt-get >/dev/null; then
		for label in Debian Ubuntu; do "${ask[@]}" "Label: $label"; done | grep -m 1 . ||
			"${ask[@]}" --no-release-info | grep -m 1 -E '/(debian|ubuntu|ubuntu-ports)/?$' || true
	fi
}

# apt's helper knows the proxies and credentials of the machine's mirror.
pin_download() { # URL FILE
	if [ -x /usr/lib/apt/apt-helper ]; then
		timeout 300 /usr/lib/apt/apt-helper -qq -o APT::Sandbox::User=root -o Acquire::Retries=2 \
			-o Acquire::http::Timeout=20 -o Acquire::https::Timeout=20 download-file "$1" "$2"
	else
		curl -fsSL --retry 2 --connect-timeout 20 --max-time 300 -o "$2" "$1"
	fi
}

# pin_fetch SOURCE CACHE: prints the path of the verified archive. It comes from the bundle, the
# directory CACHE, the machine's mirror or the library's authors, in this order.
pin_fetch() {
	local name file url mirror urls=()
	name=$(pin_archive "$1")
	for file in "$PIN_BUNDLE/$name" "$2/$name"; do
		if pin_matches "$1" "$file"; then realpath "$file" && return; fi
		[ ! -e "$file" ] || say "ignoring $file: wrong checksum" >&2
	done
	for mirror in $(pin_mirrors); do urls+=("${mirror%/}/pool/main/$(pin_path "$1")"); done
	mkdir -p "$2"
	file=$(realpath "$2")/$name
	for url in "${urls[@]}" "$(pin_field 6 "$1")"; do
		if ! pin_download "$url" "$file.$$" >>"$2/$1.fetch.log" 2>&1; then
			say "cannot fetch $url" >&2
		elif pin_matches "$1" "$file.$$"; then
			mv "$file.$$" "$file" && echo "$file" && return
		else
			say "ignoring $url: wrong checksum" >&2
		fi
		rm -f "$file.$$"
	done
	return 1
}
