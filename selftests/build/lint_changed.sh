#!/bin/bash
# The files that have changed since the commit PASSED of scripts/lint.sh pass lint.
# lane: ci
# needs: nothing
# timeout: 1800
# parallel: background
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/scripts/release.sh"

release_in_history "$T_TOP" || skip_all "lint needs a full git clone"
try "make lint-changed" env -u MAKEFLAGS -u MAKELEVEL make -s -C "$T_TOP" lint-changed
done_testing
