# shellcheck shell=bash
# fill.sh - fills a file system with metadata and empties it. Source it after cluster.sh.

fill_until_enospc() { # MOUNT KIND: see fill.py
	local out
	if out=$(timeout "$(slow 200)" python3 "$T_TOP/selftests/lib/fill.py" "$T_DIR/$1" "$2" 2>&1); then
		ok "filling with $2 entries ends with ENOSPC"
		diag "$out entries fit"
	else
		not_ok "filling with $2 entries ends with ENOSPC" "$out"
	fi
}
fill_writes() { # MOUNT
	dd if=/dev/zero of="$T_DIR/$1/again" bs=1M count=1 conv=fsync status=none 2>/dev/null &&
		setfattr -n user.again -v "$(printf '%60000s' x)" "$T_DIR/$1/again" 2>/dev/null &&
		rm "$T_DIR/$1/again"
}
fill_empty() { # MOUNT
	try "everything can be deleted" timeout "$(slow 200)" find "$T_DIR/$1" -mindepth 1 -delete
	try "the file system is writable again" wait_for 60 fill_writes "$1"
}
