# volumes.sh: volumes with a snapshot, a clone, trash and quotas, as a release leaves them in a/vSHARD.
# shellcheck shell=bash
. "$T_TOP/selftests/lib/kept.sh"

store() { dd if=/dev/urandom of="$1" bs=1M count="$2" conv=fsync status=none 2>&1; } # FILE MIB

# The data of the snapshot, the clone and the trash is in no other file.
fill_volume() { # SHARD
	local volume=a/v$1 part
	claudefs volume create --shard "$1" "$volume" || return
	for part in live snapshot clone trash; do
		kept_fill "$volume/$part/tree" && kept_describe "$volume/$part/tree" >"$part$1.wanted" ||
			return
	done
	mkdir "$volume/snapshot/.snap/one" && kept_destroy "$volume/snapshot/tree" &&
		claudefs clone "$volume/clone/tree" "$volume/clone/copy" &&
		kept_destroy "$volume/clone/tree" &&
		mkdir "$volume/limited" && claudefs quota set "$volume/limited" --bytes 4M --inodes 3 &&
		store "$volume/limited/first" 3 &&
		install -d -o 1001 "$volume/owned" && claudefs quota set "$volume" --user 1001 --inodes 2 &&
		claudefs trash on "$volume" --keep 2w && rm -r "$volume/trash/tree"
}

# Only values that the release reports, because later builds may add keys.
accounts() ( # VOLUME
	set -o pipefail
	local quotas='[[q[k] for k in ("bytes", "inodes", "limit_bytes", "limit_inodes")] for q in j["quotas"]]'
	cd "$1" &&
		claudefs volume ls --json . | json '[(v["shard"], v["trash_seconds"]) for v in j["volumes"]]' &&
		claudefs du --json . | json '[j["usage"][0][k] for k in ("bytes", "files", "directories")]' &&
		claudefs quota get --json limited | json "$quotas" &&
		claudefs quota get --json . --user 1001 | json "$quotas" &&
		claudefs trash ls --json . | json 'sorted(e["path"] for e in j["entries"])' &&
		ls snapshot/.snap
)
accounts_match() { accounts "$1/v$2" >accounts.seen && diff "accounts$2.wanted" accounts.seen; } # MOUNT SHARD

verify_volume() { # MOUNT SHARD
	local volume=$1/v$2
	try "$volume: the files are intact" kept_matches "live$2" "$volume/live/tree"
	try "$volume: the snapshot is intact" kept_matches "snapshot$2" "$volume/snapshot/.snap/one/tree"
	try "$volume: the clone is intact" kept_matches "clone$2" "$volume/clone/copy"
	try "$volume: totals, quotas and trash entries are unchanged" accounts_match "$1" "$2"
}

use_volume() { # MOUNT SHARD OTHER-MOUNT
	local volume=$1/v$2
	try "$volume: the trash restores a tree" claudefs trash restore "$volume/trash/tree"
	try "$volume: ... which is intact" kept_matches "trash$2" "$3/v$2/trash/tree"
	like "$(store "$volume/limited/second" 2)" "quota exceeded" "$volume: the byte limit holds"
	like "$(touch "$volume/limited/"{third,fourth} 2>&1)" "^[^']*'[^']*fourth.*quota exceeded" \
		"$volume: the inode limit holds"
	like "$(env -C "$volume/owned" setpriv --reuid 1001 touch first second 2>&1)" \
		"^[^']*'second.*quota exceeded" "$volume: the user's limit holds"
	try "$volume: a new snapshot is taken" mkdir "$volume/live/.snap/two"
	try "$volume: its files are overwritten and removed" kept_destroy "$volume/live/tree"
	try "$volume: it keeps the released data" kept_matches "live$2" "$3/v$2/live/.snap/two/tree"
	try "$volume: the released snapshot is deleted" rmdir "$volume/snapshot/.snap/one"
}
