// SPDX-License-Identifier: MIT
/* fuseblk.c - see fuseblk.h. */
#include "client/mount/fuseblk.h"

#include "base/log.h"
#include "client/core/baseline.h"
#include "client/core/spawn.h"
#include "client/mount/kernel_mount.h"
#include "client/mount/mount.h"
#include "client/mount/syncfs_probe.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/loop.h>
#include <poll.h>
#include <pthread.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/compat.h"
#include "client/mount/attach/unattached.h"

enum { LOOP_TRIES = 64, BLOCKED_S = 1 };

struct loop {
	int fd;
	char path[32];
};

struct attempt {
	const struct cfs_mount_opts *o;
	struct cfs_unattached *unattached;
	struct loop loop;
	int fuse_fd, rc;
};

static int explain(int rc, const char *what, char *why, size_t len)
{
	if (rc)
		snprintf(why, len, "%s: %s", what, strerror(-rc));
	return rc;
}

/* -EBUSY: another process took the free device first */
static int configure_free_loop(int control, int backing, struct loop *loop)
{
	const struct loop_config config = { .fd = (uint32_t)backing,
					    .info.lo_flags = LO_FLAGS_AUTOCLEAR };
	const int number = ioctl(control, LOOP_CTL_GET_FREE);
	int rc;

	if (number < 0)
		return -errno;
	snprintf(loop->path, sizeof(loop->path), "/dev/loop%d", number);
	loop->fd = open(loop->path, O_RDWR | O_CLOEXEC);
	if (loop->fd < 0)
		return errno == ENXIO ? -EBUSY : -errno;
	rc = ioctl(loop->fd, LOOP_CONFIGURE, &config) ? -errno : 0;
	if (rc)
		close(loop->fd);
	return rc;
}

static int open_loop(struct loop *loop)
{
	const int control = open("/dev/loop-control", O_RDWR | O_CLOEXEC);
	int backing, rc = -EBUSY;

	if (control < 0)
		return -errno;
	backing = memfd_create("claudefs", MFD_CLOEXEC);
	if (backing < 0) {
		rc = -errno;
	} else {
		for (unsigned i = 0; rc == -EBUSY && i < LOOP_TRIES; i++) {
			if (i)
				usleep(i * 1000);
			rc = configure_free_loop(control, backing, loop);
		}
		close(backing);
	}
	close(control);
	return rc;
}

static int prepare(struct loop *loop, char *why, size_t len)
{
	int rc;

	if (geteuid())
		return explain(-EPERM, "needs root", why, len);
	if (!cfs_baseline_forced()) {
		rc = open_loop(loop);
		if (rc)
			return explain(rc, "no loop device", why, len);
		rc = cfs_syncfs_probe(loop->path);
		if (rc > 0)
			return 0;
		close(loop->fd);
		if (rc)
			return explain(rc, rc == -EPERM ? "needs root" : "FUSE", why, len);
	}
	snprintf(why, len, "needs Linux 6.18");
	return -EOPNOTSUPP;
}

int cfs_fuseblk_probe(char *why, size_t len)
{
	struct loop loop = { .fd = -1 };
	const int rc = prepare(&loop, why, len);

	if (!rc)
		close(loop.fd);
	return rc;
}

void cfs_fuseblk_source(const char *source, char shown[PATH_MAX])
{
	size_t end = 0;

	for (size_t at = 0; source[at]; at = end + strspn(source + end, "/")) {
		const size_t n = strcspn(source + at, "/");

		if (n > NAME_MAX || at + n >= PATH_MAX || (n <= 2 && strspn(source + at, ".") == n))
			break;
		end = at + n;
	}
	snprintf(shown, PATH_MAX, "%.*s", end ? (int)end : NAME_MAX, source);
}

/* Moves the calling thread alone into an empty directory that disappears with it. */
static int enter_scratch_directory(void)
{
	const int context = cfs_fsopen("tmpfs", FSOPEN_CLOEXEC);
	int dir = -1, rc;

	if (context < 0)
		return -errno;
	if (!cfs_fsconfig(context, FSCONFIG_CMD_CREATE, NULL, NULL, 0))
		dir = cfs_fsmount(context, FSMOUNT_CLOEXEC, 0);
	rc = dir < 0 || unshare(CLONE_FS) || fchdir(dir) ? -errno : 0;
	if (dir >= 0)
		close(dir);
	close(context);
	return rc;
}

static int link_device(const char *device, char *path)
{
	for (char *slash = strchr(path, '/'); slash; slash = strchr(slash + 1, '/')) {
		*slash = 0;
		if (mkdir(path, 0700) && errno != EEXIST)
			return -errno;
		*slash = '/';
	}
	return symlink(device, path) ? -errno : 0;
}

/*
 * The mount table shows the path by which the device was named. A relative link called SERVER:/DIR
 * keeps `mount -a`, `umount SOURCE` and df working with the source in fstab.
 */
static int mount_device(void *arg)
{
	const struct attempt *a = arg;
	const struct cfs_mount_opts *o = a->o;
	char source[PATH_MAX], options[sizeof(o->contexts) + 160];
	int rc;

	cfs_fuseblk_source(o->source, source);
	snprintf(options, sizeof(options),
		 "fd=%d,rootmode=%o,user_id=%u,group_id=%u,blksize=%d,default_permissions%s%s",
		 a->fuse_fd, S_IFDIR, getuid(), getgid(), getpagesize(),
		 o->allow_other ? ",allow_other" : "", o->contexts);
	rc = enter_scratch_directory();
	if (!rc)
		rc = link_device(a->loop.path, source);
	if (!rc && mount(source, o->mountpoint, "fuseblk.claudefs", cfs_mount_flags(o), options))
		rc = -errno;
	return rc;
}

static void *mount_thread(void *arg)
{
	struct attempt *a = arg;

	a->rc = cfs_unattached_make(a->unattached, mount_device, a);
	return NULL;
}

/* Joins the thread and returns true, unless mount(2) has sent INIT and then stays blocked. */
static bool join_unless_blocked(pthread_t thread, int fuse_fd)
{
	struct pollfd request = { .fd = fuse_fd, .events = POLLIN };

	if (access("/sys/fs/selinux/enforce", F_OK))
		return !pthread_join(thread, NULL);
	do {
		if (cfs_join_within(thread, BLOCKED_S))
			return true;
	} while (poll(&request, 1, 0) != 1 || request.revents != POLLIN);
	return false;
}

int cfs_fuseblk_mount(const struct cfs_mount_opts *o, const struct cfs_fuseblk_early *early,
		      struct cfs_unattached *unattached, char *why, size_t len, int *ret_fd)
{
	struct attempt a = { .o = o, .unattached = unattached };
	int rc = prepare(&a.loop, why, len);
	pthread_t thread;

	if (rc)
		return rc;
	a.fuse_fd = open("/dev/fuse", O_RDWR | O_CLOEXEC);
	if (a.fuse_fd < 0) {
		rc = -errno;
		goto out;
	}
	rc = -pthread_create(&thread, NULL, mount_thread, &a);
	if (rc || join_unless_blocked(thread, a.fuse_fd)) {
		rc = rc ? rc : a.rc;
		if (rc)
			close(a.fuse_fd);
	} else {
		rc = early->serve(early->arg, a.fuse_fd);
		if (rc)
			close(a.fuse_fd); /* which ends mount(2) */
		pthread_join(thread, NULL);
		rc = rc ? rc : a.rc;
	}
	if (!rc)
		*ret_fd = a.fuse_fd;
out:
	close(a.loop.fd);
	return explain(rc, "cannot mount as fuseblk", why, len);
}

void cfs_fuseblk_pin_namespace(void)
{
	if (open("/proc/self/ns/mnt", O_RDONLY | O_CLOEXEC) < 0)
		cfs_debug("cannot open the mount namespace: %s", strerror(errno));
}
