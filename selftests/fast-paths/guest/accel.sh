#!/bin/bash
# accel.sh TARBALL: runs in the guest; see ../accel.sh.
. "$T_TOP/selftests/lib/vm_guest.sh"
guest_scratch scratch /mnt && mkdir /mnt/t && cd /mnt/t || exit 1
export T_DIR=/mnt/t UP=/mnt/t/up MNT=/mnt/t/fs BIN=$T_BIN
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/vm_bpf.sh"
build=${T_BIN%/release/bin}

export SUDO_UID=65534 SUDO_GID=65534 # as after `sudo make up`

as_user() { setpriv --reuid "$SUDO_UID" --regid "$SUDO_GID" --clear-groups "$@"; }
# The host has built the programs. Checking that again would take minutes over 9p.
top_make() { make -s -C "$T_TOP" B="${build#"$T_TOP/"}" MAKE=true OBJECTS= "$@" 2>&1; }
machine() {
	cat /sys/module/fuse/parameters/enable_uring
	grep -o '^claudefs_[a-z]*' /proc/modules | sort
	ls -A /sys/fs/bpf/claudefs 2>/dev/null
	cat /sys/kernel/sched_ext/root/ops 2>/dev/null
}
reads() { state fs | python3 -c 'import json, sys; print(json.load(sys.stdin)["fuse"].get("read", 0))'; }
bpftool_hits() {
	bpftool -j map dump pinned /sys/fs/bpf/claudefs/*/maps/stats | python3 -c 'import json, sys
print(sum(sum(cpu["value"]["hit"]) for cpu in json.load(sys.stdin)[0]["formatted"]["values"]))'
}
all_on() { # WHAT COMMAND...
	local out
	out=$("${@:2}" 2>&1)
	is "$? $(grep -cE '^fast path: +[a-z]+: on' <<<"$out") $(grep -cE '^module:|scratch files' <<<"$out")" \
		"0 3 0" "$1"
	like "$out" "scheduler: +ext: it schedules the whole machine" "... and says what the scheduler does"
	diag "$out"
}

is "$(machine)" N "the machine starts without fast paths"
all_on "make up ACCEL=1 turns every fast path on" top_make up ACCEL=1

head -c 128M /dev/urandom >large
python3 - <<'END'
import os
with open("image", "wb") as image:  # 300 blocks of 4 KiB in 75 MiB
    for block in range(300):
        image.seek(block << 18)
        image.write(os.urandom(4096))
END
tar -cSf image.tar image
cp "$1" source.tar && chmod a+r source.tar image.tar large
try "an ordinary user unpacks a sparse image" as_user tar -C fs -xf image.tar
try "... and a source tree" as_user tar -C fs -xpf source.tar
try "... and copies a large file" as_user cp large fs/large
try "... durably" as_user sync -f fs
before=$(reads)
for pass in first second; do
	try "the file matches at the $pass read" as_user cmp large fs/large
done
is "$(reads)" "$before" "without a read request to the client"
before=$(bpftool_hits)
for pass in first second; do
	try "the tree matches at the $pass read" as_user tar -C fs -df source.tar
done
hits=$(($(bpftool_hits) - before)) files=$(tar -tf source.tar | grep -vc '/$')
try "bpftool shows $hits hits for $files files" test "$hits" -ge "$files"
like "$(claudefs status "$MNT")" " [1-9][0-9]* passthrough opens" \
	"claudefs status shows passthrough opens"
try "make down" top_make down
is "$(machine)" N "unloads the modules and restores fuse.enable_uring"

insmod "$T_TOP/build/kmod/$(uname -r)/claudefs_gate.ko"
all_on "up again, with one module loaded beforehand" env ACCEL=1 "$T_TOP/scripts/up.sh"
try "the tree matches when read from the server" tar -C fs -df "$1"
try "so does the file" cmp large fs/large
try "so does the image" cmp image fs/image
is "$(du -k fs/image | cut -f1)" 1200 "... whose holes take no space"
try "warmup completes the file's cached copy" claudefs warmup fs/large
echo 3 >/proc/sys/vm/drop_caches
before=$(reads)
try "the file matches when read again" cmp large fs/large
is "$(reads)" "$before" "without a read request to the client"
try "the tree matches with cold kernel caches" tar -C fs -df "$1"

status=$(claudefs status "$MNT")
diag "$status"
for counter in "BPF hits" "passthrough opens" "io_uring requests"; do
	like "$status" " [1-9][0-9]* $counter" "claudefs status shows $counter"
done
like "$(claudefs status 127.0.0.1)" "scheduler +ext" "the server's status shows the scheduler"
hits=$(bpftool_hits)
try "bpftool reads $hits hits" test "$hits" -gt 0
is "$hits" "$(hits fs)" "as many as claudefs status"
try "down" "$T_TOP/scripts/down.sh"
is "$(machine)" $'N\nclaudefs_gate' "keeps the module that it did not load"

mkdir -p up/cache && mount -t ramfs none up/cache
out=$(ACCEL=1 "$T_TOP/scripts/up.sh" 2>&1)
like "$? $out" "^0 .*passthrough: unavailable, the cache .*bpf: on" "an unsuitable cache costs only passthrough"
try "down" "$T_TOP/scripts/down.sh"
done_testing
