#!/bin/bash
# Output fits a terminal and stays whole in a pipe. It shows UTF-8 and escapes control characters.
# lane: gate
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/volume_commands.sh"

on_terminal() { python3 -IS "$T_TOP/selftests/obs/on_terminal.py" "$@"; }

commands_begin
name=josé-$(printf '数据%.0s' {1..20})-end
mkdir "a/$name"
claudefs quota set "a/$name" --bytes 1M
dd if=/dev/urandom of="a/$name/f" bs=980K count=1 iflag=fullblock conv=fsync status=none

is "$(claudefs du "a/$name")" "      SIZE      FILES       DIRS      TRASH  SNAPSHOTS  PATH
 980.0 KiB          1          0        0 B        0 B  a/$name" "a pipe gets fixed columns and whole names"
for width in 70 71; do
	like "$(on_terminal $width claudefs du "a/$name")" 'a/josé-.*\.\.\..*数据-end.\(Shortened' \
		"$width columns get both ends of a name, cut between characters"
done
like "$(on_terminal 200 claudefs du "a/$name")" "a/$name\$" "a wide terminal gets all of it"
like "$(on_terminal 60 claudefs node ls)" "^id +name .* state .* free" "a table keeps its main columns"
like "$(on_terminal 60 claudefs client ls)" " live " "client ls fits"
like "$(on_terminal 60 claudefs top --once -i 0.1 ./a)" "OPERATION" "top fits"
is "$(on_terminal 40 claudefs status ./a | grep -A1 ^tls)" "tls       off: nothing is authenticated
          or encrypted" "a long line continues below its value"

odd=$'odd\e[1m\xc2\x9b'
mkdir "$odd"
try "a mount serves metrics on a chosen address" claudefs mount \
	-o "bpf=off,metrics=127.0.0.3:9521,cachedir=$T_DIR/cache-odd,log=$T_DIR/odd.log" "$CLUSTER_ADDR" "$odd"
cleanup umount -lq "$T_DIR/$odd"
like "$(curl -s http://127.0.0.3:9521/metrics)" 'mount="[^"]*odd\\\\x1b\[1m\\\\xc2\\\\x9b"' "its label is escaped"
fails "it listens only there" "onnect" curl -sS http://127.0.0.1:9521/metrics
for address in :9521 host:9521 ::1:9521 '[]:9521' 127.0.0.1:; do
	refused "must be PORT" "metrics=$address is refused" claudefs mount -o "metrics=$address" "$CLUSTER_ADDR" bin
done
escaped='odd\\x1b\[1m\\xc2\\x9b'
like "$(claudefs status "./$odd")" "^mount .*$escaped: live" "status escapes the mount point"
like "$(claudefs top --once -i 0.1 "./$odd")" "$escaped  live" "so does top"
refused "$escaped/absent: No such file" "so does an error message" claudefs warmup "$odd/absent"

traced() { is_absent "$1/é$RANDOM"$'\xc2\x9b' && grep -q "lookup.*é" traced; } # MOUNT
for mount in b "$odd"; do # The first is traced by BPF where the kernel allows, the second by the client.
	: >traced
	claudefs trace "$mount" >>traced 2>trace.err &
	wait_for 30 traced "$mount"
	stop_pid $!
	like "$(grep -m 1 "lookup.*é" traced)" 'us  ENOENT é[0-9]+\?\?$' "trace shows a missing name, without U+009B"
done
try "unmount" claudefs umount "$odd"

# U+202E, U+200F and U+061C reorder the text around them.
turned=$'t\xe2\x80\xae\xe2\x80\x8f\xd8\x9c'
turned_escaped='t\\xe2\\x80\\xae\\xe2\\x80\\x8f\\xd8\\x9c'
claudefs volume create "a/$turned" >/dev/null
claudefs quota set "a/$turned" --inodes 100
claudefs trash on "a/$turned" >/dev/null
mkdir "a/$turned/.snap/$turned"
touch "a/$turned/$turned" "a/$turned/gone$turned"
rm "a/$turned/gone$turned"
for command in du 'volume ls' 'quota ls' 'snapshot ls' 'trash ls'; do
	read -ra words <<<"$command"
	like "$(claudefs "${words[@]}" "a/$turned")" "a/$turned_escaped" "$command escapes characters that reorder text"
	lacks "... everywhere" $'\xe2\x80\xae' claudefs "${words[@]}" "a/$turned"
	like "$(claudefs "${words[@]}" --json "a/$turned" | jq -r '.. | strings')" "a/$turned" "... and --json keeps them"
done
like "$(claudefs snapshot diff "a/$turned" "$turned")" "$turned_escaped\$" "so does snapshot diff"

warns() { claudefs health | grep -q "^warning.*/$name"; }
try "health shows a UTF-8 name" wait_for 30 warns
commands_end
