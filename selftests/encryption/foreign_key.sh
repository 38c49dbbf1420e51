#!/bin/bash
# Another prefix's data key is never used or spread, even while the right one cannot be read.
# lane: ci
# parallel: yes
# timeout: 600
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/tier.sh"
. "$T_TOP/selftests/encryption/lib.sh"

change() { cfs key change --config claudefsd.conf new; }
check() { "$T_BIN/claudefsd" --config claudefsd.conf --check-config 2>&1; }
start_on() { # PREFIX
	cluster_start 256M
	set_key key
	tier_restart "prefix = $1"
	tier_expect "the prefix '$1' is claimed" 's["state"] == "active"'
}
hide() { s3_fault error verb=GET status=404 code=NoSuchKey "$@"; }
is_right() { s3_get "fs/data-key/$1" | cmp - right; } # COPY
has_checked() { [ "$(s3_requests GET data-key/0)" -ge 2 ]; }

create_keys key new
s3_start fake
start_on other
cluster_stop
s3_get other/data-key/0 >foreign
mapfile -t stores < <(sed -nE 's/^(state_dir|path) *= *//p' claudefsd.conf)
rm -r "${stores[@]}"
start_on fs
cluster_mount a
write_markers a
tier_evict a
cluster_umount a
cluster_stop
s3_get fs/data-key/1 >right

hide key=data-key/
fails "a key change does not skip a data key that seems absent" 'nothing was changed' change
s3_fault_clear
s3_put fs/data-key/0 foreign
hide key=data-key/1
fails "a foreign copy does not open the bucket" 'data key of another prefix' check
fails "a key change refuses it" 'nothing was changed' change
s3_fault_clear
try "the right copy is untouched" is_right 1

cluster_restart
tier_expect_health "health names the foreign copy" 'data-key/0 is the data key of another prefix'
s3_fault error verb=GET key=data-key/1 status=400 code=Unreadable
s3_count_reset
try "the server checks its key while the right copy is unreadable" wait_for 30 has_checked
cluster_mount a
try "the files are intact" has_markers a
is "$(tier_value 's["blobs"]["damaged"]')" 0 "nothing counts as corrupt"
s3_fault_clear
s3_rm fs/data-key/0
try "the foreign copy is replaced once it is deleted" wait_for 30 is_right 0

mount --bind -o ro key key
cleanup umount -l "$T_DIR/key"
fails "a read-only key file must have the new key" 'key: ' change
cat new key >both
mount --bind -o ro both key
cleanup umount -l "$T_DIR/key"
like "$(change)" 'and of the bucket' "then the change works"
cluster_end
done_testing
