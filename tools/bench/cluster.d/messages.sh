#!/bin/bash
# messages.sh: the messages per operation, in the simulator.
. "$T_TOP/tools/bench/harness/part.sh"

"$T_BIN/../selftests/progs/fleet" --report >&3 || exit 1
finish
