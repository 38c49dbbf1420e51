#!/bin/bash
# rclone serves a mount to S3 clients as docs/guide/smb-s3.md says.
# lane: long
# parallel: yes
# net: host
# timeout: 900
. "$T_TOP/selftests/lib/tap.sh"

# The distribution's rclone may be too old. Only its installation uses the machine's network.
prefix=$T_TOP/build/dl/rclone
if [ -z "${INSTALLED-}" ]; then
	[ -x "$prefix/bin/rclone" ] || command -v micromamba >/dev/null || skip_all "this needs micromamba"
	[ -x "$prefix/bin/rclone" ] || micromamba create -q -y -p "$prefix" -c conda-forge 'rclone>=1.73' >&2
	INSTALLED=1 exec unshare --net "$0"
fi
ip link set lo up
. "$T_TOP/selftests/gateways/lib.sh"

mkdir bin && cp "$prefix/bin/rclone" bin
export PATH=$T_DIR/bin:$PATH RCLONE_CONFIG=/dev/null
export RCLONE_S3_PROVIDER=Rclone RCLONE_S3_ENDPOINT=http://127.0.0.1:8080
export RCLONE_S3_ACCESS_KEY_ID=KEY RCLONE_S3_SECRET_ACCESS_KEY=SECRET
client() { rclone --retries 1 --low-level-retries 1 "$@"; }
request() { # KEY [OPTION...]: a second, independent client
	curl -fsS --aws-sigv4 aws:amz:us-east-1:s3 --user KEY:SECRET \
		-H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' "${@:2}" "$RCLONE_S3_ENDPOINT/$1"
}

gateway_begin
setpriv --reuid $OWNER --regid $OWNER --clear-groups env HOME=/nonexistent \
	bash -c "exec $(block S3)" >rclone.log 2>&1 &
server=$!
try "a client creates a bucket" wait_for 60 client mkdir :s3:bucket
try "it uploads an object" client copyto data :s3:bucket/dir/object
try "another mount reads that" cmp data other/proj/bucket/dir/object
cat data data data >large
try "it uploads one in parts" client copyto --s3-upload-cutoff 5M large :s3:bucket/large
try "another mount reads that too" cmp large other/proj/bucket/large

is "$(client lsf :s3:bucket/dir)" object "it lists the objects"
echo new >other/proj/bucket/dir/written
is "$(client lsf :s3:bucket/dir | xargs)" "object written" "the next listing has a file that a mount has written"
is "$(request bucket/dir/written)" new "curl reads it"
is "$(request bucket/dir/written -r 1-2)" ew "... and a range of it"
fails "a wrong secret is refused" 403 request bucket/dir/written --user KEY:WRONG

read_mib() { awk '/^rchar/ {print int($2 / 2^20)}' /proc/$server/io; }
before=$(number read_mib)
try "curl lists the bucket" request bucket -o /dev/null
is "$((($(number read_mib) - before) / 2))" 0 "... which reads no file"
for i in 0 1 2 3; do try "curl reads range $i of 15 MiB" request bucket/large -o /dev/null -r $((i << 20))-$((i + 1 << 20)); done
try "... and rclone about those 4 MiB" test $(($(number read_mib) - before)) -le 6
is "$(request bucket/large -I | tr -d '\r' | grep -i '^etag' | cut -d' ' -f2)" '""' "the ETag is empty"

try "the client deletes an object" client deletefile :s3:bucket/large
try "curl uploads one" request bucket/last -T data
cluster_kill9 gateway
stop_pid $server
is "$(cd other/proj/bucket && echo *)" "dir last" "a crash of the gateway undoes neither"
try "... and the upload is whole" cmp data other/proj/bucket/last
cluster_end
done_testing
