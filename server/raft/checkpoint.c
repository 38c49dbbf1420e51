/* SPDX-License-Identifier: MIT */
/* checkpoint.c - manifests, pacing, and the start and end of a take or restore. See checkpoint.h. */
#include "server/raft/checkpoint_i.h"

#include "base/limit.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

CFS_LIMIT(LEAST_LOG_BYTES, 16 * CFS_MIB, 16 * CFS_KIB);
#define LEAST_LOG_ENTRIES	(1ull << 18)
#define SMALL_ENTRY_BYTES	128u
CFS_LIMIT(LEAST_JOURNAL_BYTES, 128 * CFS_MIB, 256 * CFS_KIB);

_Static_assert(CKPT_WINDOW * CFS_CKPT_CHUNK_MAX <= CFS_OBJECT_MAX, "a window must fit the buffer");

static bool chunk_bytes_valid(uint32_t bytes)
{
	return bytes && bytes <= CFS_CKPT_CHUNK_MAX && bytes % CFS_CKPT_CHUNK_MIN == 0;
}

int cfs_ckpt_manifest_check(const void *buf, size_t len, const uint8_t *cluster, uint32_t shard,
			    struct cfs_ckpt_manifest *ret, const char **ret_why)
{
	struct cfs_ckpt_manifest m;

	*ret_why = NULL;
	if (len != sizeof(m)) {
		*ret_why = "wrong length";
		return -EUCLEAN;
	}
	memcpy(&m, buf, sizeof(m));
	if (cfs_le32_to_cpu(m.magic) != CFS_CKPT_MAGIC)
		*ret_why = "bad magic";
	else if (!m.version || cfs_le16_to_cpu(m.version) > CFS_CKPT_VERSION)
		*ret_why = "unknown version";
	else if (memcmp(m.cluster, cluster, sizeof(m.cluster)))
		*ret_why = "of another cluster";
	else if (cfs_le32_to_cpu(m.shard) != shard)
		*ret_why = "of another shard";
	else if (ckpt_has_index(&m) && !chunk_bytes_valid(ckpt_chunk_bytes(&m)))
		*ret_why = "impossible chunk size";
	else if (!m.total || cfs_le64_to_cpu(m.total) > CFS_CKPT_BYTES_MAX || cfs_ckpt_objects(&m) > CFS_CKPT_OBJECTS_MAX)
		*ret_why = "impossible length of the state";
	if (*ret_why)
		return -EUCLEAN;
	*ret = m;
	return 0;
}

/*
 * A start reads the last checkpoint and applies the log behind it: up to an eighth of the state's size, however large that is. To
 * write all of it for less log would cost more than the log. On the device a request that comes alone takes a whole block,
 * thirty times its bytes: the journal must not take more room than the state either.
 */
void cfs_ckpt_pace(uint64_t state_bytes, uint64_t most_log_bytes, struct cfs_ckpt_pace *ret)
{
	uint64_t most = most_log_bytes ? most_log_bytes : UINT64_MAX;
	uint64_t bytes = cfs_min(most, cfs_max(LEAST_LOG_BYTES, state_bytes / 8));

	*ret = (struct cfs_ckpt_pace){
		.log_bytes = bytes,
		.log_entries = cfs_max(LEAST_LOG_ENTRIES, bytes / SMALL_ENTRY_BYTES),
		.journal_bytes = cfs_max(LEAST_JOURNAL_BYTES, state_bytes),
	};
}

int cfs_ckpt_create(const struct cfs_ckpt_params *p, struct cfs_ckpt **ret_ck)
{
	struct cfs_ckpt *ck = calloc(1, sizeof(*ck));

	if (!ck)
		return -ENOMEM;
	ck->p = *p;
	if (!p->chunk_bytes)
		ck->p.chunk_bytes = CFS_CKPT_CHUNK_MAX;
	CFS_ASSERT(chunk_bytes_valid(ck->p.chunk_bytes));
	ck->fd = ck->replaced_fd = -1;
	ck->dir = strdup(p->dir);
	if (!ck->dir) {
		free(ck);
		return -ENOMEM;
	}
	*ret_ck = ck;
	return 0;
}

bool cfs_ckpt_busy(const struct cfs_ckpt *ck)
{
	return ck->done || ck->clean.deleting || ck->loading_keep || ck->closing;
}

void cfs_ckpt_cancel(struct cfs_ckpt *ck)
{
	ck->cancel = true;
	cfs_timer_cancel(ck->p.clock, &ck->clean.timer);
}

static void release(struct cfs_ckpt *ck)
{
	if (ck->fd >= 0)
		close(ck->fd);
	ck->fd = -1;
	cfs_meta_image_close(ck->image);
	ck->image = NULL;
	free(ck->buf);
	ck->buf = NULL;
	cfs_ckpt_forget(&ck->from.copy);
	ck->done = NULL;
	ck->store_waits = false;
}

void cfs_ckpt_abandon(struct cfs_ckpt *ck)
{
	CFS_ASSERT(ck->cancel);
	release(ck);
	ck->clean.deleting = ck->loading_keep = false;
}

static void close_replaced(void *arg)
{
	struct cfs_ckpt *ck = arg;

	if (ck->replaced_fd >= 0)
		close(ck->replaced_fd);
	ck->replaced_fd = -1;
}

static void replaced_closed(void *arg)
{
	struct cfs_ckpt *ck = arg;

	close_replaced(ck);
	ck->closing = false;
}

/* Unlinks a file. Its last close frees the blocks, which takes long, so a helper thread does that. */
static void remove_large(struct cfs_ckpt *ck, const char *name)
{
	char path[PATH_MAX];
	bool held = false;

	snprintf(path, sizeof(path), "%s/%s", ck->dir, name);
	if (!ck->closing && !ck->cancel) {
		ck->replaced_fd = open(path, O_RDONLY | O_CLOEXEC);
		held = ck->closing = ck->replaced_fd >= 0;
	}
	unlink(path);
	if (held && ck->p.clock->ops->offload(ck->p.clock, close_replaced, replaced_closed, ck))
		replaced_closed(ck);
}

static void remove_file(struct cfs_ckpt *ck)
{
	remove_large(ck, CKPT_RESTORE_FILE);
	ck->swap_ready = false;
}

void cfs_ckpt_destroy(struct cfs_ckpt *ck)
{
	if (!ck)
		return;
	CFS_ASSERT(!cfs_ckpt_busy(ck));
	cfs_ckpt_cancel(ck);
	if (ck->swap_ready)	/* restored, and not wanted any more */
		remove_file(ck);
	cfs_ckpt_forget(&ck->keep);
	cfs_ckpt_forget(&ck->made);
	cfs_ckpt_forget(&ck->keep_reader.copy);
	cfs_ckpt_forget(&ck->clean.old);
	free(ck->dir);
	free(ck);
}

void cfs_ckpt_finish(struct cfs_ckpt *ck, int err)
{
	const bool restoring = ck->fd >= 0, stores = !restoring || ck->from.remote;
	const struct cfs_ckpt_manifest m = stores ? ck->made.m : ck->from.copy.m;
	cfs_ckpt_done_fn done = ck->done;

	release(ck);
	if (ck->cancel && !err)
		err = -ECANCELED;
	ck->swap_ready = restoring;
	if (err && restoring)
		remove_file(ck);
	if (err && stores)
		cfs_ckpt_drop(ck, &ck->made);
	done(ck->p.arg, err, err ? NULL : &m);
}

bool cfs_ckpt_failed(struct cfs_ckpt *ck, int err)
{
	if (!err && !ck->cancel)
		return false;
	cfs_ckpt_finish(ck, err);
	return true;
}

void cfs_ckpt_offload(struct cfs_ckpt *ck, void (*work)(void *arg), void (*done)(void *arg))
{
	int rc;

	ck->err = -ECANCELED; /* unless it runs */
	rc = ck->p.clock->ops->offload(ck->p.clock, work, done, ck);
	if (rc)
		cfs_ckpt_finish(ck, rc);
}

static int begin(struct cfs_ckpt *ck, bool stores, cfs_ckpt_done_fn done)
{
	CFS_ASSERT(!ck->done);
	if (stores)
		cfs_ckpt_drop(ck, &ck->made);	/* its manifest could not be written */
	ck->done = done;
	ck->swap_ready = false;
	ck->buf = aligned_alloc(CFS_CKPT_CHUNK_MIN, CFS_OBJECT_MAX);
	return ck->buf ? 0 : -ENOMEM;
}

static void take(struct cfs_ckpt *ck, struct cfs_meta *meta, cfs_ckpt_done_fn done,
		 int (*open_image)(struct cfs_meta *m, struct cfs_meta_image **ret_image))
{
	int rc = begin(ck, true, done);

	if (!rc)
		rc = open_image(meta, &ck->image);
	if (rc)
		cfs_ckpt_finish(ck, rc);
	else
		cfs_ckpt_store(ck);
}

void cfs_ckpt_take(struct cfs_ckpt *ck, struct cfs_meta *meta, cfs_ckpt_done_fn done)
{
	take(ck, meta, done, cfs_meta_image_open);
}

void cfs_ckpt_take_compact(struct cfs_ckpt *ck, struct cfs_meta *meta, cfs_ckpt_done_fn done)
{
	take(ck, meta, done, cfs_meta_image_open_compact);
}

void cfs_ckpt_restore(struct cfs_ckpt *ck, const struct cfs_ckpt_manifest *manifest,
		      const char *addr, cfs_ckpt_fetch_fn fetch, cfs_ckpt_done_fn done)
{
	char path[PATH_MAX];
	int rc = begin(ck, fetch != NULL, done);

	ck->from = (struct ckpt_reader){ .ck = ck, .copy.m = *manifest, .remote = fetch != NULL };
	ck->fetch = fetch;
	snprintf(ck->addr, sizeof(ck->addr), "%s", addr ? addr : "");
	snprintf(path, sizeof(path), "%s/" CKPT_RESTORE_FILE, ck->dir);
	if (!rc) {
		ck->fd = open(path, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
		if (ck->fd < 0)
			rc = -errno;
	}
	if (rc)
		cfs_ckpt_finish(ck, rc);
	else
		cfs_ckpt_restore_file(ck);
}

int cfs_ckpt_swap(struct cfs_ckpt *ck)
{
	char from[PATH_MAX], to[PATH_MAX];
	int fd, rc;

	CFS_ASSERT(ck->swap_ready);
	snprintf(to, sizeof(to), "%s/seal", ck->dir);
	unlink(to);	/* first: a seal without its file counts as damage */
	remove_large(ck, "data.mdb");
	rc = cfs_meta_discard(ck->dir);
	if (rc)
		return rc;
	snprintf(from, sizeof(from), "%s/" CKPT_RESTORE_FILE, ck->dir);
	snprintf(to, sizeof(to), "%s/data.mdb", ck->dir);
	if (rename(from, to))
		return -errno;
	ck->swap_ready = false;
	fd = open(ck->dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (fd < 0)
		return -errno;
	rc = fsync(fd) ? -errno : 0;
	close(fd);
	return rc;
}

void cfs_ckpt_discard(struct cfs_ckpt *ck)
{
	CFS_ASSERT(!ck->done);
	remove_file(ck);
	cfs_ckpt_drop(ck, &ck->made);
}
