#!/bin/bash
# One short seed of the layout search, without faults.
# lane: ci
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/layouts/lib.sh"

layouts_begin
layouts_run plain 60 1
layouts_run volumes 60 1
layouts_add_shards
layouts_run spread 60 1
layouts_compare 1
layouts_purge 1
layouts_end
