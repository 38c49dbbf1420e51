#!/bin/bash
# ganesha-backports.sh: installs the NFS-Ganesha of Debian 13's backports in a root of debian13.sh.
set -euo pipefail
cd "$(dirname "$0")/.."
die() { echo "ganesha-backports: $*" >&2 && exit 1; }
. scripts/debian-source.sh

[ -e /.claudefs-root ] || die "run this with scripts/debian13.sh"
apt-get update -qq
echo "deb $(debian_mirror) trixie-backports main" >/etc/apt/sources.list.d/backports.list
printf '#!/bin/sh\nexit 101\n' | install /dev/stdin /usr/sbin/policy-rc.d
apt-get update -qq
DEBIAN_FRONTEND=noninteractive apt-get install -qqy --no-install-recommends -t trixie-backports \
	nfs-ganesha libntirpc-dev
