#!/bin/bash
# The runner leaves the mounts and BPF pins of others alone, with and without namespaces.
# lane: ci
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
[ "$T_ISOLATED" = net ] || skip_all "needs namespaces"

mkdir -p tree/selftests/{lib,c} no-namespaces
cp "$T_TOP/selftests/run.sh" tree/selftests
cp -r "$T_TOP"/selftests/lib/{*.sh,runner} tree/selftests/lib
ln -s /bin/false no-namespaces/unshare
run() { B=$T_DIR/tree/build T_ROOT=$T_DIR/tree/run tree/selftests/run.sh "$@" 2>&1; }
install /dev/stdin tree/selftests/c/waits.sh <<'END'
#!/bin/bash
# lane: gate
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
touch "$T_TOP/started"
try "is released" wait_for 60 test -e "$T_TOP/released"
cluster_unpin
mkdir own && exec 3<>/dev/fuse
mount -i -t fuse -o fd=3,rootmode=40000,user_id=0,group_id=0 none own
done_testing
END
install /dev/stdin tree/selftests/c/looks.sh <<'END'
#!/bin/bash
# lane: gate
. "$T_TOP/selftests/lib/tap.sh"
lacks "no mount" ' fuse(blk)?\.claudefs ' cat /proc/mounts
is "$(compgen -G '/run/claudefs/*' || true)" "" "no control socket"
done_testing
END

PATH=$T_DIR/no-namespaces:$PATH run waits >out &
runner=$!
try "a case runs without namespaces" wait_for 60 test -e tree/started
cluster_start
cluster_mount a
echo text >a/file
pin=/sys/fs/bpf/claudefs/of-another
[ -z "$T_PIN_PREFIX" ] && mkdir -p $pin || pin=
touch tree/released
wait $runner
like "$(grep why: out)" "^ *why: left behind: mounts [^ ]*/own$" "it answers for its own mount only"
lacks "which is removed" /own cat /proc/mounts
is "$(cat a/file)" text "a mount that appeared meanwhile stays"
if [ "$pin" ]; then try "so does a pin" rmdir "$pin"; else skip "no BPF file system" "a pin"; fi

like "$(run looks)" "2 passed, 0 failed" "with namespaces, a case does not see the mount"
is "$(cat a/file)" text "which still works"
cluster_end
done_testing
