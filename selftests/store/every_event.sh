#!/bin/bash
# Power cuts at every event of a store's life, on each kind of device: see unit/server/store/test_crash, which tries some of them
# under the sanitizers. Here it is the release build, whose assertions are on as well. T_LONG=1: twenty more lives.
# lane: long
# parallel: yes
# timeout: 900
export CRASH_CUTS=0 CRASH_SEEDS=1
[ -z "${T_LONG-}" ] || export CRASH_FIRST=100 CRASH_SEEDS=20
exec "${T_PROGS%/progs}/unit/server/store/test_crash"
