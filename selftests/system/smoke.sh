#!/bin/bash
# One short seed of the system search, with every kind of client and no faults.
# lane: ci
# timeout: 600
# parallel: idle
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/system/lib.sh"

system_search --seconds 4 --only --with tls s3 mirror persist nowsync library gateway gateway_locks pod \
	shared_locks snapshot
done_testing
