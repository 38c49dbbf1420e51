#!/bin/bash
# All fixed seeds of the simulator, optimized. The gate runs three of them with sanitizers.
# lane: long
# needs: nothing
# timeout: 900
# parallel: background
exec env -u T_LANE "$T_PROGS/sim"
