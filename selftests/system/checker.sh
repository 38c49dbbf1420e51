#!/bin/bash
# The system search's checker rejects histories that break the contract, and accepts the others.
# lane: ci
# needs: nothing
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"

tap_from python3 -B "$T_TOP/selftests/system/examples.py"
done_testing
