/* SPDX-License-Identifier: MIT */
/*
 * content.h - the bytes of an inode that this client has, and which of them are valid. It hides
 * where they live: in memory, slabs, a cache file, or a medium that the kernel uses (medium.h).
 */
#ifndef CFS_CLIENT_DATA_CACHE_I_H
#define CFS_CLIENT_DATA_CACHE_I_H

#include "client/data/cachefile/read_history.h"
#include "client/data/content/medium.h"
#include "client/data/dirty/dirty.h"

CFS_LIMIT(CFS_DATA_VALID_RANGES, 16384u, 2); /* of one inode; beyond that, clean ones are dropped */

/* Functions need d->lock unless noted. */

/* ---- content.c: no request, and the lock stays held ---- */

/* For the table, which packs unused inodes (data_pack.c). */
void cfs_content_init(struct cfs_data *d);
bool cfs_content_is_movable(struct cfs_data *d);
void cfs_content_pack(struct cfs_data *copy);
void cfs_content_unpack(struct cfs_data *d);
/* The cache file has new bytes at [off, end), which write-back must store. */
void cfs_content_mark_dirty(struct cfs_data *d, uint64_t off, uint64_t end);
/* Installs inline data from a reply. The rest of the first CFS_INLINE_MAX bytes is zeros. */
int cfs_content_install_inline(struct cfs_data *d, const void *bytes, uint32_t len);
/* The lease is lost. The cache file goes as soon as nothing uses it. */
void cfs_content_discard(struct cfs_data *d);
/* Updates the bytes that a tracked file has beyond the cache's limit. */
void cfs_content_account(struct cfs_data *d);
/* Waits until the content is not busy, and drops the lock meanwhile. 0 or -EINTR. */
int cfs_content_wait_idle(struct cfs_data *d);
void cfs_content_valid_add(struct cfs_data *d, uint64_t off, uint64_t end);
void cfs_content_valid_del(struct cfs_data *d, uint64_t off, uint64_t end);
/* The clean bytes of [off, end) are no longer valid. The cache file keeps them. */
void cfs_content_valid_del_clean(struct cfs_data *d, uint64_t off, uint64_t end);
void cfs_content_hole_add(struct cfs_data *d, uint64_t off, uint64_t end);
/* @old must exist. It is freed with its last range. */
void cfs_content_old_add(struct cfs_data *d, uint64_t off, uint64_t end);
void cfs_content_old_del(struct cfs_data *d, uint64_t off, uint64_t end);
/* Stores bytes from the server in those parts of [off, end) that are not valid. */
int cfs_content_fill(struct cfs_data *d, uint64_t off, uint64_t end, const void *buf);
/* The same for a hole. -EOPNOTSUPP: the caller must store zeros. */
int cfs_content_fill_hole(struct cfs_data *d, uint64_t off, uint64_t end);
/* Forgets all content. The cache file must not be in use. */
void cfs_content_drop(struct cfs_data *d);
/* Resets what depends on the content. The cache file goes, unless it has old or stranded bytes. */
void cfs_content_reset(struct cfs_data *d);
/* Call after a write-back has ended. */
void cfs_content_io_end(struct cfs_data *d);
/* Needs no lock. */
bool cfs_content_fits(const struct cfs_data_ctx *g, uint64_t bytes);

/* ---- old.c: the lock stays held ---- */
/* A lease begins: installs its attributes, and revalidates old bytes. */
void cfs_content_begin(struct cfs_data *d, const struct cfs_attr *attr);
/* Like cfs_content_drop(), but keeps what may become valid again. Nothing may be dirty. */
void cfs_content_retain(struct cfs_data *d, bool unchanged); /* nobody waits to change it */
/* The known extents now cover [off, end): old bytes with the same extents become valid, others go. */
void cfs_content_old_match(struct cfs_data *d, uint64_t off, uint64_t end);
/* After a restore from a backup, the names of objects are used again. */
void cfs_content_distrust_objects(struct cfs_data *d);
/* Forgets old bytes, and frees their space. */
void cfs_content_old_discard(struct cfs_data *d, uint64_t off, uint64_t end);

/* ---- evict.c ---- */

/* Evicts if the mount's cache is nearly full. The caller holds no lock. */
void cfs_content_trim(struct cfs_data_ctx *g);
/* The same after cfs_content_write() has failed with @err. Needs the lock, and drops it. */
void cfs_content_make_space(struct cfs_data *d, int err);
/* Forgets what another program has cut off the cache file. False: that was dirty. */
bool cfs_content_repair(struct cfs_data *d);
/* Drops the clean ranges. The cache file must not be in use. */
void cfs_content_drop_clean(struct cfs_data *d);
void cfs_content_punch_clean(struct cfs_data *d, uint64_t off, uint64_t end);
/* Drops them if there are more than CFS_DATA_VALID_RANGES, and the file is not in use. */
void cfs_content_bound_ranges(struct cfs_data *d);
/* Evicts clean data of all inodes down to the goals, in bytes. The caller holds no lock. */
void cfs_content_evict(struct cfs_data_ctx *g, uint64_t cached_goal, uint64_t mem_goal);
/* Evicts only files that are unused since @since_ms. The caller holds no lock. */
void cfs_content_evict_unused(struct cfs_data_ctx *g, uint64_t goal, uint64_t since_ms);
/* As cfs_content_evict(), but spares @d. Drops the lock. */
void cfs_content_evict_others(struct cfs_data *d, uint64_t goal);

/* ---- store.c: changes of the file ---- */

/*
 * Stores a write, and makes it dirty. With @bypass it may go to memory instead of a full cache.
 * 0; -EAGAIN: the lock was dropped, start again; -ENOBUFS: the cache is full; or -errno.
 * The caller keeps @draft for all attempts of one write, and then calls cfs_slab_draft_end().
 */
int cfs_content_write(struct cfs_data *d, const char *bytes, uint64_t size, uint64_t off,
		      bool bypass, struct cfs_slab_draft *draft);
/* These two need content that is not busy. The second is as cfs_attrs_changed(). */
void cfs_content_cut(struct cfs_data *d, uint64_t size);
void cfs_content_changed(struct cfs_data *d, uint64_t off, uint64_t end,
			 const struct cfs_attr *attr);

/* ---- upload.c: for the job that has the inode ---- */

/* Reads bytes of its flight, and may drop the lock. */
int cfs_content_read_flight(struct cfs_data *d, void *buf, uint32_t len, uint64_t off);
/* A descriptor from which the bytes before @end can be sent, until the unpin; or -1. */
int cfs_content_pin(struct cfs_data *d, uint64_t end);
/* These two need no lock. The second returns a reference to the range's first slab, or NULL. */
void cfs_content_unpin(struct cfs_data *d);
struct cfs_cache_slab *cfs_content_slab(struct cfs_data *d, uint64_t off, uint64_t end);
/* A piece of a stream is committed. */
void cfs_content_streamed(struct cfs_data *d, uint64_t off, uint64_t end);
void cfs_content_settle_slabs(struct cfs_data *d);

/* ---- saved.c: clean data that outlives the mount ---- */

/* Opens the cache directory and loads its records. The others follow in this order at unmount. */
int cfs_content_start(struct cfs_data_ctx *g, const char *dir);
void cfs_content_saver_stop(struct cfs_data_ctx *g);
void cfs_content_save_all(struct cfs_data_ctx *g); /* for a bounded time */
void cfs_content_close(struct cfs_data_ctx *g);
/* Verifies restored data that was not sealed, and drops it if it differs. Drops the lock. */
void cfs_content_verify_restored(struct cfs_data *d);
/* Records the cache file if it is clean and has changed since its last record. Drops the lock. */
void cfs_content_save(struct cfs_data *d);

/* ---- admission.c ---- */

/* Records a read. If it was seen, the cache wants these bytes. @zeros: the range is a hole. */
struct cfs_read_past cfs_content_wants(const struct cfs_data *d, uint64_t off, uint64_t end,
				       bool zeros);
/* Whether the file's state lets clean bytes enter the cache. */
bool cfs_content_may_admit(const struct cfs_data *d);
/* Replaces data that is unused since @since_ms, if necessary. The caller holds no lock. */
bool cfs_content_find_room(struct cfs_data_ctx *g, uint64_t bytes, uint64_t since_ms);
/* Whether that is worth trying. Needs no lock. */
bool cfs_content_may_find_room(const struct cfs_data_ctx *g, uint64_t bytes, uint64_t since_ms);
/* Whether there is space for bytes that nobody has asked for. */
bool cfs_content_takes_extra(const struct cfs_data *d);
bool cfs_content_fits_in_memory(const struct cfs_data *d, uint64_t limit);
int cfs_content_move_to_disk(struct cfs_data *d);

/* ---- backlog.c: admitted bytes on their way to the cache's disk ---- */

/* Ends a read. The caller clears @past.seen if the bytes are no longer right. */
void cfs_content_was_read(struct cfs_data *d, const void *buf, uint64_t off, uint64_t end,
			  struct cfs_read_past past);
/* Returns how many of the first bytes of [off, end) it has. Copies those unless @buf is NULL. */
uint64_t cfs_backlog_read(const struct cfs_data *d, void *buf, uint64_t off, uint64_t end);
/* Waits until it is empty, for a second at most, and drops the lock meanwhile. */
void cfs_backlog_wait(struct cfs_data *d);

/* What it has may be outdated. */
static inline void cfs_backlog_cancel(struct cfs_data *d)
{
	if (d->content.backlog)
		d->content.backlog->cancellations++;
}

/* ---- content.c: reading. -ENODATA means that another program has damaged the cache file. ---- */

bool cfs_content_is_in_memory(const struct cfs_data *d);
int cfs_content_read(struct cfs_data *d, void *buf, uint64_t len, uint64_t off);
/* Between these two, no byte is dropped. With @pin, the third one works without the lock. */
int cfs_content_hold(struct cfs_data *d, bool pin);
void cfs_content_release(struct cfs_data *d, bool pin);
int cfs_content_read_pinned(struct cfs_data *d, void *buf, uint64_t len, uint64_t off);

/* ---- salvage.c: keeps data that the cluster lacks ---- */

/* Moves @ranges to the recovery directory, and records their loss. */
void cfs_content_rescue(struct cfs_data *d, const struct cfs_rangeset *ranges, int err,
			const char *why);
void cfs_content_rescue_from(struct cfs_data *d, struct cfs_cachefile *file,
			     const struct cfs_rangeset *ranges, int err, const char *why);
/* The same for pages of a mapping, which the kernel drops. Those of one file share an entry. */
void cfs_content_rescue_pages(struct cfs_data *d, struct cfs_range range, const void *bytes,
			      int err);
/* Before the inode is freed. */
void cfs_content_end_rescue(struct cfs_data *d);
/* May this cache file of an earlier mount hold data that the cluster lacks? Needs no lock. */
bool cfs_content_is_flagged(int fd);
/* 0 if the cache file @fd can be flagged; otherwise warns. Needs no backing file. */
int cfs_content_probe_flag(const struct cfs_data_ctx *g, int fd);
/* The kernel can write the cache file from now on. */
void cfs_content_flag(struct cfs_data *d);
/* Adds the file's path to the flag. Drops the lock. */
void cfs_content_flag_path(struct cfs_data *d);
/* Removes the flag once all is stored. Needs no backing file. */
void cfs_content_unflag(struct cfs_data *d);
/* At mount, without a lock: moves a flagged cache file to the recovery directory. */
bool cfs_content_salvage(const struct cfs_data_ctx *g, int dir, uint64_t ino, int fd);

/* The part of the mount's cached or allocated @bytes that counts towards the cache's limit. */
static inline uint64_t cfs_content_counted(const struct cfs_data_ctx *g, uint64_t bytes)
{
	return bytes - cfs_min(bytes, __atomic_load_n(&g->content.exempt_bytes, __ATOMIC_RELAXED));
}

/* so much can be fetched into the cache without evicting any of it again */
static inline uint64_t cfs_content_cacheable(const struct cfs_data_ctx *g)
{
	return g->p.cache_bytes / 4 * 3;
}

/* bytes that the cache has of it */
static inline uint64_t cfs_content_held(const struct cfs_data *d)
{
	return d->content.valid.bytes - d->content.holes.bytes;
}

/* Does a read or a write-back use the cache file without the lock? */
static inline bool cfs_content_is_busy(const struct cfs_data *d)
{
	return d->content.n_io || cfs_dirty_is_flushing(d);
}

static inline uint64_t cfs_content_total(const struct cfs_data_ctx *g)
{
	return __atomic_load_n(&g->content.cached_bytes, __ATOMIC_RELAXED);
}

static inline const struct cfs_rangeset *cfs_content_valid(const struct cfs_data *d)
{
	return &d->content.valid;
}

static inline uint64_t cfs_content_old_bytes(const struct cfs_data *d)
{
	return d->content.old ? d->content.old->valid.bytes : 0;
}

static inline bool cfs_content_is_empty(const struct cfs_data *d)
{
	return !d->content.valid.n && !d->content.old && !d->content.file.blocks.n;
}

static inline bool cfs_content_has_readers(const struct cfs_data *d)
{
	return d->content.n_io;
}

/* Whether the lease was lost while the content was busy. No new lease begins until that ends. */
static inline bool cfs_content_is_doomed(const struct cfs_data *d)
{
	return d->content.drop_later;
}

static inline bool cfs_content_is_bypassed(const struct cfs_data *d)
{
	return d->content.file.bypass;
}

/* Whether requests have moved as many bytes as the file has. */
static inline bool cfs_content_is_hot(const struct cfs_data *d)
{
	return d->content.heat >= cfs_attrs_size(d);
}

static inline uint64_t cfs_content_on_disk(const struct cfs_data_ctx *g)
{
	return cfs_content_counted(g, __atomic_load_n(&g->store.disk_bytes, __ATOMIC_RELAXED));
}

#endif
