#!/bin/bash
# machine.sh [--list|--sudo]: checks that this machine or container lets ClaudeFS serve and mount. If not, it
# prints one line that names the remedy, and fails. --list prints only the words "fuse" and
# "io_uring" for what is missing. It asks the kernel and not ClaudeFS, so that tests can rely on it.
# --sudo accepts a /dev/fuse that only root may open.
set -uo pipefail
CAP_SYS_ADMIN=21
mode=${1-} lacks=() problems=() flags=()

fuse_opens() { [[ $mode = --sudo && ! -w /dev/fuse ]] || (exec 3<>/dev/fuse) 2>/dev/null; }
check_fuse() {
	local before=${#flags[@]}
	[ -c /dev/fuse ] || PATH=$PATH:/usr/sbin:/sbin modprobe -q fuse 2>/dev/null
	if [ ! -c /dev/fuse ] || ! fuse_opens; then
		problems+=("cannot open /dev/fuse") flags+=("--device /dev/fuse")
	fi
	# The bounding set also limits fusermount3.
	if ! ((0x$(awk '$1 == "CapBnd:" {print $2}' /proc/self/status) >> CAP_SYS_ADMIN & 1)); then
		problems+=("may not mount") flags+=("--cap-add SYS_ADMIN")
	fi
	[ ${#flags[@]} = "$before" ] || lacks+=(fuse)
}

# Without a compiler, or a directory that allows programs, there is no answer, and no complaint.
io_uring_is_refused() {
	local probe status=0
	probe=$(mktemp) || return
	"${GCC:-gcc}" -xc - -o "$probe" 2>/dev/null <<-'END' && { "$probe" 2>/dev/null || status=$?; }
		#include <errno.h>
		#include <sys/syscall.h>
		#include <unistd.h>
		int main(void)
		{
			static long params[32];
			return syscall(SYS_io_uring_setup, 1, params) < 0 && (errno == EPERM || errno == ENOSYS || errno == EACCES) ? 3 : 0;
		}
	END
	rm -f "$probe"
	[ $status = 3 ]
}
check_io_uring() {
	io_uring_is_refused || return 0
	lacks+=(io_uring)
	if grep -qsx '[12]' /proc/sys/kernel/io_uring_disabled; then
		problems+=("io_uring is disabled (run sysctl kernel.io_uring_disabled=0 on the host)")
	elif grep -qs '^Seccomp:.2' /proc/self/status; then
		problems+=("a seccomp filter blocks io_uring") flags+=("--security-opt seccomp=unconfined")
	else
		problems+=("this kernel or its security policy has no io_uring")
	fi
}

check_fuse
check_io_uring
if [ "$mode" = --list ]; then
	echo "${lacks[*]}"
elif [ ${#lacks[@]} != 0 ]; then
	printf -v line '%s; ' "${problems[@]}"
	echo "claudefs: ${line%; }${flags[0]:+: start the container with ${flags[*]}}" >&2
	exit 1
fi
