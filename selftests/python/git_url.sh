#!/bin/bash
# pip builds the library and the package from a git URL, and the result works without the clone.
# lane: long
# timeout: 1500
# net: host
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/python.sh"

python_use gate
git -C "$T_TOP" rev-parse HEAD >/dev/null 2>&1 || skip_all "not a git checkout"
[ "$T_ISOLATED" ] || skip_all "no network namespace for the server"
if [ "${1-}" = installed ]; then
	. "$T_TOP/selftests/lib/cluster.sh"
	T_ISOLATED=net
	cluster_start
	PYTHONPATH=$T_DIR/site python_test file.py
	cluster_end
else
	try "pip install" python_pip_install "git+file://$T_TOP#subdirectory=python" || exit
	tap_from unshare --net "$T_TOP/selftests/python/git_url.sh" installed
fi
done_testing
