#!/bin/bash
# bpf.sh: the BPF fast path in the test VM. The files are made on the host, which is faster, in a
# store that the VM gets as a disk.
. "$T_TOP/tools/bench/kernel.d/lib.sh"

make_files() {
	mkdir -p a/{d,t/ten,t/many,epoch} disk/epoch && echo x >a/d/f || return
	mkfifo a/t/{ten,many}/f a/t/ten/{1..9} || return
	seq -f a/t/many/a_file_%.0f 2 "$BPF_FILES" | xargs -r -P 8 -n 500 mkfifo || return
	head -c $((BPF_EPOCH * 4096)) /dev/urandom | split -b 4096 -d -a 6 - disk/epoch/ || return
	ls disk/epoch >disk/epoch.list
	env -C disk/epoch xargs -P 8 -n 500 cp -t "$T_DIR/a/epoch" <disk/epoch.list
}

[ "$MODULES" ] || not_measured "${CLAUDEFS_NO_VM:-the module was not built}"
cluster_start 3G
cluster_mount a bpf=off
make_files || exit 1
cluster_end
mv store.img state disk && mke2fs -q -t ext4 -O ^has_journal -d disk files 6G || exit 1
printf '%-44s %12s %12s %8s %6s\n' '' this beside ratio target >&3
count_in_vm --disk "$T_DIR/files" --mem 3G -- \
	tools/bench/kernel.d/bpf_guest.sh "$MODULES/claudefs_fuse.ko" "$BPF_FILES"
boot_vm --disk "$T_DIR/scratch,size=4G" -- \
	tools/bench/kernel.d/bpf_rate_guest.sh "$MODULES/claudefs_fuse.ko"
done_testing
