#!/bin/bash
# The modules build from headers without vmlinux, for a kernel that is not running, and load into no
# other. A build that cannot work stops with one line. doctor and a mount name why nothing loads.
# lane: vm
# timeout: 1500
# net: host
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/vm.sh"
vm_need 7 6.1
vm_kmod 7
vm=${VM_CACHE:-$T_TOP/build/dl/vm}
release=$(basename "${vm_module%/*}") old_release=$(basename "$vm"/6.1/usr/lib/modules/*)
headers=/usr/src/linux-headers-$release image=root/boot/vmlinuz-$release

mkdir -p upper work root
mount -t overlay -o "lowerdir=$T_TOP/build/kmod/root,upperdir=$T_DIR/upper,workdir=$T_DIR/work" overlay root ||
	{ not_ok "the build root can be changed"; exit 1; }
cleanup umount -l "$T_DIR/root"
mkdir -p root/{boot,shim,sys/kernel/btf}
mv "$(find root/boot root/usr/lib/modules -type f -path "*$release*" -name 'vmlinuz*')" vmlinuz
objcopy --dump-section .BTF=right.btf "root$headers/vmlinux" unused && rm "root$headers/vmlinux"

copy_sources() { mkdir "root/src/$1" && cp "$T_TOP"/bpf/kmod/* "root/src/$1"; }
build() { # DIR [ARGUMENT...]
	[ -d "root/src/$1" ] || copy_sources "$1"
	unshare -m -p -f --kill-child --root="$T_DIR/root" --mount-proc=/proc /usr/bin/env -i \
		PATH=/shim:/usr/sbin:/usr/bin LC_ALL=C make -s -j2 -C "/src/$1" KDIR="$headers" "${@:2}" </dev/null
}
stops() { # WHAT REGEX [ARGUMENT...]
	fails "$1" "^claudefs modules: [^"$'\n'"]*$2[^"$'\n'"]*"$'\n'"make: [^"$'\n'"]*\$" build search "${@:3}"
}
finds() { # WHAT
	rm -rf root/src/search
	try "$1" eval 'build search generated/kernel_btf.h && cmp right.btf root/src/search/generated/kernel/vmlinux'
}
shim() { printf '%s\n' '#!/bin/sh' "$2" >"root/shim/$1" && chmod +x "root/shim/$1"; }

# ---- where the BTF comes from
cp right.btf root/sys/kernel/btf/vmlinux
version=$(sed -n 's/.*UTS_VERSION "\(.*\)"/\1/p' "root$headers/include/generated/utsversion.h")
shim uname "[ \$1 = -r ] && echo '$release' || echo '#2 another build'"
stops "the running kernel's BTF is not taken for another build of its release" "install its image"
shim uname "[ \$1 = -r ] && echo '$release' || echo '$version'"
finds "it is taken for the same build"
rm root/shim/uname root/sys/kernel/btf/vmlinux

cp "$vm"/6.1/boot/vmlinuz-* "$image"
stops "another kernel's image under the right name is not taken" "install its image"
{ echo MZ zimg && tail -c +4097 "$vm/7/vmlinux" | gzip -1 && echo trailer; } >"$image"
finds "an image that is not ELF, compressed inside a loader as on arm64"
rm "$image"
mkdir -p root/usr/lib/debug/boot && cp "$vm/7/vmlinux" "root/usr/lib/debug/boot/vmlinux-$release"
finds "a debug package"
rm -r root/usr/lib/debug/boot

cp vmlinuz "$image"
for tool in bpftool pahole; do
	shim $tool 'exit 127'
	stops "without $tool" "install $tool"
	rm root/shim/$tool
done
stops "without headers" "install linux-headers" KDIR=/nowhere
try "the modules build with the boot image's BTF" build right
is "$(find upper/usr/src upper/usr/lib ! -type d ! -type c)" "" "without writing into the headers"
try "make clean" eval 'cp -a root/src/right root/src/cleaned && build cleaned clean'
is "$(ls -A root/src/cleaned)" "$(ls -A "$T_TOP/bpf/kmod")" "leaves the sources"

# ---- probes
copy_sources probes
sed -i 's/^obj-m :=/compiles-NO_FUNCTION := linux\/fs.h; no_such_function();\
compiles-NO_ARGUMENT := linux\/fs.h linux\/file.h; fput((struct file *)NULL, 0);\
compiles-FPUT := linux\/fs.h linux\/file.h; fput((struct file *)NULL);\
exported-NO_SYMBOL := fpu\nexported-FPUT_SYMBOL := fput\n&/' root/src/probes/Makefile
sed -i -E 's/(define CFS_(GATE_ABI_NOW|FUSE_ABI|FUSE_ABI_NO_OPENS)\s+)[0-9]+/\1999/' root/src/probes/claudefs_{gate,fuse}.h
try "modules with further probes and other interface versions build" build probes
is "$(grep -oE 'HAVE_(NO_|FPUT)\w*' root/src/probes/generated/have.h | xargs)" "HAVE_FPUT HAVE_FPUT_SYMBOL" \
	"have.h defines the probes that hold, and no others"

# ---- another build's BTF: two members of struct fuse_args have changed places
LC_ALL=C sed -z 's/^nodeid$/opcode/; t; s/^opcode$/nodeid/' right.btf >root/wrong.btf
try "modules build with another build's BTF" build wrong BTF=/wrong.btf
fails "and have other offsets" OFF_fuse_args__nodeid diff root/src/{right,wrong}/generated/fuse_layout.h

# ---- FUSE as a module. Debian's only such kernel is 6.1, for which the modules cannot be built.
mkdir -p root/old/include/{config,generated} "root/usr/lib/modules/$old_release/kernel/fs/fuse"
printf '%s\n' CONFIG_DEBUG_INFO_BTF_MODULES=y CONFIG_FUSE_FS=m >root/old/include/config/auto.conf
echo "#define UTS_RELEASE \"$old_release\"" >root/old/include/generated/utsrelease.h
cp "$vm"/6.1/boot/vmlinuz-* root/boot
stops "without fuse.ko" "install the modules of that kernel" KDIR=/old
fuse=usr/lib/modules/$old_release/kernel/fs/fuse/fuse.ko
xz -dcf "$vm/6.1/$fuse"* | xz -0 >"root/$fuse.xz"
stops "a kernel that is too old" "too old" KDIR=/old
try "FUSE's types come from the compressed module" grep -q '^struct fuse_req {' root/src/search/generated/vmlinux.h

mkdir -p modules/{right,wrong,probes,stripped}
for kind in right wrong probes; do cp "root/src/$kind"/*.ko "modules/$kind"; done
objcopy -R .BTF -R .BTF.base modules/{right,stripped}/claudefs_fuse.ko
cp root/src/search/generated/kernel_btf.h .
guest=$T_TOP/selftests/fast-paths/guest/modules.sh
vm_tap --cpus 1 --kernel 6.1 -- "$guest" old "$T_DIR/kernel_btf.h"
vm_tap --cpus 1 --timeout 900 --disk "$T_DIR/scratch,size=4G" -- "$guest" causes "$T_DIR/modules"
done_testing
