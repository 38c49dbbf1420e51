#!/bin/bash
# dist.sh (`make dist`): writes B/dist/claudefs-VERSION.tar.gz: the files that git tracks, and the
# pinned archives of deps.versions in vendor/. It builds with no network. The same tree gives the same bytes.
set -euo pipefail
cd "$(dirname "$0")/.."
export LC_ALL=C
say() { echo "dist: $*"; }
die() { say "$@" >&2 && exit 1; }
. scripts/deps-pin.sh

[ -e .git ] || die "this needs a git checkout"
name=claudefs-$(sed -n 's/^#define CFS_VERSION "\(.*\)"/\1/p' user/base/version.h)
dist=${B:-build}/dist
mkdir -p "$dist"
stage=$(mktemp -d "$dist/stage.XXXXXX")
trap 'rm -rf "$stage"' EXIT

for source in $(pin_sources); do
	archive=$(pin_fetch "$source" "${DEPS_CACHE:-build/dl}") ||
		die "cannot fetch the pinned $source $(pin_tested "$source"), and no other version will do"
	install -Dm644 -t "$stage/$name/vendor" "$archive"
done
git ls-files -z | tar --null -T - -c | tar -x -C "$stage/$name"
tar -C "$stage" --sort=name --owner=0 --group=0 --numeric-owner --mode=u+rw,go=rX \
	--mtime="@$(git log -1 --format=%ct)" -c "$name" | gzip -n >"$stage/archive"
mv "$stage/archive" "$dist/$name.tar.gz"
echo "$dist/$name.tar.gz"
