#!/bin/bash
# bpftool.sh MODULE: runs in the guest: runs the commands of the guide's section "bpftool", and has
# bpftool_check.py compare their output with the mounts. Speaks TAP.
. "$T_TOP/selftests/lib/vm_guest.sh"
guest_modules fuse && guest_scratch scratch /mnt && cd /mnt || exit 1
export T_DIR=/mnt T_ISOLATED='' PATH=$PATH:/usr/sbin:/sbin
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/vm_bpf.sh"
LEASE_MS=45000
base=/sys/fs/bpf/claudefs
root=$T_TOP/build/kmod/root

section=$(sed -n '/^### bpftool$/,/^##/p' "$T_TOP/docs/guide/tuning.md")
# shellcheck disable=SC2016 # the backticks are Markdown's
mapfile -t commands < <(sed -n 's/^    //p; s/.*`\(bpftool map [^`]*\)`.*/\1/p' <<<"$section")
mkdir debian13
libraries=$(echo "$root"/usr/lib/*-linux-gnu)
printf '#!/bin/sh\nexec %q --library-path %q %q "$@"\n' "$(echo "$libraries"/ld-linux*)" \
	"$libraries" "$root/usr/sbin/bpftool" >debian13/bpftool
chmod +x debian13/bpftool

load() { # MOUNT COUNT: so many mkdirs, and lookups with cold kernel caches
	local names
	mapfile -t names < <(seq -f "$1/$1-$2-%g" "$2")
	mkdir "${names[@]}"
	stat "${names[@]}" >/dev/null
	cold
	stat "${names[@]}" >/dev/null
}
is_published() { # the maps have caught up with the idle client
	local sum
	sum=$(bpftool map dump pinned $base/mnt-data/maps/hits | awk '/"hit":/ {n += $2} END {print n}')
	[ "$sum" = "$(hits data)" ]
}
run_guide() { # OUTPUT-DIRECTORY
	local i
	mkdir "$1"
	for i in "${!commands[@]}"; do
		echo "${commands[i]}" >"$1/$i"
		bash -c "${commands[i]}" >>"$1/$i" 2>&1 || return
	done
	bpftool -j prog show >"$1/programs.json" && bpftool -j map show >"$1/maps.json"
}

insmod "$1" || { not_ok "the module loads"; exit 1; }
cluster_start
cluster_mount home bpf=on
cluster_mount data bpf=on
load home 3
load data 5
old=$(cluster_pid data)
exec 7<data
umount -l data
cluster_forget data
mv data.pid old.pid && mv cache-data cache-old
cluster_mount data bpf=on 7<&-
"$T_BIN/claudefs" top --json data >top.json 2>&1 7<&- &
top=$!
wait_for 60 test -s top.json
load data 7
try "the map hits adds up to what status counts" wait_for 20 is_published
state data >status.json
is "$(claudefs status data | grep ^tables)" "tables    $base/mnt-data" "status names the tables"

for version in host debian13; do
	[ "$version" = host ] || PATH=/mnt/$version:$PATH
	try "the guide's commands succeed with $(bpftool version | sed -n 1p)" run_guide "out-$version"
	tap_from python3 "$T_TOP/selftests/fast-paths/guest/bpftool_check.py" "out-$version" status.json \
		"$(cluster_pid home)" "$old" "$(cluster_pid data)"
done
stop_pid "$top"
exec 7<&-
cluster_reap old 0
is "$(cd $base && echo *)" "mnt-data mnt-home" "the old client removes only its own directory"
cluster_end
no_objects() { ! { bpftool prog show && bpftool map show; } | grep claudefs_; }
try "no program or map stays" wait_for 20 no_objects
try "the module unloads" wait_for 20 rmmod claudefs_fuse
done_testing
