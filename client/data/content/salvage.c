// SPDX-License-Identifier: MIT
/*
 * salvage.c - moves data that the cluster lacks to the recovery directory.
 *
 * That includes a written backing file after a crash of the client. msync(2) and RWF_DSYNC sync only
 * that file, and the client does not hear of them, so it may hold acknowledged data. It is *flagged*
 * with an extended attribute until all of it is stored.
 */
#include "base/errname.h"
#include "base/escape.h"
#include "client/data/cachefile/recovery_dir.h"
#include "client/data/content/content.h"
#include "client/data/data_coherence.h"

#include <stdio.h>
#include <sys/xattr.h>
#include <unistd.h>

#define XATTR_NAME "user.claudefs.written" /* its value is the path, if that is known */
#define LOGGED_NAME_MAX 512u

int cfs_content_probe_flag(const struct cfs_data_ctx *g, int fd)
{
	static bool warned;

	if (fgetxattr(fd, XATTR_NAME, NULL, 0) >= 0 || errno != EOPNOTSUPP)
		return 0;
	if (!__atomic_exchange_n(&warned, true, __ATOMIC_RELAXED))
		cfs_warn("%s has no extended attributes, so named files are not passed through",
			 g->cachedir);
	return -EOPNOTSUPP;
}

bool cfs_content_is_flagged(int fd)
{
	return fgetxattr(fd, XATTR_NAME, NULL, 0) >= 0 || (errno != ENODATA && errno != EOPNOTSUPP);
}

void cfs_content_flag(struct cfs_data *d)
{
	d->content.file.flagged = !fsetxattr(d->content.file.fd, XATTR_NAME, "", 0, 0);
}

void cfs_content_flag_path(struct cfs_data *d)
{
	char path[PATH_MAX];

	cfs_data_unlock(d);
	cfs_data_path(d, path, sizeof(path));
	cfs_data_lock(d);
	if (cfs_medium_is_tracked(d) &&
	    fsetxattr(d->content.file.fd, XATTR_NAME, path, strlen(path), XATTR_REPLACE))
		cfs_debug("cannot record the path of a backing file: %s", cfs_error_name(errno));
}

void cfs_content_unflag(struct cfs_data *d)
{
	if (!d->content.file.flagged || cfs_medium_is_tracked(d) || cfs_dirty_pending(d) ||
	    cfs_cachefile_pin(&d->g->store, &d->content.file))
		return;
	d->content.file.flagged = fremovexattr(d->content.file.fd, XATTR_NAME) && errno != ENODATA;
	cfs_cachefile_unpin(&d->g->store, &d->content.file);
}

bool cfs_content_salvage(const struct cfs_data_ctx *g, int dir, uint64_t ino, int fd)
{
	char path[PATH_MAX], name[LOGGED_NAME_MAX], entry[CFS_RECOVERY_NAME_MAX];
	const ssize_t len = fgetxattr(fd, XATTR_NAME, path, sizeof(path) - 1);
	int rc;

	if (len < 0 || lseek(fd, 0, SEEK_DATA) < 0)
		return false;
	path[len] = '\0';
	if (!len)
		snprintf(path, sizeof(path), "<inode %" PRIu64 ">", ino);
	rc = cfs_recovery_adopt(dir, ino, fd, path, entry);
	cfs_escape(path, name, sizeof(name));
	if (rc)
		cfs_err("%s was being written when the last client ended; saving it failed: %s",
			name, strerror(-rc));
	else
		cfs_warn("%s was being written when the last client ended; its local content is in "
			 "%s/%s",
			 name, g->cachedir, entry);
	return !rc;
}

struct rescue {
	char path[PATH_MAX];
	uint64_t bytes;
	int err; /* for fsync */
	const char *why;
};

/* @rc: of saving the bytes in the directory @entry. */
static void report(struct cfs_data *d, const struct rescue *r, const char *entry, int rc)
{
	char name[LOGGED_NAME_MAX];

	if (r->bytes && !rc)
		cfs_dirty_note_saved(d);
	cfs_dirty_note_loss(d, r->err, r->bytes);
	cfs_escape(r->path, name, sizeof(name));
	if (!r->bytes)
		cfs_err("%s: its size and times were not written back: %s", name, r->why);
	else if (rc)
		cfs_err("%s: %" PRIu64 " bytes were not written back: %s; saving them failed: %s",
			name, r->bytes, r->why, strerror(-rc));
	else
		cfs_err("%s: %" PRIu64 " bytes were not written back: %s; they are in %s/%s", name,
			r->bytes, r->why, d->g->cachedir, entry);
}

void cfs_content_rescue_from(struct cfs_data *d, struct cfs_cachefile *file,
			     const struct cfs_rangeset *ranges, int err, const char *why)
{
	struct rescue r = { .bytes = ranges->bytes, .err = err, .why = why };
	char entry[CFS_RECOVERY_NAME_MAX];

	cfs_data_path(d, r.path, sizeof(r.path));
	report(d, &r, entry,
	       r.bytes ? cfs_recovery_save(&d->g->store, file, ranges, r.path, entry) : 0);
}

void cfs_content_rescue_pages(struct cfs_data *d, struct cfs_range range, const void *bytes,
			      int err)
{
	struct rescue r = { .bytes = range.end - range.off,
			    .err = err,
			    .why = "stores through a mapping were refused" };
	char entry[CFS_RECOVERY_NAME_MAX];
	int rc;

	cfs_data_path(d, r.path, sizeof(r.path));
	snprintf(entry, sizeof(entry), "%s", d->content.rescued_pages ?: "");
	rc = cfs_recovery_add(d->g->store.dirfd, d->ino, range, bytes, r.path, entry);
	free(d->content.rescued_pages);
	d->content.rescued_pages = strdup(entry); /* without it, the next pages get a new entry */
	report(d, &r, entry, rc);
}

void cfs_content_end_rescue(struct cfs_data *d)
{
	free(d->content.rescued_pages);
}

void cfs_data_rescue_pages(struct cfs_data *d, const void *bytes, uint64_t size, uint64_t off,
			   int err)
{
	CFS_DATA_LOCKED(d);
	cfs_content_rescue_pages(d, (struct cfs_range){ off, off + size }, bytes, err);
}

void cfs_content_rescue(struct cfs_data *d, const struct cfs_rangeset *ranges, int err,
			const char *why)
{
	cfs_content_rescue_from(d, &d->content.file, ranges, err, why);
}
