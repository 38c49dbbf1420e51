#!/bin/bash
# deps.sh [gate|test]: provides what the build needs, and what the gate or all tests need.
#
# It installs the missing packages of deps.packages with apt or dnf, through sudo unless it runs as
# root. Where it cannot, it lists them. Then deps-libs.sh provides the libraries of deps.versions.
set -euo pipefail
cd "$(dirname "$0")/.."
export LC_ALL=C
say() { echo "deps: $*"; }
die() { say "$@" >&2 && exit 1; }
. scripts/packages.sh

case ${1-} in
'') groups=() ;;
gate) groups=(gate) ;;
test) groups=(gate test) ;;
*) echo "usage: scripts/deps.sh [gate|test]" >&2 && exit 2 ;;
esac
dl=${DEPS_CACHE:-$PWD/build/dl}
mkdir -p "$dl"

# Debian 12 lacks ruff. Without it, lint leaves Python files out and says so.
if [ "${1-}" ] && [ ! -x "$dl/ruff/bin/ruff" ] && ! command -v ruff >/dev/null && command -v micromamba >/dev/null; then
	timeout 120 micromamba create -q -y -p "$dl/ruff" -c conda-forge --no-deps ruff=0.16 >"$dl/ruff.log" 2>&1 ||
		say "warning: ruff could not be installed, see $dl/ruff.log"
fi

# The Python environments are fetched beside the rest. Without one, its tests are skipped and say so.
python_envs() {
	local name
	scripts/python-env.sh gate || return
	[ "$1" = gate ] || for name in test newest newest-torch; do scripts/python-env.sh $name; done
}
if [ "${1-}" ] && command -v micromamba >/dev/null; then
	python_envs "$1" &
fi

ensure_packages "$dl" "${groups[@]}"
scripts/deps-libs.sh
wait
