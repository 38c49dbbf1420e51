#!/bin/bash
# python-env.sh build|gate|test|newest|newest-torch: creates build/dl/python-NAME from conda-forge, for
# the packages or the tests of python/. RHEL 9's setuptools, and Debian 12's fsspec and PyTorch, are too
# old for them. Those with PyTorch take about 2 GiB each.
set -euo pipefail
cd "$(dirname "$0")/.."
die() { echo "python-env: $*" >&2 && exit 1; }

packages=('fsspec>=2025.3' pytest pip setuptools wheel)
ecosystem=('pytorch-cpu>=2.9' pyarrow pandas datasets safetensors h5py universal_pathlib python-libarchive-c distributed)
case ${1-} in
build) timeout_s=300 packages=(python=3.12 pip setuptools wheel) ;;
gate) timeout_s=300 packages+=(python=3.11 'mypy>=2.3') ;; # the oldest Python that the package supports
test) timeout_s=1800 packages+=(python=3.12 mypy "${ecosystem[@]}") ;; # it has a newer PyTorch than 3.14
newest) timeout_s=300 packages+=('python>=3.15') ;;
newest-torch) timeout_s=1800 packages+=(python=3.14 "${ecosystem[@]}") ;; # the newest that has PyTorch
*) die "usage: scripts/python-env.sh build|gate|test|newest|newest-torch" ;;
esac
env=$PWD/build/dl/python-$1
mkdir -p build/dl
exec 9>"$env.lock"
flock -w "$timeout_s" 9 || die "another process holds $env.lock"
[ "$(cat "$env/stamp" 2>/dev/null)" != "${packages[*]}" ] || exit 0
command -v micromamba >/dev/null || die "the Python tests and benchmarks need micromamba"
rm -rf "$env"
timeout "$timeout_s" micromamba create -q -y --no-pyc -p "$env" -c conda-forge "${packages[@]}" >"$env.log" 2>&1 ||
	die "cannot create the environment, see $env.log"
echo "${packages[*]}" >"$env/stamp"
