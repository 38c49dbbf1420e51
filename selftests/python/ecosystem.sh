#!/bin/bash
# The Python package over TLS: with PyTorch, pyarrow, pandas and Hugging Face datasets, with
# fsspec's wrappers, and with stopped servers and clients.
# lane: long
# timeout: 900
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/python.sh"

cluster_real || skip_all "the library needs a server"
python_use test
try "mypy, with PyTorch's types" env -C "$T_TOP/python" "$python" -m mypy --cache-dir /dev/null
python_install
T_TLS=1
cluster_start
python_test stopped.py tables.py wrappers.py datasets.py checkpoint.py
cluster_end
done_testing
