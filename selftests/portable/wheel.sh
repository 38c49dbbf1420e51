#!/bin/bash
# The wheel of `make wheel` needs only glibc 2.34 and no io_uring, and passes the package's tests.
# lane: portable
# timeout: 2400
# net: host
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/portable/packaged.sh"
. "$T_TOP/selftests/lib/python.sh"

portable_make wheel
python_use gate
wheel=$(echo "$build"/wheel/claudefs-*.whl)
like "$wheel" "-py3-none-manylinux_2_34_$(uname -m)\.whl$" "it is a manylinux wheel"
try "pip installs it" python_pip_install "$wheel" || exit
for name in gnutls nettle isa-l jansson liburing; do
	like "$(find "site/claudefs/lib/licenses/$name" -type f -size +0)" . "it has the licence of $name"
done
cluster_start

root_create
mkdir "$root"/{python,site}
mount --bind -o ro "$(realpath "${python%/bin/python}")" "$root/python" && mount --bind site "$root/site" || exit
cp data "$root/srv"
in_python() { # CODE, without io_uring
	env -u TMPDIR PYTHONPATH=/site PYTHONDONTWRITEBYTECODE=1 "$T_PROGS/deny" io_uring 1 chroot "$root" /python/bin/python -c "
import fsspec, os, sys
fs = fsspec.filesystem('claudefs', servers='$CLUSTER_ADDR')
$1"
}
is "$(in_python 'print(os.confstr("CS_GNU_LIBC_VERSION"))')" "glibc 2.34" "Python runs on a system with only glibc 2.34"
try "it stores a file" in_python 'fs.put_file("/srv/data", "/file")'
try "and reads it" cmp data <(in_python 'sys.stdout.buffer.write(fs.cat_file("/file"))')
like "$(in_python 'print(open("/proc/self/maps").read())')" /site/claudefs/lib/libffi-claudefs "with its own libffi beside Python's"
cluster_mount a
try "a mount reads it too" cmp data a/file

PYTHONPATH=$T_DIR/site python_test abi.py file.py
cluster_end
done_testing
