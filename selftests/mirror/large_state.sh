#!/bin/bash
# A round waits for the first check of a large state, which takes longer than the agent's timeout.
# lane: long
# timeout: 900
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/mirror_faults.sh"

# A request checks 256 of these values, so 100,000 take 20 s.
fill_state() {
	python3 -c 'import os
os.mkdir("a/ballast")
for i in range(100000):
    path = f"a/ballast/{i // 2}"
    os.close(os.open(path, os.O_CREAT))
    os.setxattr(path, f"user.{i % 2}", bytes(16384))'
}

SITE_SIZE=([a]=16G [b]=256M)
mirror_begin
try "the primary's state grows to 1.6 GB" fill_state
claudefs volume create a/v >/dev/null
echo first >a/v/file
mirror_pair v --interval 1h
expect_sync a/v b/v "the first round waits for the check"
is "$(grep -c 'does not answer' agent-a.log)" 0 "the agent blames no silent cluster"
mirror_end
