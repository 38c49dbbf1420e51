#!/bin/bash
# fio-source.sh: prepares in build/dl/fio/source the headers of Debian 12's fio, which has no
# development package. An engine works only with the version whose headers it was built from.
set -euo pipefail
cd "$(dirname "$0")/.."
dl=$PWD/build/dl/fio

die() { echo "fio-source: $*" >&2; exit 1; }
. scripts/debian-source.sh

debian_source "$dl" bookworm fio
rm -rf "$dl/source"
mkdir "$dl/source"
tar -xf "$dl"/fio_*.orig.tar.?z -C "$dl/source" --strip-components=1
(cd "$dl/source" && ./configure --disable-native) >>"$dl/log" 2>&1 || die "cannot configure fio: see $dl/log"
