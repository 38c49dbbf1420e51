#!/bin/bash
# While the file system of its key file hangs, a server keeps using its bucket, refuses a backup, and
# can be stopped.
# lane: long
# parallel: yes
# timeout: 600
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/tier.sh"
. "$T_TOP/selftests/encryption/lib.sh"

key_was_checked() { [ "$(s3_requests GET data-key/0)" != 0 ]; }
point_key_to() { # FILE: ln and mv would examine it, and hang
	python3 -Sc 'import os, sys; os.symlink(sys.argv[1], "next"); os.rename("next", "key")' "$1"
}
within_limit() { timeout -s KILL "$(slow 40)" "$T_BIN/claudefs" "$@"; }

create_keys local
point_key_to local
s3_start fake
cluster_start 512M
set_key key
tier_restart "upload_seconds = 3600" "checkpoint_seconds = 86400"
tier_expect "the tier is active" 's["state"] == "active"'
cluster_mount a
cluster_mount keys persist=off
client=$(cluster_pid keys)
cleanup kill -CONT "$client"
suspend_pid "$client"
point_key_to keys/key
s3_count_reset
try "the server checks its data key" wait_for 90 key_was_checked
write_markers a
try "data reaches the bucket" within_limit s3 flush a
fails "a backup is refused" "key file does not answer" within_limit meta backup backup "$CLUSTER_ADDR"
cluster_umount a
stops=$(grep -c 'stopped$' claudefsd.log)
has_stopped() { [ "$(grep -c 'stopped$' claudefsd.log)" -gt "$stops" ]; }
kill -TERM "$(cluster_pid server)"
try "the server stops" wait_for 40 has_stopped
point_key_to local
kill -CONT "$client"
done_testing
