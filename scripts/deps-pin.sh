# deps-pin.sh: chooses library versions from the pins in deps.versions. Sourced by deps.sh.
# shellcheck shell=bash
PINS=${PINS:-scripts/deps.versions}

pin_tested() { awk -v source="$1" '$1 == source {print $2}' "$PINS"; }
pin_minimum() { awk -v source="$1" '$1 == source {print $3}' "$PINS"; }

# pin_candidates SOURCE AVAILABLE...: prints the usable versions, the tested one first and then from
# the oldest to the newest, so that stable comes before testing and unstable.
pin_candidates() {
	local tested minimum version
	tested=$(pin_tested "$1") minimum=$(pin_minimum "$1")
	shift
	[[ " $* " != *" $tested "* ]] || echo "$tested"
	for version; do
		if [ "$version" != "$tested" ] && dpkg --compare-versions "$version" ge "$minimum"; then
			echo "$version"
		fi
	done | sort -Vu
}

# pin_report FILE: warns of each "SOURCE VERSION" line in FILE that is not the tested version.
pin_report() {
	local source version tested
	while read -r source version; do
		tested=$(pin_tested "$source")
		[ "$version" = "$tested" ] ||
			echo "deps: warning: using $source $version as a fallback for the tested $tested"
	done <"$1"
}
