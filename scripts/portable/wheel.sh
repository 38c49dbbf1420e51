#!/bin/bash
# wheel.sh (`make wheel`): writes the manylinux wheel into B/wheel.
# shellcheck source=scripts/portable/common.sh
. "$(dirname "$0")/common.sh"

prepare
portable_make "$built/lib/libclaudefs.so.1"
install -D -t "$work/lib" "$built/lib/libclaudefs.so.1"
bundle "$work/lib" "$work/lib/licenses" liburing "$work/lib/libclaudefs.so.1"

# From a copy, because setuptools writes beside its sources.
cp -r --parents python/{claudefs,pyproject.toml,setup.py} LICENSE user/base/version.h "$work"
rm -f "$out"/wheel/claudefs-*.whl
CLAUDEFS_BUNDLE=$work/lib "$python" -m pip wheel --quiet --no-deps --no-index --no-cache-dir \
	--no-build-isolation --wheel-dir "$out/wheel" "$work/python"
ls "$out"/wheel/claudefs-*.whl
