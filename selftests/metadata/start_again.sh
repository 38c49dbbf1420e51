#!/bin/bash
# A server whose system disk is full when it starts tries again, and serves once there is space.
# lane: ci
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"

has_tried_twice() { [ "$(grep -c 'the server starts again' claudefsd1.log)" -ge 2 ]; }

mkdir state1
mount -t tmpfs -o size=60m state state1 || skip_all "tmpfs cannot be mounted"
cleanup umount -l "$T_DIR/state1"
cat /dev/zero >state1/filler 2>/dev/null
servers_begin
SERVER_SIZE=256M server_make 1 ''
try "the server fails, and tries again" wait_for 30 has_tried_twice || exit
rm state1/filler
try "it serves once there is space" wait_for 60 servers_led
servers_stop
done_testing
