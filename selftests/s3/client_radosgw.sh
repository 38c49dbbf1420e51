#!/bin/bash
# The S3 client against radosgw: requests, paging, refusals, HTTPS, virtual hosts, session tokens.
# lane: long
# timeout: 900
# variant: asan
# net: host
# Only the installation needs the host's network.
if [ "${1-}" != isolated ] && [ "$T_ISOLATED" ]; then
	"$T_TOP/scripts/s3-server.sh" install && exec unshare --net "$0" isolated
	exit
fi
[ -z "$T_ISOLATED" ] || ip link set lo up
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/s3_client.sh"

S3_TLS=1 s3_start
check_objects
check_batches
check_listings
s3_fault corrupt_upload count=1
expect "put damaged large" "EIO .*XAmzContentSHA256Mismatch" "the store verifies the digest"
expect "get damaged 0 1 got" "ENOENT .*" "and keeps nothing"

proxy=$S3_ENDPOINT S3_ENDPOINT=$S3_DIRECT
check_refusals
head -c $((64 << 20)) /dev/urandom >blob
client_open
expect "create blob blob" ok "PUT of 64 MiB"
expect "create blob blob" "EEXIST .*" "which is exclusive"
client_open prefix=many
ask "upload 16 1100 1"
ask "list - 1000"
is "$(wc -w <<<"$answer") $(s3_ls many/ | wc -l)" "1101 1100" "a listing of 1100 keys is complete"
expect_probe ok "the prefix may be empty" prefix=
expect "list - 1000" "ok fs/a/blob:.* many/load/999:1" "and the whole bucket is listed"

expect_probe ok "virtual-host addressing" "endpoint=${S3_DIRECT/127.0.0.1/localhost}" addressing=virtual
expect_range blob blob 5 100 "reaches the same objects"
https=("endpoint=$S3_TLS_ENDPOINT" "ca_file=$S3_CA_FILE")
expect_probe ok "HTTPS with a CA file" "${https[@]}"
expect "put blob2 blob" ok "PUT of 64 MiB over HTTPS"
expect_range blob2 blob 0 $((64 << 20)) "and its GET"
expect_probe ok "HTTPS with a virtual host" "${https[@]}" addressing=virtual
openssl req -x509 -newkey ed25519 -nodes -subj /CN=other -keyout other.key -out other.pem 2>/dev/null
expect_probe "EIO .*certificate.*" "another CA is refused" "${https[@]}" "ca_file=$PWD/other.pem"
expect_probe "EIO .*certificate.*" "so are the system's CAs" "${https[0]}"
expect_probe "EIO .*does not match.*" "and a certificate for another name" "${https[@]}" \
	addressing=virtual bucket=other

client_close
s3_stop
S3_STS=1 s3_start
is "$S3_ENDPOINT" "$proxy" "the endpoint survives a restart"
client_open
expect_range blob blob 0 $((64 << 20)) "and so does the data"

role() { radosgw-admin -c "$s3_dir/ceph.conf" "$@" --role-name=tier >>admin.log; }
allow() { echo "{\"Version\":\"2012-10-17\",\"Statement\":[{\"Effect\":\"Allow\",$1}]}"; }
role role create --assume-role-policy-doc="$(allow \
	'"Principal":{"AWS":["arn:aws:iam:::user/test"]},"Action":["sts:AssumeRole"]')"
role role-policy put --policy-name=all --policy-doc="$(allow '"Action":["s3:*"],"Resource":"arn:aws:s3:::*"')"
session=$(curl -q -fsS --aws-sigv4 "aws:amz:$S3_REGION:sts" -u "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" \
	-H 'Content-Type: application/x-www-form-urlencoded' "$S3_DIRECT/" \
	-d 'Action=AssumeRole&RoleArn=arn:aws:iam:::role/tier&RoleSessionName=test&Version=2011-06-15')
field() { sed -n "s|.*<$1>\(.*\)</$1>.*|\1|p" <<<"$session"; }
with_session() { # TOKEN COMMAND...
	AWS_ACCESS_KEY_ID=$(field AccessKeyId) AWS_SECRET_ACCESS_KEY=$(field SecretAccessKey) \
		AWS_SESSION_TOKEN=$1 "${@:2}"
}
with_session "$(field SessionToken)" expect_probe ok "temporary credentials with their session token"
with_session "" expect_probe "EACCES .*" "but not without it"
check_secrecy
done_testing
