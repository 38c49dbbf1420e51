#!/bin/bash
# The simulator's seeds that reach the most rare states; `make choose-seeds` selects them.
# lane: gate
# needs: nothing
# parallel: background
# shellcheck source=selftests/lib/tap.sh
. "$T_TOP/selftests/lib/tap.sh"

tap_seeds sim
done_testing
