#!/bin/bash
# A mount and the library work without io_uring. Errors, doctor and status name the sysctl, seccomp,
# SELinux, AppArmor, a firewall or a container, and the remedy. A seccomp filter makes the calls
# fail, and the settings are mocks in this case's mount namespace.
# lane: ci
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

cluster_real || skip_all "no client"
[ "$T_ISOLATED" ] || skip_all "no namespaces for the mocks"
EPERM=1 EACCES=13
deny() { "$T_PROGS/deny" "$@"; }
doctor() { { "$@" claudefs doctor --json || true; } | grep '"note"'; } # PREFIX...
# shellcheck disable=SC2016 # the inner shell expands it
mock() { # DIR FILE TEXT COMMAND...: the command sees only that file in DIR
	unshare --mount sh -c 'dir=$(echo "$1" | sed "s/self/$$/") && mount -t tmpfs mock "$dir" &&
		mkdir -p "$(dirname "$dir/$2")" && echo "$3" >"$dir/$2" && shift 3 && exec "$@"' mock "$@"
}
sysctl=(mock /proc/sys/kernel io_uring_disabled 2 "$T_PROGS/deny" io_uring "$EPERM")
selinux=(mock /sys/fs selinux/enforce 1 "$T_PROGS/deny")
apparmor=(mock /proc/self/attr current 'docker-default (enforce)' "$T_PROGS/deny")
mount=(claudefs mount -o "cachedir=$T_DIR/cache,cachesize=1G,log=$T_DIR/mount.log")

unmount() { ! cluster_mounted "$T_DIR/mnt" || umount -l "$T_DIR/mnt"; }

cluster_start
cleanup unmount
mkdir mnt cache tmp
head -c 6000000 /dev/urandom >data
try "a mount starts without io_uring" deny io_uring $EPERM "${mount[@]}" "$CLUSTER_ADDR" mnt || exit
try "it stores a file" dd if=data of=mnt/file bs=1M conv=fsync
try "and unmounts" claudefs umount mnt
for reads in local_reads nolocal_reads; do
	rm -rf cache/*
	deny io_uring $EPERM "${mount[@]}" -o $reads "$CLUSTER_ADDR" mnt
	try "direct reads work with $reads" cmp data <(dd if=mnt/file bs=1M iflag=direct status=none)
	try "and buffered ones" cmp data mnt/file
	claudefs umount mnt
done
try "the library reads without io_uring" cmp data \
	<(TMPDIR=$T_DIR/tmp deny io_uring $EPERM "$T_BIN/../examples/claudefs_cat" "$CLUSTER_ADDR" /file)

format=(claudefs format --size 1G "$T_DIR/other.img")
fails "format names the sysctl" 'sysctl kernel.io_uring_disabled=0' "${sysctl[@]}" "${format[@]}"
fails "so does the server" 'cannot set up io_uring: .*kernel.io_uring_disabled=0' \
	"${sysctl[@]}" claudefsd --target "$T_DIR/store.img" --state-dir "$T_DIR/other" --listen 127.0.0.1:9520
like "$(doctor "${sysctl[@]}")" 'not by mounts.*kernel.io_uring_disabled=0' "and doctor"
fails "a seccomp filter is told from the sysctl" 'seccomp filter .*--security-opt' \
	mock /proc/sys/kernel io_uring_disabled 0 "$T_PROGS/deny" io_uring $EPERM "${format[@]}"
fails "SELinux is named for io_uring" 'SELinux .*ausearch' "${selinux[@]}" io_uring $EACCES "${format[@]}"
like "$(doctor "${selinux[@]}" io_uring $EACCES)" 'the server.*SELinux .*ausearch' "also by doctor"
if [ -d /proc/self/attr ] && [ ! -e /sys/fs/selinux/enforce ]; then
	fails "AppArmor is named for a mount" 'cannot mount .*AppArmor .*apparmor=unconfined' \
		"${apparmor[@]}" mount $EACCES "${mount[@]}" -f "$CLUSTER_ADDR" mnt
	like "$(doctor "${apparmor[@]}" mount $EACCES)" 'is denied: an AppArmor profile' "also by doctor"
else
	skip "AppArmor cannot be mocked here"
fi

# This route gives the errno of firewalld's rejection, and no packet is sent.
ip route add unreachable 192.0.2.1 || exit
for verb in status health; do
	fails "$verb suggests a firewall" 'firewall-cmd --add-service=claudefs' claudefs $verb 192.0.2.1
done
fails "so does a mount" 'firewall-cmd --add-service=claudefs' "${mount[@]}" 192.0.2.1 mnt
mkdir bin
# shellcheck disable=SC2016 # for the mock
printf '#!/bin/sh\n[ "$1" = --state ] || [ "$1" = "$OPEN" ]\n' | install /dev/stdin bin/firewall-cmd
like "$(doctor env PATH="$T_DIR/bin:$PATH")" 'no rule for TCP port 9510.*--add-service=claudefs' \
	"doctor finds the port closed in firewalld"
like "$(doctor env PATH="$T_DIR/bin:$PATH" OPEN=--query-service=claudefs)" 'admits TCP port 9510' "or open"
ln -sf /bin/false bin/firewall-cmd
like "$(doctor mock /etc ufw/ufw.conf ENABLED=yes env PATH="$T_DIR/bin:$PATH")" 'ufw allow 9510/tcp' "and knows ufw"

cluster_mount_unobserved contained
like "$(claudefs status contained)" 'callers +the client cannot see .*--pid=host.*slower' \
	"status says that a client in a container cannot see its callers"
like "$(doctor unshare --pid --fork)" 'cannot see callers .*--pid=host.*slower' "and so does doctor"
cluster_end
done_testing
