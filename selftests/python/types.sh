#!/bin/bash
# The Python package passes mypy.
# lane: ci
# needs: nothing
# parallel: background
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/python.sh"

python_use gate
try "mypy" env -C "$T_TOP/python" "$python" -m mypy --cache-dir /dev/null
done_testing
