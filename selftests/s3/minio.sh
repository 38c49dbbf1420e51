#!/bin/bash
# MinIO: the client's requests, and a cluster on a bucket with versions, Object Lock and encryption.
# lane: long
# parallel: yes
# timeout: 900
# net: host
export T_S3=minio
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/s3_client.sh"
. "$T_TOP/selftests/lib/tier.sh"

header() { s3_curl "/$1" --head | tr -d '\r' | sed -n "s/^$2: //Ip"; } # KEY NAME
check_config() { claudefsd --check-config --config claudefsd.conf 2>&1; }
configure_bucket() { # SUBRESOURCE DOCUMENT
	printf %s "$2" >document
	s3_curl "?$1=" -T document -H "content-md5: $(openssl md5 -binary document | base64)"
}

s3_start
check_objects
check_batches
check_listings
S3_ENDPOINT=$S3_DIRECT check_refusals
expect_probe "EIO .*no storage_class NONE.*" "an unknown storage class is named" storage_class=NONE
expect_probe "EIO .*KMS key.*" "so is an unknown KMS key" kms_key_id=other
for checksum in x-amz-checksum-sha256 content-md5; do
	s3_fault error verb=PUT status=400 code=InvalidRequest unless=$checksum
	expect_probe ok "the store accepts $checksum"
	s3_fault_clear
done
check_secrecy

S3_BUCKET=locked
try "a bucket with Object Lock" s3_curl "" -X PUT -H 'x-amz-bucket-object-lock-enabled: true'
try "and a default retention" configure_bucket object-lock '<ObjectLockConfiguration>
	<ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention>
	<Mode>GOVERNANCE</Mode><Days>1</Days></DefaultRetention></Rule></ObjectLockConfiguration>'
settings=("kms_key_id = tier-key" "storage_class = REDUCED_REDUNDANCY" "checkpoint_seconds = 2")
cluster_start 256M
tier_restart "${settings[@]}"
cluster_mount a
tier_write a/file 9
try "a file is evicted" tier evict a/file
blob=$(tier_blobs | head -n 1)
is "$(header "$blob" x-amz-storage-class)/$(header fs/owner x-amz-storage-class)" REDUCED_REDUNDANCY/ \
	"only blobs get the storage class"
for key in "$blob" fs/owner; do
	like "$(header "$key" x-amz-server-side-encryption-aws-kms-key-id)" 'tier-key$' "$key is encrypted"
done
tier_expect_health "health warns of the versions" "keeps versions.*lifecycle rule"
like "$(check_config)" "warning: the bucket keeps versions.*is right" "so does --check-config"
like "$(claudefs doctor --config claudefsd.conf --json)" "keeps versions" "and doctor"

tier_restart "versioned = on" "checkpoint_seconds = 2"
tier_remount a
try "the file is readable without those settings" tier_verify a/file 9
rm a/file
tier_expect "its blobs are deleted" 's["blobs"]["count"] == 0'
is "$(check_config | grep -v "credentials from") $(tier_health | grep -c 'keeps versions')" "the configuration is right 0" \
	"versioned = on ends the warnings"
cluster_end
try "fsck" cluster_fsck
done_testing
