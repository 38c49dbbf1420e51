#!/bin/bash
# `make up MIRROR=1` starts two sites with a mirror between them, and `make down` ends both.
# lane: long
# timeout: 600
. "$T_TOP/selftests/lib/tap.sh"

export UP=$T_DIR/plain MNT=$T_DIR/mnt BIN=$T_BIN
run() { "$T_TOP/scripts/$1.sh" 2>&1; }
two_sites() {
	like "$(MIRROR=1 run up)" "mounted at.*mirror: +between" "two sites start"
	echo first >mnt/mirrored/file
	try "a file arrives by itself" wait_for 30 grep -q first mnt2/mirrored/file
	like "$(MIRROR=1 run up)" "^already up" "repeating it changes nothing"
	try "the second site is promoted" claudefs mirror promote mnt2/mirrored
	like "$(run down)" "^down" "both stop"
	is "$(grep -c " $MNT" /proc/self/mounts) $(run down)" "0 was not up" "completely"
	like "$(run up)" "mirror: +between" "they start again without MIRROR=1"
	echo second >mnt2/mirrored/file
	try "with the same roles" wait_for 30 grep -q second mnt/mirrored/file
	like "$(run down)" "^down" "and stop again"
}
cleanup run down

like "$(MIRROR=yes run up)" "must be 0 or 1" "a wrong value is refused"
two_sites
export UP=$T_DIR/cluster NODES=3 TLS=1
two_sites
done_testing
