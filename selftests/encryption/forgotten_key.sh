#!/bin/bash
# A leader whose configuration lacks key_file does not start a plain bucket for the others.
# lane: ci
# parallel: yes
# timeout: 600
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/tier.sh"
. "$T_TOP/selftests/encryption/lib.sh"

create_keys key
s3_start fake
s3_fault error key=owner status=400 code=NotYet
SERVER_SIZE=256M CLUSTER_ADDR=127.0.0.1:9511
servers_begin
server_make 1 "$(tier_section)"
server_make 2 "join = $CLUSTER_ADDR$(tier_section)" $'role = storage\n'"key_file = $T_DIR/key"
try "a node with a key joins" wait_for 60 cfs node add 127.0.0.1:9512 "$CLUSTER_ADDR"
s3_fault_clear
tier_expect_health "the tier stops" 'the leader has no key_file to encrypt the bucket'
try "the prefix is not claimed" s3_has_none fs/owner
fails "there is no plain backup" 'no key_file' cfs meta backup backup "$CLUSTER_ADDR"
servers_stop 1
set_key key 1.conf
server_start 1
tier_expect "the tier starts with the key" 's["state"] == "active"'
like "$(s3_get fs/owner)" encrypted "the prefix is encrypted"
servers_stop
done_testing
