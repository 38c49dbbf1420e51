#!/bin/bash
# deb.sh: packs what `make install` puts in place into B/deb/claudefs_VERSION_ARCH.deb, for the release of Debian it was built on:
# what it depends on, dpkg-shlibdeps reads from the programs. DEB_MAINTAINER="NAME <ADDRESS>" says who answers for it.
set -euo pipefail
cd "$(dirname "$0")/.."
export LC_ALL=C
B=${B:-build}
deb=$(realpath -m "$B/deb") root=$deb/root
rm -rf "$deb"
mkdir -p "$deb/debian" "$root/DEBIAN"
umask 022
libdir=/usr/lib/$(gcc -print-multiarch)
make --no-print-directory B="$B" DESTDIR="$root" PREFIX=/usr LIBDIR="$libdir" install >"$deb/install.log" ||
	{ tail -n 5 "$deb/install.log" >&2; exit 1; }

mapfile -t programs < <(find "$root/usr/bin" "$root/usr/sbin" "$root$libdir" -maxdepth 1 -type f)
strip --strip-unneeded "${programs[@]}"
find "$root/usr/share/man" -type f -exec gzip -9n {} +
echo "Source: claudefs" >"$deb/debian/control" # dpkg-shlibdeps will not do without
depends=$(cd "$deb" && dpkg-shlibdeps -O "${programs[@]}" 2>"$deb/shlibdeps.log" | sed -n 's/^shlibs:Depends=//p') || depends=
[ "$depends" ] || { cat "$deb/shlibdeps.log" >&2; exit 1; }

# grows with each commit, or apt would take a newer package for the one that is there
version=$("$B/release/bin/claudefs" --version | cut -d' ' -f2)
version+=$(git log -1 --format=+%cd --date=format:%Y%m%d%H%M%S 2>/dev/null || true)
cat >"$root/DEBIAN/control" <<END
Package: claudefs
Version: $version
Architecture: $(dpkg --print-architecture)
Maintainer: ${DEB_MAINTAINER:-ClaudeFS <root@localhost>}
Installed-Size: $(du -sk --exclude=DEBIAN "$root" | cut -f1)
Depends: $depends
Recommends: fuse3
Section: admin
Priority: optional
Description: scale-out POSIX file system: server, client and tools
 claudefsd keeps metadata and file data on files, block devices or NVMe
 namespaces; claudefs formats, mounts, inspects and checks. libclaudefs gives
 programs access without a mount.
END
echo "libclaudefs 1 claudefs (>= $version)" >"$root/DEBIAN/shlibs"
echo "activate-noawait ldconfig" >"$root/DEBIAN/triggers"
cat >"$root/DEBIAN/postinst" <<'END'
#!/bin/sh
set -e
[ ! -d /run/systemd/system ] || systemctl daemon-reload
END
chmod 755 "$root/DEBIAN/postinst"
dpkg-deb --root-owner-group --build "$root" "$deb" >/dev/null
rm -rf "$root" "$deb/debian"
ls "$deb"/*.deb
