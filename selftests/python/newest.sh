#!/bin/bash
# The package on the newest Python. What needs PyTorch, such as the guide's snippets and the example,
# runs on the newest Python that has it. From 3.14 on, workers are not forked from the program.
# lane: long
# timeout: 1800
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/python.sh"

cluster_real || skip_all "the library needs a server"
python_use newest-torch
python_use newest
python_install
cluster_start
diag "$("$python" --version)"
python_test abi.py abstract.py file.py job_label.py links.py filesystem.py processes.py
python_use newest-torch
diag "$("$python" --version)"
python_test stopped.py tables.py wrappers.py datasets.py checkpoint.py killed.py
cluster_end
done_testing
