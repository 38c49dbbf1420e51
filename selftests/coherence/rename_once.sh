#!/bin/bash
# A rename costs one request: its reply has the attributes of its directories.
# lane: gate
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/volume_commands.sh"
. "$T_TOP/selftests/lib/ask_once.sh"
cluster_real || skip_all "there is no client to count requests"

move_around() { # FROM TO: 100 renames
	as 1001 python3 -S -c 'import os, sys
for _ in range(50):
    os.rename(sys.argv[1], sys.argv[2])
    os.rename(sys.argv[2], sys.argv[1])' "$T_DIR/b/$1" "$T_DIR/b/$2"
}

attributes() { stat -c '%s %h %y %z' "$1"/{one,two}; } # MOUNT

commands_begin
chown 1001 b
as 1001 mkdir -p b/one/sub b/two
as 1001 touch b/one/file
asks_at_most 140 "100 renames within a directory" "$T_DIR/b" move_around one/file one/other
asks_at_most 140 "100 renames between directories" "$T_DIR/b" move_around one/file two/file
mv b/one/sub b/two/
is "$(attributes b)" "$(attributes a)" "the cached attributes are the server's"
mv b/one/file b/two/
touch a/{one,two}/new
is "$(attributes b)" "$(attributes a)" "they are recalled"
commands_end
