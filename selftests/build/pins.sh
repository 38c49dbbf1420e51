#!/bin/bash
# A library is the installed one if that is suitable, and otherwise the pinned, verified archive. If
# that is gone, the fallback is the oldest version within the limits. PINNED=1 accepts only the pin.
# lane: ci
# parallel: yes
# needs: nothing
. "$T_TOP/selftests/lib/tap.sh"
export PINS=$T_DIR/pins PIN_BUNDLE=$T_DIR/vendor DEPS=$T_DIR/deps DEPS_CACHE=$T_DIR/cache
export DEPS_MIRROR=file://$T_DIR/mirror PKG_CONFIG_LIBDIR=$T_DIR/installed
unset PINNED SYSROOT PKG_CONFIG_PATH
. "$T_TOP/scripts/deps-pin.sh"

sources() { awk '/^[a-z]/ {print $1}' "$1" | sort; }
is "$(sources "$T_TOP/build/deps/versions")" "$(sources "$T_TOP/scripts/deps.versions")" \
	"this build recorded a version for every pin"
order() { pin_candidates "$@" | paste -sd ' '; }
real_order() { PINS=$T_TOP/scripts/deps.versions order "$@"; }
is "$(real_order raft 0.23.0-1 0.22.1+git20251220-1 0.22.1-2)" 0.22.1-2 "raft is capped"
is "$(real_order lmdb 0.9.24-1 0.9.29 0.9.30 0.9.70 1.0.0-1)" 0.9.30 "LMDB is 0.9.30 or later, with the format of 0.9"
echo 'lib 2.10 2.9 -' >"$PINS"
is "$(order lib 3.0-1 2.11-1 2.10-1+deb13u1 2.9-4)" "2.9-4 2.10-1+deb13u1 2.11-1 3.0-1" "the oldest version comes first"
is "$(order lib 2.8-1 2.9~rc1-1)" "" "nothing below the minimum is used"

# A small stand-in for LMDB goes through the real script.
lib=source/libraries/liblmdb pool=mirror/pool/main/l/lmdb archive=lmdb_0.9.31.orig.tar.gz
mkdir -p $lib $pool installed vendor mock
echo 'char *mdb_version(int *a, int *b, int *c);' >$lib/lmdb.h
echo 'char *mdb_version(int *a, int *b, int *c) { return ""; }' >$lib/mdb.c
touch $lib/{midl.c,LICENSE,COPYRIGHT}
tar -czf good.tar.gz source
echo "lmdb 0.9.31 0.9.30 0.9.69 $(sha256sum <good.tar.gz | cut -c-64) file://$T_DIR/upstream.tar.gz" >"$PINS"
cat >mock/apt-get <<'END'
#!/bin/sh
[ "$1" != indextargets ] || echo "$DEPS_MIRROR"
END
cat >mock/apt-cache <<'END'
#!/bin/sh
printf 'Version: %s\n' $AVAILABLE
END
cat >mock/dpkg-source <<'END'
#!/bin/sh
cp -r "$T_DIR/source" "$4"
END
chmod +x mock/*
libs() { PATH=$T_DIR/mock:$PATH "$T_TOP/scripts/deps-libs.sh"; }
chosen() { rm -rf deps cache && libs >>libs.log 2>&1 && cat deps/versions; }
install_version() {
	printf 'Name: lmdb\nDescription: x\nVersion: %s\nCflags: -I%s\nLibs: %s\n' "$1" "$T_DIR/$lib" "${2-}" >installed/lmdb.pc
}

echo forged >$pool/$archive
fails "an archive with another checksum is not built" "wrong checksum.*no source of lmdb 0.9.31" libs
cp good.tar.gz upstream.tar.gz
is "$(chosen)" "lmdb 0.9.31 pinned" "the authors' archive replaces it"
mkdir patches
write_patch() { # OLD_LINE
	printf '%s\n' '--- a/libraries/liblmdb/lmdb.h' '+++ b/libraries/liblmdb/lmdb.h' '@@ -1 +1,2 @@' " $1" \
		'+/* patched */' >patches/lmdb.patch
}
write_patch "$(<$lib/lmdb.h)"
DEPS_PATCHES=$T_DIR/patches libs >>libs.log 2>&1
like "$(<deps/include/lmdb.h)" patched "a new patch is applied"
write_patch 'another line'
DEPS_PATCHES=$T_DIR/patches fails "one that does not apply fails the build" "FAILED.*lmdb does not build" libs
rm upstream.tar.gz && cp good.tar.gz $pool/$archive
install_version 0.9.29 "$T_DIR/$lib/mdb.c"
is "$(chosen)" "lmdb 0.9.31 pinned" "the mirror's archive is built if the installed library is too old"
mkdir -p mirror/pool/main/o/other && mv $pool/$archive mirror/pool/main/o/other/other_1.tar.gz
is "$(sed 's|$| o/other/other_1.tar.gz|' "$PINS" >other.pins && PINS=$T_DIR/other.pins chosen)" "lmdb 0.9.31 pinned" \
	"a pin can name the archive of another source package"
cp good.tar.gz vendor/$archive
install_version 0.9.33
is "$(chosen)" "lmdb 0.9.31 pinned" "the bundled one is built if the installed library does not link"
install_version 0.9.33 "$T_DIR/$lib/mdb.c"
is "$(chosen)" "lmdb 0.9.33 installed" "a suitable installed library is used"
like "$(<deps/deps.mk)" "-isystem $T_DIR/$lib.*DEPS_LMDB := $T_DIR/$lib/mdb.c" "with the flags of pkg-config"
is "$(PINNED=1 libs && cat deps/versions)" $'deps: lmdb 0.9.31\nlmdb 0.9.31 pinned' "PINNED=1 replaces it"
is "$(libs 2>&1)" "" "and nothing is built twice"

rm installed/lmdb.pc vendor/$archive
if [ -e /usr/share/keyrings/debian-archive-keyring.gpg ]; then
	is "$(AVAILABLE='1.0.0-1 0.9.36-1 0.9.35-1 0.9.24-1' chosen)" "lmdb 0.9.35-1 fallback" "a lost pin has a fallback"
	is "$(libs 2>&1)" "deps: warning: using lmdb 0.9.35-1 as a fallback for the tested 0.9.31" "which every run reports"
	AVAILABLE=0.9.35-1 PINNED=1 fails "PINNED=1 refuses it" "no source of lmdb 0.9.31: save file:" libs
	try "and leaves the working library" test -s deps/lib/liblmdb.a
else
	skip "the fallback needs Debian's keyring"
fi
if [ -e "$T_TOP/.git" ]; then
	B=$T_DIR fails "so does make dist" "cannot fetch the pinned lmdb" "$T_TOP/scripts/dist.sh"
fi
done_testing
