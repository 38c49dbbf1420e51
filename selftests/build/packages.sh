#!/bin/bash
# Packages come from apt or dnf, through sudo for an ordinary user, and are listed where neither is
# possible. The package managers, sudo and the user's identity are mocks.
# lane: ci
# parallel: yes
# needs: nothing
. "$T_TOP/selftests/lib/tap.sh"
export PACKAGE_TABLE=$T_DIR/table OS_RELEASE=$T_DIR/os-release
cat >table <<'END'
# GROUPS APT DNF PROBE

build		libone-dev	one-devel	<no/such/one.h>
build		libc6-dev	glibc-devel	<stdio.h>
optional	new-9|old-8	tool		no-such-tool
gate		tester		Tester		no-such-tester
END

# "installed" and "archive" list packages, and "calls" records what would change the machine.
mkdir mock
for program in bash echo awk sed grep tr xargs sort flock touch timeout mktemp rm tail uname realpath dirname gcc; do
	ln -s "$(PATH=/usr/bin:/bin type -P $program)" mock
done
mock() { printf '#!/bin/bash\n%s\n' "$2" >"mock/$1" && chmod +x "mock/$1"; }
# shellcheck disable=SC2016 # the mocks expand these
{
	add='echo "${0##*/} $*" >>calls; [ ! -e offline ] || exit 1
		for word; do ! grep -qxe "$word" archive || echo "$word" >>installed; done'
	mock id 'echo "${USER_ID:-0}"'
	mock install 'while read -r _; do :; done'
	mock dpkg-query 'sed "s/^/installed /" installed'
	mock apt-cache 'sed "s/$/:\n  Candidate: 1/" archive'
	mock apt-get "$add"
	mock rpm 'xargs <installed'
	mock dnf '[ "$2" != repolist ] || exec sed "s/$/ name disabled/" repos'$'\n'"$add"
}
machine() { # OS-RELEASE PACKAGE...: of the archive
	rm -f unavailable offline
	echo "$1" >os-release
	printf '%s\n' "${@:2}" >archive
	: >installed
	: >calls
}
ensure() {
	# shellcheck disable=SC2016 # the inner shell expands it
	PATH=$T_DIR/mock bash -euo pipefail -c 'say() { :; }; die() { echo "$*" && exit 1; }
		. "$T_TOP/scripts/packages.sh" && ensure_packages . "$@"' - "$@" 2>&1
}
installed() { ensure "$@" >ensure.log && xargs <installed; }

machine $'ID=ubuntu\nID_LIKE=debian' libone-dev libc6-dev old-8 tester
is "$(installed)" "libone-dev old-8" "apt installs what the build lacks, with the alternative that the release has"
is "$(installed gate)" "libone-dev old-8 tester" "and later what the gate needs"
: >calls
is "$(USER_ID=4711 ensure gate && cat calls)" "" "then an ordinary user needs neither apt nor sudo"

machine $'ID="rocky"\nID_LIKE="rhel centos fedora"' one-devel tool Tester epel-release
printf '%s\n' baseos crb crb-source >repos
is "$(installed gate)" "epel-release one-devel Tester tool" "dnf installs them by their own names, after EPEL"
like "$(grep one-devel calls)" " --enablerepo=crb one-devel$" "with CRB"
machine ID=rhel tool
fails "a required package that the repositories lack is named" "CRB and EPEL.*dnf install one-devel$" ensure

machine ID=debian libone-dev new-9 old-8
USER_ID=4711 fails "without sudo, an ordinary user is told the command" "as root, run: apt-get install libone-dev$" ensure
is "$(<calls)" "" "and nothing is tried"
# shellcheck disable=SC2016
mock sudo 'echo sudo >>calls; USER_ID=0 "$@"'
is "$(USER_ID=4711 installed) $(grep -c ^sudo calls)" "libone-dev new-9 1" "with sudo, one call installs everything"

machine ID=debian
echo libone-dev >installed
touch offline
try "with no network, an optional package may be missing" ensure
fails "but none that the gate needs" "apt-get install tester$" ensure gate

machine ID=arch
fails "another system lists what is missing" "neither apt nor dnf.*: <no/such/one.h> no-such-tester$" ensure gate

is "$(awk '!/^#/ && NF && NF != 4' "$T_TOP/scripts/deps.packages")" "" "every row of the real table has four columns"
done_testing
