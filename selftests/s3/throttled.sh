#!/bin/bash
# The S3 client waits for a store that throttles it, and still reports one that accepts nothing.
# lane: ci,long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/s3_client.sh"
upload=3 audit=7 # enum cfs_bucket_purpose
arrived() { [ "$(s3_count "$1" "${3-}")" -ge "$2" ]; } # VERB N [REGEX]

s3_start fake
client_open
ask "purpose $upload"
ask "retry $(($(slow 1) * 500))"
s3_fault throttle rate=100
expect "upload 64 400 10" ok "64 writers outlast a limit of 100 requests a second"
try "with few refusals" test "$(s3_count PUT throttle)" -lt 200
diag "$(s3_count PUT throttle) refusals"
s3_fault_clear

if ! in_gate; then
	client_open
	ask "purpose $upload"
	ask "retry 3000"
	s3_fault throttle rate=1
	s3_count_reset
	expect "upload 24 24 10" ok "24 writers outlast a limit of one request a second"
	try "without a storm of retries" test "$(s3_count PUT throttle)" -lt 300
	diag "$(s3_count PUT throttle) refusals"
	s3_fault_clear
fi

client_open
ask "retry 500"
ask "purpose $upload"
s3_fault slowdown
ask "submit 64 10"
expect reap "ok 0 0" "all requests fail if the store accepts none"
expect "delete k" "EIO .*SlowDown" "also a deletion"
s3_fault_clear

s3_count_reset
s3_fault hold verb=PUT
ask "submit 64 10"
wait_for 20 arrived PUT 20
ask "purpose $audit"
expect "list none 1" ok "a listing passes uploads that hang"
s3_fault_clear
expect reap "ok 64 0" "which then end"

client_open
ask "retry $(($(slow 1) * 300))"
ask "purpose $upload"
s3_fault latency verb=PUT ms=50
s3_fault slowdown verb=DELETE
ask "submit 2 10"
expect "delete k" "EIO .*SlowDown \(deferred\)" "a throttled deletion returns to its caller, but not as a failure"
client_close
done_testing
