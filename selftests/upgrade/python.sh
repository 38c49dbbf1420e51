#!/bin/bash
# Programs written for the Python package of the release keep working. The current package has
# its whole API, and its tests pass on a current server with each mix of package and library.
# lane: long
# timeout: 1800
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/python.sh"
UPGRADE_FROM=previous
. "$T_TOP/selftests/upgrade/lib.sh"
python_use gate
upgrade_begin

# A copy of its own, because other cases unpack $release_tree again.
mkdir release
git -C "$T_TOP" archive "$RELEASE" python LICENSE user/base/version.h | tar -x -C release
tap_from "$python" "$T_TOP/selftests/upgrade/python_api.py" release/python "$T_TOP/python"

released_tests_pass() { # WHAT TREE-OF-THE-PACKAGE PROGRAMS-BESIDE-THE-LIBRARY
	diag "$1"
	rm -rf site
	T_TOP=$2 T_BIN=$3 python_install
	T_TOP=$T_DIR/release python_test abstract.py filesystem.py file.py processes.py
}

LEASE_MS=300000 # a test that waits for a full lease times out
cluster_start
released_tests_pass "the released package and library" "$T_DIR/release" "$release_bin"
released_tests_pass "the released package with the current library" "$T_DIR/release" "$T_BIN"
released_tests_pass "the current package and library" "$T_TOP" "$T_BIN"
cluster_end
done_testing
