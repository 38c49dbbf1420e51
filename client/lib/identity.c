// SPDX-License-Identifier: MIT
/*
 * identity.c - see identity.h.
 *
 * /proc/self/uid_map leads only to the parent of a user namespace, which need not be the host. But
 * the kernel prints the owner of a tmpfs with the host's numbers at any depth (shmem_show_options()).
 * So a child mounts an empty one in namespaces of its own, which end with it.
 */
#include "client/lib/identity.h"

#include "base/escape.h"
#include "tls/creds.h"

#include <claudefs/claudefs.h>
#include <fcntl.h>
#include <limits.h>
#include <mntent.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define PROBE_SOURCE "claudefs-identity"
#define INITIAL_USER_NS_INO 0xeffffffdu /* PROC_USER_INIT_INO */
#define HIGHEST_ID (UINT32_MAX - 1)
enum { PROBE_STACK_BYTES = 256 << 10, MOUNT_LINE_BYTES = 4096, OVERFLOW_ID = 65534 };

/* Without /proc: chown(2) refuses an unmapped ID before it checks privileges. */
static bool maps_highest_id(void)
{
	const int fd = memfd_create(PROBE_SOURCE, MFD_CLOEXEC);
	const bool mapped = fd >= 0 && (!fchown(fd, HIGHEST_ID, (gid_t)-1) || errno != EINVAL);

	if (fd >= 0)
		close(fd);
	return mapped;
}

static bool sees_host_ids(void)
{
	struct stat st;

	return stat("/proc/self/ns/user", &st) ? maps_highest_id() :
						 st.st_ino == INITIAL_USER_NS_INO;
}

/* Shares the memory and the descriptors of its parent, which is suspended. */
__attribute__((no_sanitize("address", "thread"))) static int probe_main(void *ret_fd)
{
	if (!mount(PROBE_SOURCE, "/", "tmpfs", MS_RDONLY, NULL))
		*(int *)ret_fd = open("/proc/self/mounts", O_RDONLY | O_CLOEXEC);
	return 0;
}

/* The child's mount table, or NULL. It sends no SIGCHLD, and wait(2) does not find it. */
static FILE *run_probe(void)
{
	const int flags = CLONE_NEWUSER | CLONE_NEWNS | CLONE_VM | CLONE_VFORK | CLONE_FILES;
	char *stack = malloc(PROBE_STACK_BYTES);
	sigset_t blocked, saved;
	int fd = -1, pid;
	FILE *table;

	if (!stack)
		return NULL;
	sigfillset(&blocked);
	pthread_sigmask(SIG_SETMASK, &blocked, &saved);
	pid = clone(probe_main, stack + PROBE_STACK_BYTES, flags, &fd);
	if (pid > 0)
		waitpid(pid, NULL, (int)__WCLONE);
	pthread_sigmask(SIG_SETMASK, &saved, NULL);
	free(stack);
	table = fd < 0 ? NULL : fdopen(fd, "r");
	if (fd >= 0 && !table)
		close(fd);
	return table;
}

/* The kernel omits the option for ID 0. */
static uint32_t id_option(const struct mntent *entry, const char *name)
{
	const char *option = hasmntopt(entry, name);

	return option ? (uint32_t)strtoul(option + strlen(name) + 1, NULL, 10) : 0;
}

/* An omitted option is too little evidence for user 0. The host's root owns /proc. */
static bool is_host_root(void)
{
	struct stat st;

	return !stat("/proc", &st) && st.st_uid == geteuid() && st.st_uid != OVERFLOW_ID;
}

static int probe_host_ids(struct claudefs_identity *ret_identity)
{
	FILE *table = run_probe();
	char line[MOUNT_LINE_BYTES];
	struct claudefs_identity found = { .in_user_namespace = 1 };
	struct mntent entry;
	bool last_is_probe = false;

	if (!table)
		return -EPERM;
	while (getmntent_r(table, &entry, line, sizeof(line))) {
		last_is_probe = !strcmp(entry.mnt_fsname, PROBE_SOURCE);
		found.uid = id_option(&entry, "uid");
		found.gid = id_option(&entry, "gid");
	}
	fclose(table);
	if (!last_is_probe || (!found.uid && !is_host_root()))
		return -EPERM;
	*ret_identity = found;
	return 0;
}

int claudefs_get_identity(struct claudefs_identity *ret_identity)
{
	if (!sees_host_ids())
		return probe_host_ids(ret_identity);
	*ret_identity = (struct claudefs_identity){ .uid = geteuid(), .gid = getegid() };
	return 0;
}

void cfs_identity_check_key(const char *tls_dir, struct cfs_creds *creds)
{
	static bool warned;
	const struct cfs_identity who = cfs_creds_identity(creds);
	char key[PATH_MAX], shown[PATH_MAX];
	struct stat st;

	snprintf(key, sizeof(key), "%s/tls.key", tls_dir);
	if (who.rights.dir[0] || stat(key, &st) || !(st.st_mode & (S_IRGRP | S_IROTH)) ||
	    __atomic_exchange_n(&warned, true, __ATOMIC_RELAXED))
		return;
	dprintf(STDERR_FILENO,
		"claudefs: warning: other users can read %s, and with it act as any user: use a mount, or a confined certificate for each user\n",
		cfs_escape(key, shown, sizeof(shown)));
}
