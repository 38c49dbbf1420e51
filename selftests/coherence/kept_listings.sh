#!/bin/bash
# The kernel keeps the listings of unchanged directories, and never shows an outdated one.
# lane: gate
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/volume_commands.sh"
. "$T_TOP/selftests/lib/ask_once.sh"
cluster_real || skip_all "there is no client to count requests"

listings() { as 1001 python3 -S - "$1" "$T_DIR/b/$2" "$T_DIR/a/$2" <"$script"; } # CHECK DIR
script=$T_TOP/selftests/coherence/kept_listings.py

commands_begin
chown 1001 a
as 1001 mkdir -p a/tree/d{1..20} a/large a/page
as 1001 touch a/tree/d{1..20}/f{1..5} a/large/{0..1024}
is "$(stat -c %o b/tree b/large | xargs)" "32768 1048576" "only a large directory has a large buffer"
try "du needs no lookup for each file" \
	wait_for 20 kernel_asks_at_most 50 lookup "$T_DIR/b" as 1001 du "$T_DIR/b/tree"
try "a repeated find asks for almost none of 21 listings" \
	wait_for 20 kernel_asks_at_most 4 readdir "$T_DIR/b" as 1001 find "$T_DIR/b/tree"
try "rewinddir shows changes" listings rewind tree/d1
try "it does so in the root" listings rewind .
try "listings that race with changes leave nothing outdated" listings race tree/d2
try "a listing goes on after a removed entry" listings seek page
try "an open directory that has moved lists its new parent" listings move tree/d3
commands_end
