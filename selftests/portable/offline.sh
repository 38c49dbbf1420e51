#!/bin/bash
# The archive of `make dist` builds in an empty network namespace, as an ordinary user without sudo,
# and its programs store a file. Without the optional tools it builds too, and says what it left out.
# lane: portable
# timeout: 2400
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
[ -e "$T_TOP/.git" ] || skip_all "make dist needs a git checkout"
[ "$T_ISOLATED" = net ] || skip_all "needs a network namespace"
unset MAKEFLAGS MAKELEVEL B DEPS DEPS_CACHE

archive=$(make -s -C "$T_TOP" B="$T_DIR/one" dist) || { not_ok "make dist" && exit 1; }
try "the archive is reproducible" cmp "$archive" "$(umask 077 && make -s -C "$T_TOP" B="$T_DIR/two" dist)"
mkdir tree && tar -xf "$archive" -C tree --strip-components=1 && chown -R 4711:4711 tree

build() { # SETTING...
	unshare --net setpriv --reuid 4711 --regid 4711 --clear-groups --no-new-privs env -u TMPDIR HOME="$T_DIR/tree" \
		make -s -C tree DEBUG_INFO=-g0 say= "$@" 2>&1
}
is "$(unshare --net ip -o link show up)" "" "the namespace has no interface"
try "it builds, with every pin and every optional part" build PINNED=1 COMPLETE=1
is "$(cut -d' ' -f3 tree/build/deps/versions | uniq -c | xargs)" "5 pinned" "from the five bundled archives"
try "nothing was downloaded" test -z "$(find tree/build/dl -name '*.tar*')"

fails "a complete build refuses to do without bpftool" "cannot leave out the BPF programs" build BPFTOOL= COMPLETE=1
rm -r tree/build/{man,release/bin/claudefs-csi}
is "$(build BPF_CLANG= SCDOC= PROTOC=)" "left out: the BPF programs, which need clang 18 or later
left out: the manual pages, which need scdoc
left out: the CSI driver, which needs protoc, protobuf-c and nghttp2" "another build lists what it left out"
T_BIN=$T_DIR/tree/build/release/bin
try "its programs have been rebuilt without BPF" grep -qa "built without BPF" "$T_BIN/claudefs"
cluster_start
cluster_mount a
cluster_mount b
head -c 3M /dev/urandom | tee data >a/file
try "they store and read a file" cmp data b/file
cluster_end
done_testing
