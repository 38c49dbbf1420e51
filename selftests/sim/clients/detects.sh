#!/bin/bash
# The client simulator finds the harm that short outages do at format level 3, which evicts clients.
# lane: long
# needs: nothing
# timeout: 900
# parallel: background
# shellcheck source=selftests/lib/tap.sh
. "$T_TOP/selftests/lib/tap.sh"

first_failure() { # FEATURE PATTERN
	local seed
	for seed in {1..200}; do
		TMPDIR=$T_DIR "$T_PROGS/clientsim" --seed "$seed" --strict --only \
			--with level3 --with outages --with "$1" >seed.log
		grep "FAILED.*$2" seed.log && return
	done
}

like "$(first_failure temporary 'Stale file handle')" FAILED "a removed open file is lost"
like "$(first_failure locks 'Input/output error')" FAILED "a lock or its data is lost"
like "$(first_failure files 'a read at')" FAILED "a written file reads as old"
done_testing
