#!/bin/bash
# The S3 client obtains and refreshes keys from each source of role credentials, and outlasts its faults.
# lane: gate,long
# parallel: yes
# variant: asan
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/s3_client.sh"
. "$T_TOP/selftests/lib/aws_mock.sh"

once() { "$T_PROGS/s3call" "endpoint=$S3_ENDPOINT" "bucket=$S3_BUCKET" <<<"delete k" 2>&1 | tee -a all-answers | tail -n 1; }
refused() { # SOURCE FAULT REGEX
	aws_use "$1"
	aws_fault "$2"
	like "$(once)" "no S3 credentials .*: $3" "$1 reports the fault '$2'"
	aws_fault ''
}

check_refresh() {
	aws_use sts
	aws_rotate 3
	client_open
	expect "delete k" ok "short-lived keys work"
	aws_rotate 3
	try "an idle client refreshes them" wait_for 60 aws_reached issued 3
	s3_count_reset
	ask "delete k"
	is "$answer $(s3_count DELETE)" "ok 1" "and uses the new ones without a denial"
	for fault in hang error; do
		aws_fault $fault
		try "a refresh meets the fault '$fault'" wait_for 60 aws_reached faulted 1
		expect "delete k" ok "the old keys stay in use"
	done
	wait_for 60 aws_reached faulted 3
	aws_rotate 3600
	expect "delete k" "EACCES .*has expired.*; web identity at .*HTTP 503 Unavailable" "their expiry names the cause"
	aws_fault ''
	ask "retry $(slow 100000)"
	expect "delete k" ok "a request outlasts the outage"
	s3_fault error status=403 code=AccessDenied
	aws_rotate 3600
	for _ in {1..20}; do ask "delete k"; done
	like "$answer" "^EACCES .*lack permission" "a missing permission is final"
	try "and does not cause a refresh per request" test "$(aws_count issued)" -lt 10
	s3_fault_clear
	expect_probe ok "another client starts"
	aws_fault hang
	aws_rotate 3600
	ask "retry 100"
	expect "delete k" "EACCES .*ExpiredToken." "a write does not wait for keys beyond its retry period"
	client_close
}

check_faults() {
	refused sts garbage "the reply is not an STS document"
	refused sts redirect "HTTP 307"
	refused container huge "the reply exceeds 64 KiB"
	refused process error "exit status 22"
	refused imds no_role "the instance has no role"
	aws_fault hang
	like "$(AWS_METADATA_SERVICE_TIMEOUT=1 once)" "no reply within 1 s.*hop limit" "a silent IMDS times out"
	for source in process container; do
		aws_use $source
		aws_fault hang
		client_open
		ask "submit 3 10"
		wait_for 60 aws_reached faulted 1
		client_close
		is "$answer" "ok 0 3" "$source: closing cancels requests that wait for keys"
	done
	aws_fault ''
	like "$(AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE=none once)" "cannot read $T_DIR/none" "a missing token file is named"
	unset AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE
	like "$(once)" "HTTP 403 AccessDenied$" "so is a refusal"
	like "$(AWS_CONTAINER_AUTHORIZATION_TOKEN=$'a\nb' once)" "not one line" "and a token with two lines"
	is "$(AWS_CONTAINER_AUTHORIZATION_TOKEN=$(<aws/bearer) once)" ok "the token may be in a variable"
	aws_use imds
	is "$(S3_ENDPOINT=${S3_ENDPOINT/127.0.0.1/localhost} no_proxy=localhost http_proxy=$S3_DIRECT once)" ok \
		"instance metadata is not sent through a proxy"
	is "$(no_proxy='' NO_PROXY='' HTTP_PROXY=$aws_url once)" ok "HTTP_PROXY is ignored"
	aws_use sts
	is "$(S3_ENDPOINT=${S3_ENDPOINT/127.0.0.1/localhost} no_proxy=localhost http_proxy=$S3_DIRECT once)" ok \
		"STS on loopback is not sent through a proxy"
	aws_use imds
	aws_rotate -60
	is "$(once)" ok "keys that seem expired are tried"
}

answer=''
s3_start fake
aws_start
for source in process sts container imds; do
	aws_use $source
	aws_rotate 3600
	expect_probe ok "$source: the keys work"
	is "$(aws_count issued)" 1 "$source: they are cached"
	aws_rotate 3600
	ask "retry $(slow 100000)"
	expect "delete k" ok "$source: ExpiredToken causes a refresh"
	client_close
done
if ! in_gate; then
	check_refresh
	check_faults
fi
fails "no message quotes a token" "" grep hunter2 all-answers
done_testing
