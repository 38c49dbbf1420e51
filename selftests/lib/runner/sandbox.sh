#!/bin/bash
# sandbox.sh SECONDS NOTE COMMAND...: process 1 of a case's namespaces. Prepares them and runs the
# command. Writes its status to NOTE.rc, what it left behind to NOTE.left, and its CPU time to NOTE.cpu.
limit_s=$1 note=$2
shift 2

# Lets every user search DIR, in this mount namespace only: a tmpfs with the same entries covers it.
cover() { # DIR
	local entry new
	new=$(mktemp -d "$note.XXXXXX") && mount -t tmpfs -o mode=755 cover "$new" &&
		mount --make-unbindable "$new" || return
	while IFS= read -rd '' entry; do
		if [ -L "$entry" ]; then
			cp -P "$entry" "$new"
			continue
		fi
		if [ -d "$entry" ]; then mkdir "$new/${entry##*/}"; else : >"$new/${entry##*/}"; fi
		mount --rbind "$entry" "$new/${entry##*/}"
	done < <(find "$1" -mindepth 1 -maxdepth 1 -print0)
	mount --make-private "$new" && mount --move "$new" "$1"
}

make_reachable() { # DIR...: with all the directories above them, from the top
	local dir dirs=() mode
	for dir; do
		while [ "$dir" ]; do dirs=("$dir" "${dirs[@]}") dir=${dir%/*}; done
	done
	while IFS=: read -rd '' mode dir; do
		((mode & 1)) || (($(stat -c 0%a "$dir") & 1)) || cover "$dir" # unless it is covered by now
	done < <(stat --printf '0%a:%n\0' "${dirs[@]}" 2>/dev/null)
}

use_test_identity() {
	local file
	echo testhost >/proc/sys/kernel/hostname
	for file in "$T_RUN"/etc/*; do [ ! -e "/etc/${file##*/}" ] || mount --bind "$file" "/etc/${file##*/}"; done
}

mounts_of_type() { # REGEX [SORT-OPTION]: prints the mount points of these FUSE types, sorted
	local table line point points=()
	mapfile -t table </proc/self/mountinfo
	for line in "${table[@]}"; do
		[[ $line = *" - fuse"* && $line =~ \ -\ $1\  ]] || continue
		read -r _ _ _ _ point _ <<<"$line"
		points+=("${point//\\/\\0}")
	done
	[ ${#points[@]} = 0 ] || printf '%b\n' "${points[@]}" | sort "${@:2}"
}

# The namespace starts with copies of the machine's mounts. They would keep the clients alive, and
# commands that look for ClaudeFS mounts would find them. Removing a copy leaves its original alone.
hide_foreign_mounts() {
	local point needed
	mounts_of_type 'fuse(blk)?[.]claudefs' -r | while IFS= read -r point; do
		needed=$'\n'$(realpath -m "$T_TOP/x" "$T_BIN" "$T_DIR")
		[[ $needed = *$'\n'"$point"/* ]] ||
			umount --lazy --internal-only --no-canonicalize --no-mtab "$point" 2>/dev/null
	done
}

# Without namespaces, only the mounts below the case's directory are its own.
fuse_mounts() {
	local point
	mounts_of_type 'fuse(blk)?([.][^ ]*)?' | while IFS= read -r point; do
		[[ -z $T_ISOLATED && $point != "$real_dir"/* ]] || printf '%s\n' "$point"
	done
}

# A client names its pins after its mount point. In a shared BPF file system, the names of the
# case's own start with $T_PIN_PREFIX.
pin_prefix() {
	local name=${real_dir#/}/
	name=${name//-/\\x2d} name=${name//./\\x2e} name=${name// /\\x20}
	printf %s "${name//\//-}"
}
bpf_pins() {
	local pin
	for pin in /sys/fs/bpf/claudefs/"$T_PIN_PREFIX"*; do [ ! -e "$pin" ] || echo "${pin##*/}"; done
}

added() { [ "$1" = "$2" ] || comm -13 <(echo "$1") <(printf %s "$2"); } # OLD-LINES NEW-LINES

find_others() { # sets `others` to the case's remaining processes, as PID(NAME)
	local dir stat
	others=()
	for dir in /proc/[0-9]*; do
		case ${dir#/proc/} in "$$" | "$PPID") continue ;; esac # without namespaces, PPID is the outer timeout
		[ "$T_ISOLATED" ] || grep -qzxF "T_DIR=$T_DIR" "$dir/environ" || continue
		read -r stat <"$dir/stat" || continue
		stat=${stat#*(}
		[[ ${stat##*) } = Z* ]] || others+=("${dir#/proc/}(${stat%)*})")
	done 2>/dev/null
}

real_dir=$(realpath "$T_DIR")
T_PIN_PREFIX=$(pin_prefix)
export T_PIN_PREFIX
if [ "$T_ISOLATED" ]; then
	hide_foreign_mounts
	! mount -t bpf bpf /sys/fs/bpf 2>/dev/null || T_PIN_PREFIX= # a private one
	make_reachable "$(realpath -m "$T_BIN")" "$real_dir"
fi
if [ "$T_ISOLATED" = net ]; then # the other cases may install packages, which adds accounts
	ip link set lo up
	use_test_identity
	for dir in /etc/claudefs /run/claudefs; do # the machine's credentials and control sockets
		[ ! -d $dir ] || mount -t tmpfs -o mode=755 hidden $dir
	done
fi
mounts=$(fuse_mounts) pins=$(bpf_pins)
cd "$T_DIR" || exit 1
if [ "$T_PARALLEL" = background ]; then # with autogroups, the session's priority is what counts
	renice -n "$T_NICE" -p $$ >/dev/null 2>&1
	[ ! -w /proc/self/autogroup ] || echo "$T_NICE" >/proc/self/autogroup
fi
ulimit -c 1000000
timeout -k 10 "$limit_s" "$@" </dev/null
rc=$?

for ((i = 0; i < 30 * ${T_SLOW:-1}; i++)); do # a daemon that was told to stop may take a moment
	find_others
	[ ${#others[@]} != 0 ] || break
	sleep 0.1
done
mounts=$(added "$mounts" "$(fuse_mounts)") pins=$(added "$pins" "$(bpf_pins)")
if [ -z "$T_ISOLATED" ]; then # no namespace takes them along
	[ -z "$mounts" ] || xargs -d '\n' umount -lc <<<"$mounts"
	for process in "${others[@]}"; do kill -KILL "${process%%(*}" 2>/dev/null; done
fi
printf '%s' "${others:+ processes ${others[*]}}${mounts:+ mounts $mounts}${pins:+ /sys/fs/bpf/claudefs/$pins}" >"$note.left"
times >"$note.cpu"
echo "$rc" >"$note.rc"
