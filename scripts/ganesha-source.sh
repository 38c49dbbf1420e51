#!/bin/bash
# ganesha-source.sh: prepares in build/dl/ganesha the headers that client/nfs is compiled against.
#
# Debian has no development package for NFS-Ganesha, and an FSAL works only with the version whose
# headers it was built from. This installs nfs-ganesha and fetches the upstream archive of its source
# package, through apt lists of our own and under apt's signatures. Nothing of it is compiled.
set -euo pipefail
cd "$(dirname "$0")/.."
export LC_ALL=C
dl=$PWD/build/dl/ganesha
# The options of Debian's build that the headers depend on.
options='LINUX|LITTLEEND|HAVE_STRING_H|HAVE_STRNLEN|GSH_CAN_HOST_LOCAL_FS'
options+='|_USE_9P|_USE_NFS3|_USE_NLM|_USE_RQUOTA|USE_NFSACL3'

say() { echo "ganesha-source: $*" >&2; }
die() { say "$@"; exit 1; }
. scripts/packages.sh
. scripts/debian-source.sh

install_packages() {
	local package missing=()
	for package in nfs-ganesha libntirpc-dev liburcu-dev; do
		[ "$(dpkg-query -W -f '${db:Status-Status}' $package 2>/dev/null)" = installed ] ||
			missing+=("$package")
	done
	install_without_services "${missing[@]}"
}

fetch() {
	debian_source "$dl" $suite nfs-ganesha
	rm -rf "$dl/source"
	mkdir "$dl/source"
	tar -xf "$dl/nfs-ganesha_$release"[.-]*tar.gz -C "$dl/source" --strip-components=1
}

# client/nfs/io.c depends on the order of these two members of a private structure.
check_read_data() {
	sed -n '/^struct nfs4_read_data {/,/^}/p' "$dl/source/src/Protocols/NFS/nfs4_op_read.c" | grep ';' |
		tr -d '\t\n' | grep -qF 'struct io_info info;struct fsal_io_arg read_arg;}' ||
		die "struct nfs4_read_data is not as client/nfs/io.c expects"
}

write_config() {
	sed -E -e "s/^#cmakedefine ($options) /#define \\1 /" -e '/^#cmakedefine/d' \
		-e "s/@GANESHA_MAJOR_VERSION@/${release%.*}/; s/@GANESHA_MINOR_VERSION@/${release#*.}/" \
		-e "s/@GANESHA_VERSION@/$release/; s/@[A-Z_]*@//g" \
		"$dl/source/src/include/config-h.in.cmake" >"$dl/config.new"
	mv "$dl/config.new" "$dl/source/src/include/config.h"
}

[ "$(package_manager)" = apt ] || die "the FSAL is built only for the nfs-ganesha of Debian and Ubuntu"
install_packages
version=$(dpkg-query -W -f '${Version}' nfs-ganesha)
release=${version%%-*}
case $release in
4.3) suite=bookworm ;;
6.5) suite=trixie ;;
15.13) suite=trixie-backports options+='|USE_DBUS|USE_GRPC|USE_TLS|USE_MONITORING|_HAVE_GSSAPI' ;;
*) die "the FSAL needs nfs-ganesha 4.3, 6.5 or 15.13, but $version is installed" ;;
esac
mkdir -p "$dl"
exec 9>"$dl/lock"
flock -w 900 9 || die "another ganesha-source.sh has held $dl/lock for 15 minutes"
grep -qsF "GANESHA_VERSION \"$release\"" "$dl/source/src/include/config.h" || fetch
check_read_data
write_config
