#!/bin/bash
# A server keeps serving while the file system of its key file hangs.
# lane: ci
# parallel: yes
# timeout: 600
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/encryption/lib.sh"

health_says() { [[ $(cfs health "$CLUSTER_ADDR") =~ $1 ]]; }
has_recovered() { health_says '^health' && ! health_says 'key file'; }
point_key_to() { # FILE: ln and mv would examine it, and hang
	python3 -Sc 'import os, sys; os.symlink(sys.argv[1], "next"); os.rename("next", "key")' "$1"
}

create_keys local
point_key_to local
cluster_start 256M
restart_with_key key
cluster_mount a
cluster_mount keys persist=off
client=$(cluster_pid keys)
cleanup kill -CONT "$client"
suspend_pid "$client"
point_key_to keys/key
try "health reports the key file" wait_for 40 health_says 'key file does not answer'
try "files can be created" timeout -s KILL "$(slow 20)" touch a/file
point_key_to local
kill -CONT "$client"
try "the warning ends" wait_for 40 has_recovered
cluster_end
done_testing
