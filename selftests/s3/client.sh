#!/bin/bash
# The S3 client against the fake store: every request type, every injected fault, key rotation,
# the connection bounds and shutdown.
# lane: ci
# parallel: yes
# variant: asan
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/s3_client.sh"
forever=600000

sockets() { find "/proc/$client_pid/fd" -lname 'socket:*' -printf '%l\n' | sort; }
arrived() { [ "$(s3_count "$1" "${3-}")" -ge "$2" ]; } # VERB N [REGEX]

# The first request fails with one attempt. The second succeeds after further faults.
survives() { # COMMAND SUCCESS REASON FAULT...
	s3_fault "${@:4}"
	ask "retry 0"
	expect "$1" "EIO .*$3.*" "${*:4}: ${1%% *} fails and says why"
	s3_fault_clear
	s3_fault "${@:4}" count=2
	ask "retry $forever"
	expect "$1" "$2" "${*:4}: ${1%% *} is retried"
	s3_fault_clear
}

s3_start fake
check_objects
check_batches
check_listings
check_refusals
expect_probe "EACCES .*in region us-east-1, not eu-north-1.*" "a wrong region is named" region=eu-north-1

client_open
unconnected=$(sockets | wc -l)
ask thread
is "$(cat "/proc/$client_pid/task/$answer/comm")" cfs-s3 "the reactor's thread is named"
s3_fault slowdown count=2
ask "retry $forever"
for command in "put k small" "get k 1 2 got" "get none 0 1 got" "list k 1" "delete k"; do ask "$command"; done
expect stat "put=3 get=2 delete=1 list=1 failures=2 sent=6 received=2" "attempts and bytes are counted"
before=$(sockets)
ask "get f 0 1 got"
is "$(sockets | wc -l) $(sockets)" "$((unconnected + 1)) $before" "one connection is kept and reused"
s3_count_reset
for command in "delete -" "delete ../b" "put a//b small" "get a?acl 0 1 got" "get k 0 0 got" "list a&b 1" "purge ../ 2" "purge k 1001" \
	"list - 0"; do
	expect "$command" "EIO invalid key or range" "$command is refused"
done
is "$(wc -l <"$s3_dir/requests")" 0 "without a request"

put=("put f large" ok) get=("get f 5 2000000 got" "ok 2000000 3000001") list=("list f 9" "ok f:3000001")
survives "${put[@]}" "HTTP 503 SlowDown" slowdown
survives "${put[@]}" "HTTP 200 InternalError" error200
survives "${put[@]}" "HTTP 409" error status=409 code=ConditionalRequestConflict
survives "${put[@]}" "no ETag" error status=200 code=
survives "${put[@]}" XAmzContentSHA256Mismatch corrupt_upload
survives "${put[@]}" "$S3_ENDPOINT" lost
try "the object is intact" cmp large <(s3_get fs/a/f)
survives "${get[@]}" "HTTP 200 InternalError" error200
survives "${get[@]}" "not the requested range" wrong_range
survives "${get[@]}" "HTTP 502" error status=502 code=
survives "${get[@]}" "$S3_ENDPOINT" outage
survives "${get[@]}" "bytes (remaining|missing)" truncate
try "the retried range is intact" cmp -n 2000000 got large 0 5
survives "${list[@]}" "malformed XML" broken_xml
survives "${list[@]}" "HTTP 200 InternalError" error200
survives "${list[@]}" "bytes (remaining|missing)" truncate
survives "delete k" ok "HTTP 200 InternalError" error200
survives "purge k 3" ok "HTTP 200 InternalError" error200
survives "purge k 3" ok "HTTP 500 InternalError" key_error key=k1
survives "purge k 3" ok "bytes (remaining|missing)" truncate
s3_count_reset
s3_fault key_error key=k1 code=SlowDown count=1
ask "purge k 3"
is "$answer $(s3_requests DELETE) $(s3_count DELETE)" "ok 2 4" "only the keys that failed are deleted again"
s3_fault key_error key=k1 code=NoSuchKey count=1
expect "purge k 3" ok "a missing key is no error"
s3_fault key_error key=k1 code=AccessDenied count=1
expect "purge k 3" "EACCES .*s3:DeleteObject.*" "a denied key names the permission"
ask "upload 8 24 10"
s3_count_reset
s3_fault no_batch
s3_fault latency ms=100 verb=DELETE
expect "purge load/ 24" ok "a store without DeleteObjects gets single DELETEs"
is "$(s3_requests DELETE) $(s3_ls fs/a/load/)" "25 " "one for each key"
try "in parallel" test "$(s3_peak DELETE)" -gt 1
s3_fault error key=k1 status=400 code=Odd
expect "purge k 3" "EIO .*Odd" "the failure of one fails the request"
is "$(s3_requests DELETE)" 28 "the store is not asked for DeleteObjects again at once"
s3_fault_clear

s3_fault lost count=1
expect "create claim small" "EEXIST .*" "an exclusive PUT whose reply was lost finds its own object"
s3_fault ignore_range
expect_range f large 1234567 70000 "a range is cut from a reply with status 200"
expect_range f large 2999999 10 "also at the end"
expect "get f 3000001 1 got" "ERANGE .*" "and beyond it"
s3_fault truncate count=1
expect_range f large 1400000 200000 "and when that reply is truncated"
s3_fault_clear

s3_count_reset
s3_fault error status=404 code= count=1
expect "get f 0 1 got" "EIO .*HTTP 404" "a bare 404 is not a missing object"
s3_fault error status=403 code=InvalidObjectState count=1
expect "get f 0 1 got" "EIO .*archived.*" "an archived object is named"
s3_fault error status=407 code= count=1
expect "get f 0 1 got" "EIO the proxy requires.*" "so is a proxy that wants a password"
s3_fault redirect region=eu-west-3 count=1
expect "get f 0 1 got" "EACCES .*in region eu-west-3, not us-east-1.*" "a redirect names the region"
s3_fault skew seconds=7250 count=1
expect "get f 0 1 got" "EACCES .*clock is 7[0-9]{3} s behind.*" "clock skew is named"
is "$(wc -l <"$s3_dir/requests")" 5 "none of these is retried or followed"
s3_fault slowdown
ask "retry 200"
expect "delete k" "EIO .*SlowDown" "retries end"
s3_fault_clear
s3_fault error verb=GET status=403 code=AccessDenied count=1
expect probe "EACCES cannot read an object: .*AccessDenied.*" "the probe names the step that failed"
is "$(s3_ls fs/a/probe/)" "" "and removes its object"

client_open
for checksum in x-amz-checksum-sha256 content-md5; do
	s3_fault error verb=PUT status=400 code=InvalidRequest unless=$checksum
	expect "put k large" ok "a bucket that requires $checksum gets it"
	s3_count_reset
	ask "put k small"
	is "$answer $(s3_count PUT)" "ok 1" "and then with the first attempt"
	s3_fault_clear
done
s3_fault error verb=PUT status=400 code=InvalidRequest
expect_probe "EIO .*InvalidRequest" "a refusal that no checksum cures is reported"
s3_fault_clear
s3_fault error verb=PUT status=403 code=AccessDenied unless=x-amz-server-side-encryption
expect_probe "EACCES .*requires .s3. encryption.*" "a policy that requires encryption is suggested"
expect_probe ok "and can be met" encryption=AES256
s3_fault_clear

client_open timeout=1
s3_fault hang count=1
expect "get f 0 1 got" "EIO .*too slow.*" "a stalled request times out"

client_open connections=4
s3_count_reset
s3_fault hold verb=PUT
ask "submit 10 100000"
wait_for 20 arrived PUT 3
ask "urgent 1"
expect_range f large 0 10 "an urgent request passes queued uploads"
is "$(s3_count PUT)" 3 "which use three of four connections"
s3_fault_clear
expect reap "ok 10 0" "all replies reach the caller's reactor"

client_open connections=4
ask "retry $forever"
s3_count_reset
s3_fault slowdown key=batch/0
s3_fault hang 'key=batch/[1-9]'
ask "submit 20 1000000"
wait_for 20 arrived PUT 3 hang
ask shutdown
expect reap "ok 0 20" "shutdown cancels running, queued and backing-off requests"
expect "delete k" "ECANCELED .*" "and later ones"
client_open
ask "retry $forever"
ask "submit 20 30000000"
client_close
is "$answer" "ok 0 20" "closing cancels requests that are being hashed"
s3_fault_clear

rotate() { # TOKEN: at the store and in the credentials file
	echo "export AWS_SESSION_TOKEN=$1" >>"$s3_dir/env"
	printf '%s\n' '[tier]' "aws_access_key_id = $AWS_ACCESS_KEY_ID" \
		"aws_secret_access_key = $AWS_SECRET_ACCESS_KEY" "aws_session_token = $1" >credentials.new
	mv credentials.new "$AWS_SHARED_CREDENTIALS_FILE"
}
rotate "sessiontoken/$(printf %02000d 1)+="
expect_probe ok "a long session token is read from the credentials file" profile=tier
ask "retry $forever"
rotate sessiontoken2
expect "delete k" ok "a rotated token is picked up"
echo "export AWS_SESSION_TOKEN=other" >>"$s3_dir/env"
expect "delete k" "EACCES .*session token has expired.*" "an expired token is named"
sed -i /AWS_SESSION_TOKEN/d "$s3_dir/env"

client_close
s3_corrupt fs/a/f 7
is "$(cmp -l large <(s3_get fs/a/f) | awk '{ print $1 }')" 8 "s3_corrupt changes one byte"
s3_stop
client_open
expect "delete k" "EIO $S3_ENDPOINT: .*connect.*" "a store that is down is named"
ask "retry $forever"
ask "submit 2 10"
s3_start
expect reap "ok 2 0" "requests outlast its restart"
check_secrecy
done_testing
