#!/bin/bash
# A build phase shows its progress and its errors, V=1 shows everything, and what `sudo make` has
# built belongs to the owner of the checkout.
# lane: gate
# needs: nothing
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
unset V MAKEFLAGS MAKELEVEL SUDO_UID

phase() { "$T_TOP/scripts/build-phase.sh" building make "$@" 2>&1; }
mkdir -p build/release
cat >Makefile <<'END'
build/release/%:
	$(call say,CC,$@)
	touch $@
broken:
	$(call say,CC,$@)
	echo "x.c:1: error: the reason" >&2; false
END

out=$(phase build/release/{a,b,c})
like "$out" "^building: 0 of 3,.*building: 3 of 3, [0-9]+ s$" "it counts the steps"
lacks "and names none" release/ echo "$out"
is "$(phase build/release/a)" "building: up to date" "a repeat says so"
fails "an error is shown, and fails the phase" "error: the reason" phase broken
is "$(V=1 phase build/release/d)" "touch build/release/d" "V=1 shows the commands"
if [ $EUID = 0 ]; then
	chown 4711 .
	mkdir -p build/dl/ganesha/source
	SUDO_UID=4711 SUDO_GID=4711 phase build/release/e >/dev/null
	is "$(find build ! -uid 4711)" "" "nothing stays root's after sudo"
fi
done_testing
