#!/bin/bash
# An encrypted bucket shows nothing, and survives wrong keys, an interrupted key change and damage.
# lane: ci
# parallel: yes
# timeout: 600
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/tier.sh"
. "$T_TOP/selftests/encryption/lib.sh"

change() { cfs key change --config claudefsd.conf new; }
check() { "$T_BIN/claudefsd" --config claudefsd.conf --check-config; }
fsck() { cfs fsck --config claudefsd.conf --read-s3; }
restore() { cfs s3 restore --config claudefsd.conf --take-over --no-owner-check --force; }
copies_agree() { s3_get fs/data-key/0 >copy && s3_get fs/data-key/1 | cmp -s - copy; }
stops_tier() { # KEY MESSAGE
	cluster_stop
	set_key "$1"
	s3_count_reset
	fails "the check says: $2" "$2" check
	fails "fsck says so too" "cannot check the blobs.*$2" fsck
	fails "a restore says so too" "$2" restore
	cluster_restart
	tier_expect_health "health says so too" "S3 is unavailable: [^;]*$2"
	is "$(s3_requests '.*' 'blobs/|points/|state/')" 0 "no data is touched"
	is "$(tier_value 's["blobs"]["damaged"]')" 0 "nothing counts as corrupt"
}

create_keys key new
cp key old
s3_start fake
cluster_start 512M
set_key key
tier_restart "upload_seconds = 3600" "checkpoint_seconds = 86400"
cluster_mount a
write_markers a
tier_write a/victim 8
tier_write a/neighbour 1
s3_fault error verb=PUT key=blobs/ status=400 code=Refused count=1 # its buffer is used again
try "the data is uploaded" wait_for 60 tier flush a
tier_evict a
try "a recovery point is made" tier flush a
tier_expect_health "health shows what is encrypted" 'encrypted [01] of 1 targets.*backups, the bucket'
fails "the bucket shows no marker" '' shows_marker s3/objects
tier_remount a
s3_count_reset
try "a page is read" dd if=a/victim of=page bs=4k skip=1001 count=1 iflag=direct
is "$(s3_requests GET blobs/)" 1 "that takes one GET"
tier_at_most "its KiB" 96 $(($(s3_bytes GET blobs/) >> 10))
cluster_umount a

stops_tier new "encrypted with key $(key_id key), which is not in the key file"
fails "a wrong key cannot be changed" 'nothing was changed' change
stops_tier '' 'the configuration has no key_file'
stops_tier late 'cannot use the key file'
s3_corrupt fs/data-key/0
cp key late
tier_expect "the tier resumes once the key is there" 's["state"] == "active"'
try "it repairs a corrupt copy of the data key" wait_for 30 copies_agree

s3_count_reset
s3_fault error verb=PUT key=data-key/1 status=400 code=Interrupted
fails "a key change is interrupted" 'repeat this command' change
s3_fault_clear
like "$(check 2>&1)" 'still accepts the old key.*is right' "the bucket stays usable, with a warning"
set_key new
like "$(check 2>&1)" 'also accepts the key.*is right' "so it does with the new key alone"
set_key late
try "the change is repeated" change
is "$(s3_requests PUT blobs/)" 0 "it uploads no data"
stops_tier old "encrypted with key $(key_id new)"
cluster_stop

set_key new
try "fsck reads everything with the new key" fsck
s3_get fs/data-key/1 >saved
s3_rm fs/data-key/0 && s3_rm fs/data-key/1
fails "the loss of the data key is named" 'lost both copies' restore
s3_rm fs/owner
fails "no new one is made over existing data" 'has data but no data key' restore
s3_put fs/data-key/1 saved
s3_corrupt "$(s3_ls fs/points/ | tail -n 1 | cut -d' ' -f1)"
s3_corrupt "$(s3_ls fs/blobs/ | sort -nk 2 | tail -n 1 | cut -d' ' -f1)"
try "the new key alone restores the damaged bucket" restore
cluster_restart
cluster_mount a
tier_expect "the tier starts" 's["state"] == "active"'
fails "a file with a corrupt frame is unreadable" 'Input/output error' cp a/victim copy
tier_expect_health "health reports that" 'missing or corrupt blobs'
try "the files before it are intact" has_markers a
try "the file after it is intact" tier_verify a/neighbour 1
cluster_end
done_testing
