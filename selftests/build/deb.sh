#!/bin/bash
# `make deb` makes a package that apt would install here: what it depends on exists, everything is in its place, and its programs run.
# lane: long
# timeout: 400
# shellcheck source=selftests/lib/tap.sh
. "$T_TOP/selftests/lib/tap.sh"

command -v dpkg-shlibdeps >/dev/null || skip_all "no dpkg-dev"
make_deb() { (unset MAKEFLAGS MFLAGS MAKELEVEL && make -C "$T_TOP" B="${T_BIN%/release/bin}" deb); }
try "make deb" make_deb || exit
file=$(echo "${T_BIN%/release/bin}"/deb/claudefs_*.deb)
like "$(dpkg-deb -f "$file" Depends)" "libc6 .*liblmdb0" "it depends on what its programs are linked with"
try "apt would install it" apt-get -s -o Debug::NoLocking=1 install "$file"
names=$(dpkg-deb --contents "$file" | awk '{print $1, $2, substr($6, 2)}')
for name in /usr/sbin/claudefsd /usr/bin/claudefs /usr/sbin/mount.claudefs /usr/sbin/{,u}mount.fuse{,blk}.claudefs \
	/usr/lib/systemd/system/claudefsd.service /usr/share/man/man8/mount.claudefs.8.gz \
	/usr/share/bash-completion/completions/claudefs.bash; do
	grep -q " root/root $name\$" <<<"$names" && ok "it has $name" || not_ok "it has $name" "$names"
done
dpkg-deb -x "$file" root
like "$(root/usr/bin/claudefs --version) $(root/usr/sbin/claudefsd --version)" "^claudefs .* claudefsd " "its programs run"
is "$(grep -rl '/usr/local' root/usr/lib | wc -l)" 0 "its units start them"
mkdir bin
printf '#!/bin/sh\necho "no libx.so" >&2\nexit 2\n' >bin/dpkg-shlibdeps
chmod +x bin/dpkg-shlibdeps
like "$(PATH=$PWD/bin:$PATH make_deb 2>&1)" "no libx.so" "what keeps it from being made is said"
done_testing
