#!/bin/bash
# In a container that lacks FUSE or io_uring, one line names the missing flags, and the runner skips
# the cases that cannot run.
# lane: ci
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
[ "$T_ISOLATED" ] || skip_all "needs a mount namespace"
check=$T_TOP/scripts/machine.sh
no_ring=("$T_PROGS/deny" io_uring 1)
no_capability=(setpriv --bounding-set -sys_admin)
mkdir dev && touch dev/null && mount --bind /dev/null dev/null
cleanup umount "$T_DIR/dev/null"
# shellcheck disable=SC2016 # the inner shell expands it
no_device=(unshare -m sh -c 'mount --rbind "$T_DIR/dev" /dev && ln -sfn /proc/self/fd /dev/fd && exec "$@"' -)

is "$("$check" 2>&1; echo $?)" 0 "this machine lacks nothing"
fails "/dev/fuse" '^claudefs: cannot open /dev/fuse: start the container with --device /dev/fuse$' "${no_device[@]}" "$check"
fails "the right to mount" '^claudefs: may not mount: start the container with --cap-add SYS_ADMIN$' "${no_capability[@]}" "$check"
if grep -qsx '[12]' /proc/sys/kernel/io_uring_disabled; then
	skip "the sysctl would be named" "all three"
else
	fails "all three, in one line" $'^[^\n]* with --device /dev/fuse --cap-add SYS_ADMIN --security-opt seccomp=unconfined$' \
		"${no_device[@]}" "${no_ring[@]}" "${no_capability[@]}" "$check"
fi

# The real unit test of the event loop, and a script of each kind.
asan=${T_BIN%/release/bin}/asan unit=selftests/unit/user/ring/test_ring
mkdir -p tree/{scripts,selftests/{lib,c}}
cp "$check" tree/scripts
cp "$T_TOP/selftests/run.sh" tree/selftests
cp -r "$T_TOP"/selftests/lib/{aws_env.sh,runner} tree/selftests/lib
for needs in nothing io_uring everything; do
	printf '#!/bin/sh\n# lane: gate\n# needs: %s\necho 1..1; echo ok 1\n' $needs >tree/selftests/c/$needs.sh
done
chmod +x tree/selftests/c/*
run() { env -u T_LACKS B="$T_DIR/tree/build" T_ROOT="$T_DIR/tree/run" "$@" tree/selftests/run.sh 2>&1; }
like "$(run "${no_device[@]}")" "--device /dev/fuse.*SKIP needs fuse.*2 passed, 0 failed, 1 skipped$" \
	"without /dev/fuse, only the cases that mount are skipped"
if [ -x "$asan/$unit" ]; then
	mkdir -p tree/{.,build/asan}/"${unit%/*}"
	cp "$T_TOP/$unit.c" "tree/$unit.c" && ln -s "$asan/$unit" "tree/build/asan/$unit"
	like "$(run "${no_ring[@]}")" "test_ring .*skipped.*passed, 0 failed, [0-9]+ skipped$" \
		"without io_uring, so is a unit test that asks for it"
else
	skip "the asan variant is not built"
fi
done_testing
