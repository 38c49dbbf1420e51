#!/bin/bash
# check-includes.sh [TREE]: the include graph runs one way,
#	include <- user <- { server, client } <- tools,
# and bpf sees include only; selftests may include anything, and nobody else includes selftests. Server and
# client never meet. Within them, directories stand on each other in the order of `rooms`. Each violation is printed as file:line, and so is a quoted include that names no file.
# Includes resolve as the compiler does: beside the including file, then -I. -Iinclude -Iuser.
set -euo pipefail
cd "${1:-$(dirname "$0")/..}"

declare -A may=(
	[include]=" include " [user]=" include user " [bpf]=" include bpf "
	[server]=" include user server bpf " [client]=" include user client bpf "
	[tools]=" include user server client bpf tools "
	[mirror]=" include user client mirror "
	[selftests]=" include user server client mirror bpf tools selftests ")
declare -A rooms=( # each may include itself and those before it; files beside them may include all, and no room includes those
	[user]="base ring dev tls net rpc placement sched obs s3 mirror sim"
	[server]="store meta shard raft reactor target s3 replica recovery cluster sharding node config web"
	[client]="cache core data fs lib nfs bpf fuse transport mount")
bad=0 seen=0
directive='include[[:space:]]*(["<])([^">]+)[">]'
areas=()
for area in "${!may[@]}"; do [ ! -d "$area" ] || areas+=("$area"); done
[ ${#areas[@]} -gt 0 ] || { echo "check-includes: no sources in $PWD" >&2; exit 2; }

upwards() { # FILE TARGET, of one area: does it include a room above its own?
	local area=${1%%/*} from=${1#*/} to=${2#*/} order
	order=" ${rooms[$area]-} "
	[ "$order" != "  " ] && [ "$from" != "${from#*/}" ] || return 1
	[[ ${order#*" ${from%%/*} "} = *" ${to%%/*} "* || $order != *" ${from%%/*} "* || $order != *" ${to%%/*} "* ]]
}

while IFS=: read -r file line text; do
	seen=$((seen + 1)) target=
	[[ $text =~ $directive ]] || continue # a macro
	quote=${BASH_REMATCH[1]} name=${BASH_REMATCH[2]}
	dirs=(./ include/ user/)
	[ "$quote" = '<' ] || dirs=("${file%/*}/" "${dirs[@]}")
	for dir in "${dirs[@]}"; do
		[ ! -f "$dir$name" ] || { target=$(realpath -m --relative-to=. "$dir$name"); break; }
	done
	if [ -z "$target" ]; then
		case $quote$name in
		'<'* | *.skel.h | *vmlinux.h | *fuse_layout.h) continue ;; # the system's, or generated
		esac
		echo "$file:$line: includes \"$name\", which is in none of: ${dirs[*]}"
	elif [[ ${may[${file%%/*}]} = *" ${target%%/*} "* ]]; then
		[ "${file%%/*}" = "${target%%/*}" ] && upwards "$file" "$target" || continue
		echo "$file:$line: $(dirname "$file") must not include $(dirname "$target"): $name"
	else
		echo "$file:$line: ${file%%/*} must not include ${target%%/*}: $name"
	fi
	bad=$((bad + 1))
done < <(grep -rnE --include='*.[ch]' '^[[:space:]]*#[[:space:]]*include' "${areas[@]}" || true)

[ "$bad" = 0 ] || { echo "check-includes: $bad of $seen includes run the wrong way" >&2; exit 1; }
echo "check-includes: $seen includes, all one way"
