// SPDX-License-Identifier: MIT
/* load_error.c - see load_error.h. */
#include "base/load_error.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/capability.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/syscall.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "base/compat.h"

#define MODULES_SINCE "6.12"
#define SECURE_BOOT "/sys/firmware/efi/efivars/SecureBoot-8be4df61-93ca-11d2-aa0d-00e098032b8c"
#define EFI_ATTRIBUTE_BYTES 4

enum { TEXT_BYTES = 128 };

__attribute__((format(printf, 3, 4))) static bool say(char *why, size_t size, const char *fmt, ...)
{
	va_list args;

	va_start(args, fmt);
	vsnprintf(why, size, fmt, args);
	va_end(args);
	return true;
}

/* Fills @text with the start of the file, and then with zeros. */
static bool read_text(int dir, const char *path, char text[TEXT_BYTES])
{
	const int fd = openat(dir, path, O_RDONLY | O_CLOEXEC);
	bool found;

	memset(text, 0, TEXT_BYTES);
	if (fd < 0)
		return false;
	found = read(fd, text, TEXT_BYTES - 1) > 0;
	close(fd);
	return found;
}

/* For machines and containers that have not mounted securityfs. The mount is attached nowhere. */
static void read_securityfs(const char *name, char text[TEXT_BYTES])
{
	const int context = cfs_fsopen("securityfs", FSOPEN_CLOEXEC);
	int root = -1;

	if (context < 0)
		return;
	if (!cfs_fsconfig(context, FSCONFIG_CMD_CREATE, NULL, NULL, 0))
		root = cfs_fsmount(context, FSMOUNT_CLOEXEC, 0);
	close(context);
	if (root < 0)
		return;
	read_text(root, name, text);
	close(root);
}

enum lockdown { LOCKDOWN_NONE, LOCKDOWN_INTEGRITY, LOCKDOWN_CONFIDENTIALITY };

/* Source: kernel_lockdown(7). */
static enum lockdown lockdown_mode(void)
{
	char text[TEXT_BYTES];

	if (!read_text(AT_FDCWD, "/sys/kernel/security/lockdown", text))
		read_securityfs("lockdown", text);
	if (strstr(text, "[confidentiality]"))
		return LOCKDOWN_CONFIDENTIALITY;
	return strstr(text, "[integrity]") ? LOCKDOWN_INTEGRITY : LOCKDOWN_NONE;
}

bool cfs_has_capability(unsigned capability)
{
	struct __user_cap_header_struct header = { .version = _LINUX_CAPABILITY_VERSION_3 };
	struct __user_cap_data_struct data[_LINUX_CAPABILITY_U32S_3] = { 0 };

	return !syscall(SYS_capget, &header, data) &&
	       (data[CAP_TO_INDEX(capability)].effective & CAP_TO_MASK(capability));
}

static bool explain_capability(unsigned capability, const char *name, char *why, size_t size)
{
	char map[TEXT_BYTES];

	if (geteuid() && !cfs_has_capability(capability))
		return say(why, size, "needs root");
	if (read_text(AT_FDCWD, "/proc/self/uid_map", map) && !strstr(map, " 4294967295"))
		return say(why, size, "needs the host's root, and this is a user namespace");
	if (!cfs_has_capability(capability))
		return say(why, size, "root's %s was dropped, as in a container", name);
	return false;
}

bool cfs_explain_privileges(char *why, size_t size)
{
	return explain_capability(CAP_SYS_ADMIN, "CAP_SYS_ADMIN", why, size);
}

static bool explain_btf(char *why, size_t size)
{
	return access("/sys/kernel/btf/vmlinux", F_OK) &&
	       say(why, size, "this kernel has no BTF (/sys/kernel/btf/vmlinux)");
}

/* The last resort, after the load has failed: backports make the version number a mere hint. */
static bool explain_age(const char *since, char *why, size_t size)
{
	struct utsname kernel;

	if (!uname(&kernel) && strverscmp(kernel.release, since) < 0)
		return say(why, size, "this kernel is too old: needs Linux %s", since);
	return false;
}

bool cfs_explain_bpf(int error, const char *since, char *why, size_t size)
{
	const bool refused = error == -EPERM || error == -EINVAL || error == -EACCES;

	if (error == -ENOSYS)
		return say(why, size, "this kernel has no BPF (CONFIG_BPF_SYSCALL)");
	if (cfs_explain_privileges(why, size) || explain_btf(why, size))
		return true;
	if (refused && lockdown_mode() == LOCKDOWN_CONFIDENTIALITY)
		return say(why, size, "kernel lockdown (confidentiality) forbids this BPF program");
	if (error == -EPERM)
		return say(why, size,
			   "a security policy (LSM or seccomp) forbids this BPF program");
	if (explain_age(since, why, size))
		return true;
	say(why, size, "the kernel rejects the BPF program: %s", strerror(-error));
	return false;
}

/* What makes the kernel insist on signed modules, or NULL. */
static const char *signature_policy(int error)
{
	const enum lockdown mode = lockdown_mode();
	char variable[TEXT_BYTES];

	if (error == -EPERM && mode == LOCKDOWN_NONE)
		return NULL;
	if (read_text(AT_FDCWD, SECURE_BOOT, variable) && variable[EFI_ATTRIBUTE_BYTES] == 1)
		return "Secure Boot";
	if (mode == LOCKDOWN_CONFIDENTIALITY)
		return "kernel lockdown (confidentiality)";
	return mode == LOCKDOWN_INTEGRITY ? "kernel lockdown (integrity)" : "this kernel";
}

static bool explain_refusal(const char *name, int error, char *why, size_t size)
{
	const char *const policy = signature_policy(error);

	if (!policy)
		return say(why, size, "a security policy (LSM or seccomp) forbids loading %s",
			   name);
	return say(why, size, "%s requires %s to be signed with an enrolled key", policy, name);
}

bool cfs_explain_module(const char *name, int error, char *why, size_t size)
{
	char disabled[TEXT_BYTES];

	if (access("/proc/modules", F_OK))
		return say(why, size, "this kernel cannot load modules");
	if (explain_btf(why, size))
		return true;
	if (error == -ENOPKG)
		return explain_age(MODULES_SINCE, why, size) ||
		       say(why, size, "kernel module %s is not installed for this kernel", name);
	if (explain_capability(CAP_SYS_MODULE, "CAP_SYS_MODULE", why, size))
		return true;
	if (read_text(AT_FDCWD, "/proc/sys/kernel/modules_disabled", disabled) &&
	    disabled[0] == '1')
		return say(why, size, "module loading is disabled (kernel.modules_disabled)");
	switch (-error) {
	case EPERM:
	case EKEYREJECTED:
	case ENOKEY:
		return explain_refusal(name, error, why, size);
	case ENOEXEC: /* vermagic, or the module's own check */
	case EINVAL: /* a symbol's version, or BTF */
	case ENOENT: /* an unknown symbol */
		return say(why, size, "kernel module %s was built for another kernel", name);
	case ENODATA:
		return say(why, size, "kernel module %s was built without BTF", name);
	default:
		say(why, size, "kernel module %s does not load: %s", name, strerror(-error));
		return false;
	}
}
