#!/bin/bash
# Libraries are built at their tested versions. A fallback is the oldest usable one, and is reported.
# lane: gate
# parallel: yes
# shellcheck source=selftests/lib/tap.sh
. "$T_TOP/selftests/lib/tap.sh"
PINS=$T_DIR/pins
# shellcheck source=scripts/deps-pin.sh
. "$T_TOP/scripts/deps-pin.sh"

printf '# comment\nlib\t2.10-1\t2.9\nlibrary\t7-1\t7\n' >"$PINS"
order() { pin_candidates lib "$@" | paste -sd ' '; }

is "$(order 3.0-1 2.10-1 2.9-4 2.10-1)" "2.10-1 2.9-4 3.0-1" "the tested version comes first"
is "$(order 3.0-1 2.11-1 2.10-1+deb13u1)" "2.10-1+deb13u1 2.11-1 3.0-1" "then the oldest"
is "$(order 2.8-1 2.9~rc1-1)" "" "nothing below the minimum is used"

printf 'lib 2.10-1\nlibrary 7-1\n' >built
is "$(pin_report built)" "" "tested versions give no warning"
printf 'lib 2.11-1\nlibrary 7-1\n' >built
is "$(pin_report built)" "deps: warning: using lib 2.11-1 as a fallback for the tested 2.10-1" \
	"a fallback is reported with both versions"

sources() { awk '/^[a-z]/ {print $1}' "$1" | sort; }
is "$(sources "$T_TOP/build/deps/versions")" "$(sources "$T_TOP/scripts/deps.versions")" \
	"this build recorded a version for every pin"
done_testing
