#!/bin/bash
# `make up` and `make down`: a short report, idempotent both ways, data survives, an occupied port is named.
# lane: gate
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"

[ -w /dev/fuse ] || skip_all "no /dev/fuse"

export UP=$T_DIR/up MNT=$T_DIR/mnt BIN=$T_BIN PORT=19510
up() { "$T_TOP/scripts/up.sh" 2>&1; }
down() { "$T_TOP/scripts/down.sh" 2>&1; }
cleanup down

is "$(down)" "was not up" "down before up does nothing"
out=$(up)
try "up prints a dozen lines at most" test "$(wc -l <<<"$out")" -le 12
like "$out" "mounted at .*/mnt"$'\n'"state: .*claudefs status 127.0.0.1:19510"$'\n'".*make down" "where, how it is, how to stop" || exit
like "$("$T_BIN/claudefs" status --json "$MNT")" '"cache": *"strict"' "the mount has the default consistency"
if "$T_BIN/claudefs" status "$MNT" | grep -q '^fastpath  passthrough: on'; then
	like "$(cd "$T_TOP" && sh -c "$(tail -n 2 <<<"$out")")" " 1 passthrough opens" "the last suggestion shows passthrough"
else
	like "$out" $'\n'"no passthrough: [a-z]" "up says what passthrough lacks"
fi
is "$(find "$UP"/{state,cache,claudefsd.log,store.img} -maxdepth 0 -perm /077)" "" "other users can read neither data nor names"
try "the mount takes a file" sh -c "echo kept >$MNT/file && sync $MNT/file"
like "$(up)" "^already up: mounted" "up again says that it is up"
like "$(PORT=19511 up)" "127.0.0.1:19510" "and on which port it is, whatever was asked for"
like "$(cd "$MNT" && down)" "cannot unmount .* used by: .*\(pid [0-9]+\)" "down names who holds the mount"
like "$(down)" "^down; the data stays" "down"
is "$(grep -c " $MNT " /proc/self/mountinfo) $(pgrep -c claudefs)" "0 0" "leaves neither mount nor process"
[ ! -e "$MNT" ] && ok "nor an empty directory" || not_ok "nor an empty directory"
is "$(down)" "was not up" "down again does nothing"
up >/dev/null
is "$(cat "$MNT/file")" kept "the file is there after down and up"
head -c 1M /dev/urandom >"$T_DIR/large"
cp "$T_DIR/large" "$MNT/large"
down >/dev/null
rm -r "$UP/cache"
up >/dev/null
try "a large file is read back" cmp "$T_DIR/large" "$MNT/large"
like "$("$T_BIN/claudefs" status --json "$MNT")" '"read_local_bytes": *1048576' "from the local disk"
server=$(cat "$UP/claudefsd.pid")
kill -KILL "$server"
wait_for 60 tap_gone "$server"
like "$(up)" "^mounted at" "up brings back a server that was killed"
is "$(timeout 30 cat "$MNT/file")" kept "and the file with it"
like "$(UP=$T_DIR/other MNT=$T_DIR/other-mnt up)" "port 19510 is taken by claudefsd \(pid [0-9]+\)" "an occupied port is named"
is "$(UP=$T_DIR/other BIN=/nowhere up)" "up.sh: /nowhere/claudefsd is missing: run make first" "and so are missing programs"
done_testing
