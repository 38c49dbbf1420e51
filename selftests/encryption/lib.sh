# shellcheck shell=bash
# lib.sh - helpers for the cases of encryption at rest. Source it after cluster.sh.
MARKER=marker$SRANDOM$SRANDOM

cfs() { "$T_BIN/claudefs" "$@" 2>&1 </dev/null; }
create_keys() { for name; do cfs key create "$name" >/dev/null || exit; done; }
key_id() { grep -m 1 ^claudefs-key- "$1" | cut -d- -f3; }
set_key() { # FILE [CONFIGURATION]: an empty name removes the setting
	sed -i -e '/^key_file/d' -e "${1:+/^\[server\]/a key_file = $T_DIR/$1}" "${2:-claudefsd.conf}"
}
restart_with_key() { cluster_stop && set_key "$1" && cluster_restart; }
write_markers() { # DIRECTORY: in a name, an extended attribute, a small file and a large one
	echo "$MARKER" >"$1/$MARKER"
	python3 -Sc 'import os, sys; os.setxattr(sys.argv[1], "user.note", sys.argv[2].encode())' "$1/$MARKER" "$MARKER"
	head -c 1M <(yes "$MARKER" 2>&-) >"$1/large"
	sync "$1/$MARKER" "$1/large"
}
has_markers() { grep -q "$MARKER" "$1/$MARKER" && cmp "$1/large" <(yes "$MARKER" 2>&- | head -c 1M); }
shows_marker() { grep -rlF "$MARKER" "$@"; } # PATH...
