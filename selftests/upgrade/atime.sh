#!/bin/bash
# Reads move access times with a released client or a released server, also if the reader is killed.
# lane: long
# timeout: 900
# parallel: yes
# upgrade: 0.4,0.5
# shellcheck source=selftests/lib/tap.sh
. "$T_TOP/selftests/lib/tap.sh"
# shellcheck source=selftests/lib/cluster.sh
. "$T_TOP/selftests/lib/cluster.sh"
# shellcheck source=selftests/atime/lib.sh
. "$T_TOP/selftests/atime/lib.sh"
UPGRADE_FROM=${UPGRADE_FROM:-0.3}
# shellcheck source=selftests/upgrade/lib.sh
. "$T_TOP/selftests/upgrade/lib.sh"
upgrade_begin

is_accessed() { [ "$(accessed "seen/$1")" = file ]; } # DIRECTORY

cd "$T_DIR" || exit 1
if [ "$UPGRADE_FROM" = 0.3 ]; then cluster_start 256M; else released cluster_start 256M; fi
cluster_mount seen cache=none,noatime
mkdir seen/{new,old,noatime}
make_old seen/{new,old,noatime}/file

cluster_mount new
try "this client reads" cat new/new/file
try "which is recorded" wait_for 30 is_accessed new
cluster_umount new

cluster_kill9 server
cluster_restart
released cluster_mount old
try "the released client reads" cat old/old/file
cluster_kill9 old
try "which is recorded although it was killed" is_accessed old

if [ "$UPGRADE_FROM" != 0.3 ]; then
	released cluster_mount old noatime
	try "it reads with noatime" cat old/noatime/file
	cluster_umount old
	is "$(accessed seen/noatime)" "" "which is not recorded"
fi
cluster_end
done_testing
