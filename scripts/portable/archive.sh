#!/bin/bash
# archive.sh (`make portable`): writes B/portable/claudefs-VERSION-linux-MACHINE.tar.gz.
# shellcheck source=scripts/portable/common.sh
. "$(dirname "$0")/common.sh"

name=claudefs-$version-linux-$(uname -m)
tree=$work/$name
prepare
stage "$work/root"
mv "$work/root/usr" "$tree"

# Only the units need an absolute path. systemd finds them if the archive is unpacked there.
sed -i 's|/usr/\(s\?bin/claudefs\)|/usr/local/\1|g' "$tree"/lib/systemd/system/*
# shellcheck disable=SC2016 # pkg-config expands it
sed -i 's|=/usr|=${pcfiledir}/../..|' "$tree/lib64/pkgconfig/claudefs.pc"

rm -f "$portable"/claudefs-*.tar.gz
tar -C "$work" --owner 0 --group 0 --sort name -czf "$portable/$name.tar.gz" "$name"
echo "$portable/$name.tar.gz"
