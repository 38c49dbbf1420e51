#!/bin/bash
# rpm.sh (`make rpm`): builds the packages of deploy/rpm into B/rpm.
# RPM_PACKAGER="NAME <ADDRESS>" replaces the packager.
# shellcheck source=scripts/portable/common.sh
. "$(dirname "$0")/common.sh"
. scripts/packages.sh

command -v rpmbuild >/dev/null || install_without_services rpm
prepare
stage "$work/root" install-dkms install-python PYTHON="$python"

# The release grows with each commit, or dnf would not upgrade.
seconds=$(git log -1 --format=%ct 2>/dev/null) || seconds=$(date +%s)
rm -rf "$out/rpm"
mkdir "$out/rpm"
rpmbuild -bb deploy/rpm/claudefs.spec \
	--define "_topdir $work/rpm" --define "_rpmdir $out/rpm" \
	--define '_build_name_fmt %%{NAME}-%%{VERSION}-%%{RELEASE}.%%{ARCH}.rpm' \
	--define "claudefs_root $work/root" --define "claudefs_version $version" \
	--define "claudefs_release $(date -ud "@$seconds" +%Y%m%d%H%M%S)" \
	--define "claudefs_date $(date -ud "@$seconds" '+%a %b %d %Y')" \
	--define "claudefs_packager ${RPM_PACKAGER:-ClaudeFS developers <packages@claudefs.invalid>}" \
	>"$out/rpm/build.log" 2>&1 ||
	{ tail -n 15 "$out/rpm/build.log" >&2 && die "failed; see $out/rpm/build.log"; }
ls "$out"/rpm/*.rpm
