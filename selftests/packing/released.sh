#!/bin/bash
# Packing is refused below format level 5. Then a confined client of each release reads and writes
# packed files.
# lane: long
# timeout: 1800
# parallel: yes
# shellcheck source=selftests/lib/tap.sh
. "$T_TOP/selftests/lib/tap.sh"
# shellcheck source=selftests/lib/cluster.sh
. "$T_TOP/selftests/lib/cluster.sh"
# shellcheck source=selftests/packing/lib.sh
. "$T_TOP/selftests/packing/lib.sh"
# shellcheck source=selftests/lib/volume_commands.sh
. "$T_TOP/selftests/lib/volume_commands.sh"

use_release() { # NAME
	UPGRADE_FROM=$1
	# shellcheck source=selftests/upgrade/lib.sh
	. "$T_TOP/selftests/upgrade/lib.sh"
	upgrade_begin
}
change_files() ( # DIR
	cd "$1" || exit
	echo appended >>f0
	printf middle | dd of=f1 bs=1 seek=100 conv=notrunc status=none
	truncate -s 200 f2
	echo replaced >f3
	cp f4 copy
	cat f5 f6 >joined
)

cd "$T_DIR" || exit 1
T_TLS=1
use_release 0.4
released cluster_start
cluster_mount a
mkdir a/tree
refused "needs format level 5.*finalize" "a released server refuses" claudefs volume pack a/tree
cluster_stop
pack_configure
cluster_restart
refused "needs format level 5.*finalize" "so does a current one before finalize" claudefs volume pack a/tree
try "finalize" wait_for 60 claudefs cluster finalize "$CLUSTER_ADDR"
try "then it is accepted" claudefs volume pack a/tree
claudefs cert issue --confine /tree tls client tenant tls/tenant
pack_populate original 1 30
cp -r original changed
change_files changed/d0

for release in 0.5 0.4 0.3 0.2 0.1b; do
	use_release $release
	files=$(pack_value files)
	cp -r original/d0 a/tree/$release
	pack_remount a
	try "$release: files are packed" wait_for 60 pack_reaches files $((files + 30))
	certificate=tenant
	[ $release != 0.1b ] || certificate=client # It knows no restrictions.
	CLUSTER_ADDR=$CLUSTER_ADDR:/tree released cluster_mount old "tls=$T_DIR/tls/$certificate"
	try "$release reads them" diff -r original/d0 old/$release
	try "$release changes them" change_files old/$release
	cluster_umount old
	try "the current client sees that" diff -r changed/d0 a/tree/$release
	CLUSTER_ADDR=$CLUSTER_ADDR:/tree released cluster_mount old "tls=$T_DIR/tls/$certificate"
	try "and so does $release" diff -r changed/d0 old/$release
	cluster_umount old
	rm -r a/tree/$release
done
cluster_end
done_testing
