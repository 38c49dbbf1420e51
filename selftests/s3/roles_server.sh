#!/bin/bash
# The server, --check-config, fsck and restore use role credentials, and report their source's faults.
# lane: long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/tier.sh"
. "$T_TOP/selftests/lib/aws_mock.sh"

check() { claudefsd --check-config --config claudefsd.conf 2>&1 | tee -a checked; }
recovered() { tier_health_says healthy && tier_health_lacks credentials; }

s3_start fake
secret=$AWS_SECRET_ACCESS_KEY
printf '[default]\naws_access_key_id = %s\naws_secret_access_key = "%s"\n' "$AWS_ACCESS_KEY_ID" "$secret" >quoted
aws_start
aws_use sts
aws_rotate 4
aws_fault error
cluster_start 256M
tier_restart "checkpoint_seconds = 1"
tier_expect_health "the server starts while STS is down" "no S3 credentials from web identity.*HTTP 503"
like "$(check)" "no S3 credentials from web identity.*HTTP 503" "--check-config names the fault"
aws_fault ''
try "the server recovers" wait_for 90 recovered
try "its log names the source" grep "S3 credentials from web identity at [^ ]*$" claudefsd.log
like "$(check)" "credentials from web identity at .*is right" "so does --check-config"
like "$(AWS_SHARED_CREDENTIALS_FILE=quoted check)" "aws_secret_access_key .* has quotes.*/quoted" "which warns of quotes"

cluster_mount a
aws_fault error
tier_expect_health "health warns of a failing refresh" "cannot refresh the S3 credentials .valid until .*HTTP 503"
try "so does the log" wait_for 30 grep "cannot refresh the S3 credentials" claudefsd.log
tier_write a/file 2
try "the old keys still upload" tier evict a/file
aws_rotate 3600
aws_fault ''
try "the warning ends with the fault" wait_for 90 recovered
tier_expect "there is a recovery point" 's["evicted_bytes"] and s["recovery_point"]["current"]'
cluster_umount a
aws_use process
tier_restart
try "the server runs a credential_process" wait_for 90 recovered
cluster_mount a
aws_rotate 3600
try "evicted data is read across an expiry" tier_verify a/file 2
cluster_umount a
cluster_stop
for source in process sts container imds; do
	aws_use $source
	try "$source: fsck reads the bucket" claudefs fsck --read-s3 --config claudefsd.conf
	like "$(tier restore --list --config claudefsd.conf)" "^[0-9a-f]{16} " "$source: restore lists its points"
done

aws_use imds
aws_rotate -60
fails "--check-config refuses expired keys" "keys have expired" claudefsd --check-config --config claudefsd.conf
like "$(check)" "instance metadata .*keys have expired" "and names the cause"
aws_rotate 3600
aws_fault error
mkdir new-state
claudefs format --size 256M new.img >/dev/null
sed 's,/store.img$,/new.img,; s,/state$,/new-state,' claudefsd.conf >new.conf
timeout "$(slow 60)" claudefsd --config new.conf 2>new.log
like "$? $(<new.log)" "^1 .*no S3 credentials in " "a new server exits while IMDS is down"
cluster_restart
tier_expect_health "an existing one starts and warns" "instance metadata.*HTTP 503"
try "also in its log" grep "no S3 credentials in .*HTTP 503.*retrying" claudefsd.log
cluster_mount a
tier_write a/flash 2
try "it serves flash" tier_verify a/flash 2
aws_fault ''
try "it recovers with IMDS" wait_for 90 recovered
try "and uploads" tier evict a/flash
cluster_umount a
fails "no secret is printed" "" grep -F -e hunter2 -e "$secret" claudefsd.log checked
cluster_end
done_testing
