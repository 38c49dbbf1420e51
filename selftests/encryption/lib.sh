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
imitate_luks() { # a sysfs that calls the case's own file system LUKS2
	[ "$T_ISOLATED" ] || skip_all "this needs a mount namespace"
	[[ $(stat -f -c %T .) != @(tmpfs|btrfs) ]] || skip_all "this needs a file system on one device"
	mkdir -p "sysfs/$(stat -c %Hd:%Ld .)/dm"
	echo CRYPT-LUKS2-imitated >"sysfs/$(stat -c %Hd:%Ld .)/dm/uuid"
	mount --bind sysfs /sys/dev/block
	cleanup umount -l /sys/dev/block
}

# ---- changes of the prefix; these need s3.sh and tier.sh ----
take_over() { cfs s3 take-over --force "$@" "$CLUSTER_ADDR"; } # [OPTION]
data_key_id() { s3_get "$1/owner" | sed -n 's/^encrypted //p'; } # PREFIX
copy_keys() { # FROM TO START: of the keys below those prefixes
	local key keys
	keys=$(s3_ls "$1/$3") && [ "$keys" ] || return
	while read -r key _; do
		s3_get "$key" >object && s3_put "$2/${key#*/}" object || return
	done <<<"$keys"
}
restart_on() { # PREFIX KEY
	cluster_stop
	set_key "$2"
	tier_configure claudefsd.conf "prefix = $1"
	cluster_restart
}
store_in_bucket() { # NAME: a file that is not on flash
	cluster_mount a
	tier_write "a/$1" 1
	tier_evict "a/$1"
	cluster_umount a
}
