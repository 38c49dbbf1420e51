# lib.sh: shared by the write-back cases. Source it after cluster.sh.
# shellcheck shell=bash

counter() { # MOUNT NAME: one of the data path's counters
	"$T_BIN/claudefs" status --json "$T_DIR/$1" |
		python3 -c 'import json, sys; s = json.load(sys.stdin); print(s.get("mount", s)["data"][sys.argv[1]])' "$2"
}
free_mib() { echo $(($(stat -f -c '%a * %S' "$T_DIR/$1") >> 20)); } # MOUNT
free_at_least() { [ "$(free_mib "$1")" -ge "$2" ]; }                # MOUNT MIB

fill() { # MOUNT SOURCE: copies it without fsync until that fails; lists the accepted copies
	local i
	for ((i = 0; ; i++)); do
		cp "$2" "$T_DIR/$1/$1.$i" 2>"$T_DIR/$1.error" || break
		echo "$1.$i"
	done >"$T_DIR/$1.accepted"
}
accepted_intact() { # WRITER READER SOURCE
	local name
	while read -r name; do cmp "$3" "$T_DIR/$2/$name" || return; done <"$T_DIR/$1.accepted"
}
