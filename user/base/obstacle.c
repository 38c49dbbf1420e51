// SPDX-License-Identifier: MIT
/* obstacle.c - see obstacle.h. */
#include "base/obstacle.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/capability.h>
#include <linux/seccomp.h>
#include <stdbool.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/load_error.h"

#define IO_URING_SYSCTL "/proc/sys/kernel/io_uring_disabled"
#define HOST_PID_NAMESPACE_INO 0xeffffffcu /* the kernel's PROC_PID_INIT_INO */

static bool file_contains(const char *path, const char *text)
{
	const int fd = open(path, O_RDONLY | O_CLOEXEC);
	char start[256] = "";
	bool found;

	if (fd < 0)
		return false;
	found = read(fd, start, sizeof(start) - 1) > 0 && strstr(start, text);
	close(fd);
	return found;
}

const char *cfs_security_obstacle(void)
{
	if (file_contains("/sys/fs/selinux/enforce", "1"))
		return "SELinux is enforcing (ausearch -m avc -ts recent | audit2allow prints the "
		       "missing rule)";
	if (file_contains("/proc/self/attr/apparmor/current", "(enforce)") ||
	    file_contains("/proc/self/attr/current", "(enforce)"))
		return "an AppArmor profile confines this process (allow what journalctl -k shows "
		       "as DENIED; in Docker, --security-opt apparmor=unconfined)";
	return NULL;
}

const char *cfs_mount_obstacle(void)
{
	if (geteuid() && file_contains("/sys/module/apparmor/parameters/enabled", "Y") &&
	    !access("/etc/apparmor.d/fusermount3", F_OK))
		return "AppArmor restricts the mount points of fusermount3 (use your home "
		       "directory, or extend /etc/apparmor.d/fusermount3)";
	return cfs_security_obstacle();
}

/* The sysctl fails with EPERM, security modules with EACCES, and seccomp as its filter chooses. */
const char *cfs_io_uring_strerror(int error)
{
	if (error == -EPERM &&
	    (file_contains(IO_URING_SYSCTL, "2") ||
	     (file_contains(IO_URING_SYSCTL, "1") && !cfs_has_capability(CAP_SYS_ADMIN))))
		return "disabled by a sysctl, as is RHEL's default "
		       "(sysctl kernel.io_uring_disabled=0)";
	if ((error == -EPERM || error == -ENOSYS) && prctl(PR_GET_SECCOMP) == SECCOMP_MODE_FILTER)
		return "forbidden by a seccomp filter (allow the io_uring calls; in Docker, with "
		       "--security-opt seccomp=PROFILE)";
	if (error == -ENOSYS)
		return "this kernel lacks it (CONFIG_IO_URING; RHEL has it from 9.3)";
	if (error == -EPERM || error == -EACCES)
		return cfs_security_obstacle() ?: strerror(-error);
	return strerror(-error);
}

static bool is_loopback(const char *address)
{
	return !strncmp(address, "127.", strlen("127.")) ||
	       !strncmp(address, "[::1]", strlen("[::1]")) ||
	       !strncmp(address, "localhost", strlen("localhost"));
}

/* By default firewalld rejects with an ICMP error that becomes EHOSTUNREACH, and ufw drops. */
const char *cfs_connect_hint(const char *address, int error)
{
	if (error == -ECONNREFUSED)
		return is_loopback(address) ?
			       ": is claudefsd running?" :
			       ": is claudefsd running? Does it listen on that address?";
	if ((error != -EHOSTUNREACH && error != -ETIMEDOUT) || is_loopback(address))
		return "";
	return ": if the server is up, open the port in its firewall "
	       "(firewall-cmd --add-service=claudefs, or ufw allow PORT/tcp)";
}

const char *cfs_callers_obstacle(void)
{
	struct stat st;

	if (!stat("/proc/self/ns/pid", &st) && st.st_ino != HOST_PID_NAMESPACE_INO)
		return "cannot see callers outside its PID namespace (docker run --pid=host)";
	if (!cfs_has_capability(CAP_SYS_PTRACE))
		return "may not examine all callers without CAP_SYS_PTRACE (mount as root; docker "
		       "run --cap-add SYS_PTRACE)";
	return NULL;
}
