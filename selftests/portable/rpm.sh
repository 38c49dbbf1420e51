#!/bin/bash
# The packages of `make rpm` have the files of the Debian packages, and pass rpmlint. rpm installs
# them on a system with nothing but glibc 2.34, where a server starts and a mount works.
# lane: portable
# timeout: 2400
# net: host
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/portable/packaged.sh"
say() { diag "$@"; }
die() { not_ok "$*" && exit 1; }
. "$T_TOP/scripts/packages.sh"

command -v rpmlint >/dev/null || install_without_services rpmlint || exit
portable_make rpm
packages=("$build"/rpm/*.rpm)
is "$(rpm -qp --qf '%{NAME}\n' "${packages[@]}" | sort | xargs)" \
	"$(sed -n 's/^Package: //p' "$T_TOP/debian/control" | sed 's/-dev$/-devel/' | sort | xargs)" \
	"they are the same set as the Debian packages"
try "rpmlint finds no error and no warning" rpmlint --strict -c "$T_TOP/deploy/rpm/rpmlint.toml" "${packages[@]}"

# A stand-in for the system's packages. It provides the libraries that glibc 2.34 has, and mocks.
root_create
cat >system.spec <<END
Name: system
Version: 1
Release: 1
Summary: stand-in
License: MIT
Provides: /bin/sh /bin/bash /sbin/ldconfig /usr/bin/pkg-config rtld(GNU_HASH) python(abi) = 3.12 bpftool dkms dwarves xz zstd
$(printf '%s\n' "$root"/usr/lib64/* | "$(rpm -E '%{_rpmconfigdir}')/elfdeps" -P | sed 's/^/Provides: /')
%description
%files
END
rpmbuild -bb --quiet --define "_topdir $T_DIR/system" system.spec >/dev/null 2>&1 || exit
system_rpm() { rpm --root "$root" --dbpath /var/lib/rpm --noscripts "$@"; }
fails "without glibc they are refused" 'libc\.so\.6.* is needed' system_rpm -i "${packages[@]}"
system_rpm -i system/RPMS/*/*.rpm 2>/dev/null || exit
try "with glibc 2.34 they install" system_rpm -i "${packages[@]}" || exit
try "and verify" system_rpm -V --nodeps claudefs-{client,server} libclaudefs1

missing=''
while read -r pattern; do
	compgen -G "$root/$pattern*" >/dev/null || missing+=" $pattern"
done < <(sed 's|usr/lib/\*|usr/lib64|; s|^usr/lib/python3$|&.12/site-packages/claudefs.egg-info/entry_points.txt|' "$T_TOP"/debian/*.install)
is "$missing" "" "they have the files of the Debian packages"
like "$(grep ^ExecStart "$root/usr/lib/systemd/system/claudefsd.service")" =/usr/sbin/claudefsd "the unit names /usr"

root_serve /usr
root_round_trip /usr
try "the mirror agent starts" in_root /usr/sbin/claudefs-mirror --help
try "the example builds with the library" "$build/portable/env/cc" -I"$root/usr/include" \
	"$root/usr/share/doc/claudefs/examples/claudefs_cat.c" "$root/usr/lib64/libclaudefs.so" -o "$root/srv/cat"
try "and reads the file" cmp data <(in_root /srv/cat 127.0.0.1 /file)

# A RHEL machine without rpm-build, whose dnf only records its arguments.
mount -t tmpfs run /run && mkdir -p /run/systemd/system mocks rhel || exit
cp -s /usr/bin/* rhel 2>/dev/null
rm -f rhel/{rpmbuild,dnf}
# shellcheck disable=SC2016 # for the mock
printf '#!/bin/sh\necho "$@" >>%s/dnf.log\n[ "$2" = repolist ]\n' "$T_DIR" | install /dev/stdin rhel/dnf
echo ID=rhel >os-release
fails "on RHEL, make rpm needs rpm-build" 'dnf install rpm-build' \
	env PATH="$T_DIR/rhel" OS_RELEASE="$T_DIR/os-release" B="$T_DIR/build" "$T_TOP/scripts/portable/rpm.sh"
like "$(tail -n 1 dnf.log)" '^install .* rpm-build$' "and asks dnf for it"

# The root has no shell, so the scriptlets run here, with mocks that print their arguments.
for name in systemctl modprobe dkms; do printf '#!/bin/sh\necho %s "$@"\n' $name | install /dev/stdin mocks/$name; done
scriptlet() { PATH=$T_DIR/mocks /bin/sh -ec "$(rpm -qp --qf "%{$2}" "$build"/rpm/claudefs-"$1"-*.rpm)" sh "$3"; } # PACKAGE TAG COUNT
is "$(scriptlet server POSTIN 1)" "systemctl daemon-reload" "installation starts no server"
is "$(scriptlet server PREUN 1)" "" "an upgrade stops none"
like "$(scriptlet server PREUN 0)" 'disable --now claudefsd' "removal does"
like "$(scriptlet fuse-dkms POSTTRANS 1)" 'dkms install -m claudefs-fuse -v 1\.[0-9]+\.[0-9]+' \
	"DKMS builds the modules"
done_testing
