// SPDX-License-Identifier: MIT
/* new_target.c - checks and formats a new target; see offline.h. */
#include "server/offline/console.h"

#include "base/file.h"
#include "base/obstacle.h"
#include "base/size.h"
#include "dev/holds.h"
#include "dev/nvme.h"
#include "dev/signatures.h"
#include "ring/loop.h"
#include "server/store/store.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <libgen.h>
#include <linux/loop.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define SIZE_MIN (256 * CFS_MIB)
#define LOOP_ENTRIES 64u
#define LABEL_BYTES (1u << 20) /* what cfs_dev_holds() examines at the start of a device */

int cfs_offline_new_uuid(const struct cfs_console *console, uint8_t uuid[16])
{
	if (getrandom(uuid, 16, 0) != 16)
		return cfs_console_fail(console, "no random numbers: %s", strerror(errno));
	uuid[6] = (uuid[6] & 0x0f) | 0x40; /* RFC 4122, version 4 */
	uuid[8] = (uuid[8] & 0x3f) | 0x80;
	return 0;
}

static int create_sparse(const char *path, uint64_t size)
{
	int fd = open(path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	int rc = 0;

	if (fd < 0)
		return -errno;
	cfs_file_nocow(fd);
	if (ftruncate(fd, (off_t)size) || fsync(fd))
		rc = -errno;
	close(fd);
	if (rc)
		unlink(path);
	return rc;
}

/* Kernel device numbers change at boot, so prefer a by-id link or the NVMe namespace's own name. */
static void stable_name(const char *path, char *out, size_t len)
{
	static const char dir[] = "/dev/disk/by-id";
	char real[PATH_MAX], link[PATH_MAX], target[PATH_MAX];
	struct cfs_nvme_ns ns;
	struct dirent *e;
	DIR *d;

	snprintf(out, len, "%s", path);
	if (cfs_dev_is_nvme(path)) {
		if (cfs_nvme_identify(path, &ns))
			return;
		if (cfs_nvme_is_ambiguous(ns.name))
			cfs_nvme_serial_name(&ns, ns.name);
		snprintf(out, len, "%s", ns.name);
		return;
	}
	if (!realpath(path, real))
		return;
	snprintf(out, len, "%s", real);
	d = strncmp(real, "/dev/", 5) ? NULL : opendir(dir);
	while (d && (e = readdir(d))) {
		snprintf(link, sizeof(link), "%s/%s", dir, e->d_name);
		/* Any link is stable; wwn- and eui. names are preferred. */
		if (e->d_name[0] != '.' && realpath(link, target) && strcmp(target, real) == 0) {
			snprintf(out, len, "%s", link);
			if (!strncmp(e->d_name, "wwn-", 4) || strstr(e->d_name, "eui."))
				break;
		}
	}
	if (d)
		closedir(d);
}

/* /dev is memory. /dev/shm is meant for files, and is another file system. */
static bool would_be_in_dev(const char *path)
{
	char parent[PATH_MAX], real[PATH_MAX];
	struct stat dir, dev;

	snprintf(parent, sizeof(parent), "%s", path);
	return realpath(dirname(parent), real) && !strncmp(real, "/dev", 4) &&
	       (!real[4] || real[4] == '/') && !stat(real, &dir) && !stat("/dev", &dev) &&
	       dir.st_dev == dev.st_dev;
}

/* A loop device takes no lock on its file. */
static int check_no_loop(const struct cfs_new_target *t)
{
	struct stat st;
	glob_t loops;
	int rc = 0;

	if (stat(t->path, &st) || !S_ISREG(st.st_mode) || glob("/dev/loop[0-9]*", 0, NULL, &loops))
		return 0;
	for (size_t i = 0; !rc && i < loops.gl_pathc; i++) {
		const int fd = open(loops.gl_pathv[i], O_RDONLY | O_CLOEXEC | O_NONBLOCK);
		struct loop_info64 info = { 0 };

		if (fd < 0)
			continue;
		if (!ioctl(fd, LOOP_GET_STATUS64, &info) && info.lo_device == st.st_dev &&
		    info.lo_inode == st.st_ino)
			rc = cfs_console_fail(t->console, "%s: is in use by %s", t->path,
					      loops.gl_pathv[i]);
		close(fd);
	}
	globfree(&loops);
	return rc;
}

static int check_creatable(const char *path)
{
	char copy[PATH_MAX];

	snprintf(copy, sizeof(copy), "%s", path);
	return access(dirname(copy), W_OK | X_OK) ? -errno : 0;
}

static int create_if_absent(struct cfs_new_target *t, uint64_t size)
{
	char human[32];
	struct stat st;
	int rc;

	if (cfs_dev_is_nvme(t->path))
		return size ? cfs_console_fail_usage(t->console, "--size: %s has the size it has",
						     t->path) :
			      0;
	if (!stat(t->path, &st)) {
		if (size && S_ISREG(st.st_mode) && (uint64_t)st.st_size != size)
			return cfs_console_fail(
				t->console,
				"%s exists with %s, not the --size given: remove it first", t->path,
				cfs_size_text((uint64_t)st.st_size, human, sizeof(human)));
		return 0;
	}
	if (errno != ENOENT)
		return cfs_console_fail(t->console, "%s: %s", t->path, strerror(errno));
	if (would_be_in_dev(t->path))
		return cfs_console_fail(t->console, "%s: no such device", t->path);
	if (!size)
		return cfs_console_fail(t->console, "%s does not exist: --size makes a sparse file",
					t->path);
	if (size < SIZE_MIN)
		return cfs_console_fail_usage(t->console,
					      "--size: a target needs at least %llu MiB",
					      (unsigned long long)(SIZE_MIN / CFS_MIB));
	rc = t->dry_run ? check_creatable(t->path) : create_sparse(t->path, size);
	if (rc)
		return cfs_console_fail(t->console, "%s: cannot create: %s", t->path,
					strerror(-rc));
	t->created = !t->dry_run;
	return 0;
}

int cfs_new_target_check_empty(const struct cfs_new_target *t)
{
	char what[160];
	const int rc = cfs_dev_holds(t->dev, what, sizeof(what));

	if (rc < 0)
		return cfs_console_fail(t->console, "%s: cannot read: %s", t->path, strerror(-rc));
	if (rc)
		return cfs_console_fail(t->console, "%s holds %s: --force overwrites it", t->path,
					what);
	return 0;
}

static int check_device(const struct cfs_new_target *t, bool force)
{
	const struct cfs_dev_info *info = &t->dev->info;

	if (info->size_bytes < SIZE_MIN)
		return cfs_console_fail(t->console,
					"%s: too small (%llu bytes): a target needs %llu MiB",
					t->path, (unsigned long long)info->size_bytes,
					(unsigned long long)(SIZE_MIN / CFS_MIB));
	/* An object is at most half a zone, and clients write objects of 4 MiB. */
	if (info->flags & CFS_DEV_F_ZONED && info->zone_capacity < 2ull * CFS_OBJECT_MAX)
		return cfs_console_fail(t->console,
					"%s: zones of %llu KiB: files need zones of 8 MiB or more",
					t->path, (unsigned long long)info->zone_capacity / 1024);
	return force ? 0 : cfs_new_target_check_empty(t);
}

int cfs_new_target_open(struct cfs_new_target *t, uint64_t size, bool force)
{
	int rc = create_if_absent(t, size);

	if (!rc && t->dry_run && size && access(t->path, F_OK))
		return 0;
	if (!rc)
		rc = check_no_loop(t);
	if (rc)
		return rc;
	if (cfs_nvme_is_ambiguous(t->path))
		return cfs_console_fail(t->console, "%s: " CFS_NVME_AMBIGUOUS, t->path);
	rc = cfs_dev_loop_create(LOOP_ENTRIES, &t->path, 1, &t->loop);
	if (rc)
		return cfs_console_fail(t->console, "io_uring: %s", cfs_io_uring_strerror(rc));
	rc = cfs_dev_open(t->loop, t->path, 0, &t->dev);
	if (rc == -EBUSY)
		return cfs_console_fail(
			t->console, "%s: is in use, mounted or held by another process", t->path);
	if (rc == -ENOTBLK)
		return cfs_console_fail(
			t->console,
			"%s is no disk: name a block device or a file, such as disk.img", t->path);
	if (rc == -ENODEV && cfs_dev_is_nvme(t->path))
		return cfs_console_fail(t->console, "%s: no such NVMe namespace here", t->path);
	if (rc)
		return cfs_console_fail(t->console, "%s: %s", t->path, strerror(-rc));
	stable_name(t->path, t->name, sizeof(t->name));
	return check_device(t, force);
}

int cfs_new_target_format(struct cfs_new_target *t, const uint8_t cluster[16], uint32_t id)
{
	struct cfs_format_params params = { .target_id = id };
	char why[256] = "";
	struct timespec now;
	int rc;

	memcpy(params.cluster, cluster, sizeof(params.cluster));
	clock_gettime(CLOCK_REALTIME, &now);
	params.label_time_ns = (uint64_t)now.tv_sec * CFS_NSEC_PER_SEC + (uint64_t)now.tv_nsec;
	/* The discard comes first, because it may leave any content. It is only a hint. */
	if (t->dev->ops->discard_sync)
		t->dev->ops->discard_sync(t->dev, 0, t->dev->info.size_bytes);
	rc = t->created ? 0 : cfs_signatures_erase(t->dev);
	if (rc)
		return cfs_console_fail(t->console, "%s: cannot erase its signatures: %s", t->path,
					strerror(-rc));
	rc = cfs_store_format(t->dev, &params, why, sizeof(why));
	if (rc)
		return cfs_console_fail(t->console, "%s: %s", t->path,
					why[0] ? why : strerror(-rc));
	t->formatted = true;
	return 0;
}

static bool erase_label(struct cfs_dev *dev)
{
	uint8_t *zeros =
		dev->info.flags & CFS_DEV_F_ZONED ? NULL : aligned_alloc(4096, LABEL_BYTES);
	bool erased;

	if (!zeros)
		return false;
	memset(zeros, 0, LABEL_BYTES);
	erased = !dev->ops->write_sync(dev, 0, zeros, LABEL_BYTES);
	free(zeros);
	return erased;
}

void cfs_new_target_close(struct cfs_new_target *t, bool undo)
{
	if (undo && t->formatted && !t->created && !erase_label(t->dev))
		cfs_console_warn(t->console, "%s stays formatted: retry with --force", t->path);
	cfs_dev_close(t->dev);
	cfs_loop_destroy(t->loop);
	if (undo && t->created)
		unlink(t->path);
}
