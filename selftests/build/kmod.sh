#!/bin/bash
# The kernel module as it is delivered: `make kmod` signs it, with a signature that openssl verifies and that a change of one byte breaks; a kernel
# that insists on signatures tells it from an unsigned one, and a mount there says why and works; the package claudefs-fuse-dkms and DKMS of
# Debian 13 build, sign and install it, also over an older release's.
# lane: vm
# timeout: 1500
# net: host
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/vm.sh"
. "$T_TOP/scripts/release.sh"
vm_need 7
vm_kmod 7
kernel=$(basename "$(dirname "$vm_module")")
root=$T_TOP/build/kmod/root

# ---- signed by hand
openssl req -new -x509 -newkey rsa:2048 -nodes -days 1 -subj "/CN=claudefs test" -keyout key.pem -out cert.pem -outform PEM >openssl.log 2>&1 ||
	skip_all "no openssl: $(tail -n 1 openssl.log)"
try "the module is built and signed" env KMOD_OUT="$T_DIR" SIGN_KEY="$T_DIR/key.pem" SIGN_CERT="$T_DIR/cert.pem" "$T_TOP/scripts/kmod.sh" "$kernel"
cat >split.py <<'END'
# split.py MODULE CONTENT SIGNATURE: kernel/module/signing.c: content, PKCS#7, 12 bytes that tell its length, a mark
import struct, sys
m = open(sys.argv[1], "rb").read()
mark = b"~Module signature appended~\n"
assert m.endswith(mark), "not signed"
info = m[-len(mark) - 12:-len(mark)]
assert info[2] == 2, "not PKCS#7"
n = struct.unpack(">I", info[8:])[0]
end = len(m) - len(mark) - 12
open(sys.argv[2], "wb").write(m[:end - n])
open(sys.argv[3], "wb").write(m[end - n:end])
END
try "it has the kernel's signature" python3 split.py "$kernel/claudefs_fuse.ko" content signature
verify() { openssl cms -verify -binary -inform DER -in signature -content "$1" -certfile cert.pem -noverify -nointern -out /dev/null; }
try "which is good" verify content
printf X | dd of=content bs=1 seek=5000 conv=notrunc status=none
fails "and not for one that was changed" "[Vv]erif.* failure" verify content

# ---- DKMS
dkms_root() { # a root like the one that kernels' modules are built in, with dkms, which we may change
	mkdir -p up work merged
	local own=(-qq -o Dir::Etc::sourcelist="$T_TOP/build/kmod/apt/list" -o Dir::Etc::sourceparts=- -o APT::Sandbox::User=root
		-o Dir::State::Lists="$T_TOP/build/kmod/apt/lists" -o Dir::Cache="$T_DIR/apt" -o Dir::State::status="$T_TOP/build/kmod/apt/status"
		-o Debug::NoLocking=1)
	mkdir -p apt/archives/partial
	timeout 120 apt-get "${own[@]}" download dkms || return 1
	mount -t overlay -o "lowerdir=$root,upperdir=$T_DIR/up,workdir=$T_DIR/work" overlay merged || return 1
	cleanup umount -l "$T_DIR/merged"
	dpkg-deb --fsys-tarfile dkms_*.deb | tar -x -C merged --keep-directory-symlink
	env -u MAKEFLAGS -u MAKELEVEL make -s -C "$T_TOP" B="${T_BIN%/release/bin}" deb || return 1
	dpkg-deb --fsys-tarfile "${T_BIN%/release/bin}"/deb/claudefs-fuse-dkms_*.deb | tar -x -C merged --keep-directory-symlink
	dpkg-deb --control "${T_BIN%/release/bin}"/deb/claudefs-fuse-dkms_*.deb merged/package
}
in_root() {
	unshare -m -p -f --kill-child --root="$T_DIR/merged" --mount-proc=/proc /usr/bin/env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin HOME=/ LC_ALL=C \
		timeout 600 "$@" </dev/null
}
install_from() { # CHECKOUT: follows what `make install-dkms` prints
	local command
	command=$(env -u MAKEFLAGS -u MAKELEVEL make -s -C "$1" install-dkms DESTDIR="$T_DIR/merged" | sed -n 's/^now: //p')
	[ "$command" ] && in_root sh -c "$command -k $kernel"
}
installed_versions() { in_root sh -c "modinfo -F version /lib/modules/$kernel/updates/dkms/claudefs_*" | xargs; }
upgrade_from_source() {
	local version
	version=1.$(sed -n 's/^#define CFS_VERSION "\(.*\)"/\1/p' "$T_TOP/user/base/version.h")
	mkdir old
	git -C "$T_TOP" archive "${RELEASES[0.3]}" Makefile scripts bpf/kmod include | tar -x -C old
	try "the modules of release 0.3 are installed from source" install_from old
	try "and then this release's" install_from "$T_TOP"
	is "$(installed_versions)" "$version $version $version" "which replace all three"
}
if dkms_root >dkms.log 2>&1; then
	try "the package's script has DKMS build and install it" in_root /package/postinst configure
	ko=$(find "merged/usr/lib/modules/$kernel/updates" -name 'claudefs_fuse.ko*' 2>/dev/null)
	like "$ko" 'updates/dkms/claudefs_fuse\.ko' "where modprobe finds it"
	case $ko in
	*.xz) xz -dc "$ko" >dkms.ko ;;
	*.zst) in_root zstd -dc "${ko#merged}" >dkms.ko ;;
	*) cp "$ko" dkms.ko ;;
	esac
	try "signed with the machine's own key" python3 split.py dkms.ko content signature
	in_root dkms status
	try "and takes it away" in_root /package/prerm remove
	is "$(find merged/usr/lib/modules -name 'claudefs_*')" "" "with all its modules"
	if release_in_history "$T_TOP"; then upgrade_from_source; else skip "no git history" "an upgrade"; fi
else
	not_ok "DKMS of Debian 13 can be had" "$(tail -n 3 dkms.log)"
fi

# ---- a kernel that wants signatures
vm_tap --timeout 300 --append module.sig_enforce=1 --disk "$T_DIR/scratch,size=2G" -- "$T_TOP/selftests/build/guest/signed.sh" "$vm_module" \
	"$T_DIR/$kernel/claudefs_fuse.ko"
done_testing
