/* SPDX-License-Identifier: MIT */
/*
 * cachefile.h - where the bytes of cached files are: small ones in memory, others in sparse files
 * cachedir/<ino in 16 hex digits>, opened when needed. Which bytes mean something is known to the owner only.
 *
 * A struct cfs_cachefile belongs to one inode. Its owner serialises all calls on it by the inode's lock, except
 * cfs_cachefile_pread() after cfs_cachefile_pin(), which needs no lock. The store (directory, open descriptors,
 * counters) is thread-safe. Bounds: descriptors (least recently used are closed), bytes in memory.
 *
 * Reading, writing and pinning fail with -ENODATA if another program has deleted or truncated the file.
 */
#ifndef CFS_CLIENT_CACHEFILE_H
#define CFS_CLIENT_CACHEFILE_H

#include "base/limit.h"
#include "base/list.h"
#include "client/data/cachefile/slabs.h"

#include <pthread.h>

CFS_LIMIT(CFS_CACHE_MEM_MAX, 65536u, 4096); /* bytes of one file in memory; beyond, it gets a file */
CFS_LIMIT(CFS_CACHE_NEW_MAX, 1u << 20, 4096); /* the same for one that a program writes from its start */
/*
 * Host file systems end at 16 TiB or so, our files do not: bytes from CFS_CACHE_FAR on are kept in slots behind it, one for each
 * CFS_CACHE_FAR_CHUNK of the file that has any. More than CFS_CACHE_FAR_SLOTS of them: -EFBIG.
 */
#define CFS_CACHE_FAR		(12ull << 40)
#define CFS_CACHE_FAR_CHUNK	(1ull << 30)
#define CFS_CACHE_FAR_SLOTS	4095u	/* ext4 ends one block before 16 TiB */

struct cfs_cachestore {
	int dirfd;			/* -1: there is no directory, and only bypassing files exist */
	uint64_t reserve_bytes;		/* set by who opened it: writes that leave less free fail with -ENOSPC */
	pthread_mutex_t lock;		/* lru, n_open; pins and fd of every cache file */
	struct cfs_list lru;		/* open ones, least recently used first */
	unsigned n_open, max_open;
	uint64_t mem_bytes;		/* atomic */
	uint64_t mem_limit;
	bool closing;			/* atomic: the mount ends, and dropping a recorded file leaves it on disk */
	uint64_t block_bytes;		/* of the directory's file system */
	struct cfs_slabs *slabs;	/* set by who opened it, and freed with it; or NULL */
	uint64_t disk_bytes;		/* atomic: sum of all files' `blocks` */
};

struct cfs_cachefile {
	uint64_t ino;
	unsigned char *mem;		/* or */
	uint32_t mem_cap;
	bool on_disk;			/* a file exists */
	bool kept;			/* and stays this one: cfs_cachefile_keep() */
	bool exposed;			/* kept, and applications use it directly: drop and punch leave it alone */
	bool abandoned;			/* applications may still use it after the mount has ended */
	bool flagged;			/* the next mount would salvage it: content/salvage.c */
	bool bypass;			/* the file is a memfd: cfs_cachefile_bypass() */
	bool recorded;			/* unchanged since its record was stored (cache_record.h) */
	uint16_t n_slabs;		/* atomic: their bytes take the place of the file's. None unless on_disk, and not kept */
	uint64_t changes;		/* counts modifications */
	uint64_t length;		/* atomic: the file is at least this long */
	struct cfs_rangeset blocks;	/* disk blocks in use, by the cached file's offsets */
	int fd;				/* -1: not open */
	unsigned pins;
	uint64_t *far;			/* chunk numbers, by slot; NULL: none */
	uint32_t n_far;			/* atomic: readers have no lock */
	struct cfs_list link;
	struct cfs_cache_fill *fill;	/* NULL, or the one that is under way */
};

/* A write of clean bytes that runs without the owner's lock. Every other change of the file waits for it. */
struct cfs_cache_fill {
	const void *bytes;
	uint64_t off, end;
	/* private */
	pthread_mutex_t running;
	uint64_t ino, length, written;
	bool exists;
};

/*
 * @dir: created 0700 if absent; files named like ours are removed. 0 or -errno; -EBUSY: used by another process.
 *       "": there is none.
 * @fd: of dir, and locked already by who opened it; taken over. -1: none
 * @keep: NULL, or says whether a file stays; it gets the file's descriptor for the time of the call
 */
typedef bool cfs_cachestore_keep_fn(void *arg, int dirfd, uint64_t ino, int fd);
int cfs_cachestore_open(struct cfs_cachestore *s, const char *dir, int fd, uint64_t mem_limit, unsigned max_open,
				cfs_cachestore_keep_fn *keep, void *arg);
void cfs_cachestore_close(struct cfs_cachestore *s);	/* no cache file is left */
uint64_t cfs_cachestore_free_bytes(const struct cfs_cachestore *s);	/* UINT64_MAX: unknown */

/* 0: no other open file or mapping of it exists; -EAGAIN: one does; or -errno: its file system cannot tell */
int cfs_cachefile_sole_user(int fd);

void cfs_cachefile_init(struct cfs_cachefile *cf, uint64_t ino);
/* an empty one takes over the recorded file of an earlier mount, which fd refers to */
void cfs_cachefile_adopt(struct cfs_cachestore *s, struct cfs_cachefile *cf, int fd);
/* no content any more; removes the file. Not while pinned */
void cfs_cachefile_drop(struct cfs_cachestore *s, struct cfs_cachefile *cf);
int cfs_cachefile_write(struct cfs_cachestore *s, struct cfs_cachefile *cf, const void *buf, uint64_t len, uint64_t off);
/* bytes never written read as zeros. Under the lock of the owner */
int cfs_cachefile_read(struct cfs_cachestore *s, struct cfs_cachefile *cf, void *buf, uint64_t len, uint64_t off);
/* give the space of [off, off+len) back; its bytes are anything afterwards. Not while pinned */
void cfs_cachefile_punch(struct cfs_cachestore *s, struct cfs_cachefile *cf, uint64_t off, uint64_t len);

/* Extends the memory of a new file for a write, if that follows the earlier ones and memory is not short */
void cfs_cachefile_keep_in_memory(struct cfs_cachestore *s, struct cfs_cachefile *cf, uint64_t off, uint64_t end);

/* One thread calls these three in turn, the second without the owner's lock. False: this file takes no fill now */
bool cfs_cachefile_fill_begin(struct cfs_cachefile *cf, struct cfs_cache_fill *fill);
void cfs_cachefile_fill_run(const struct cfs_cachestore *s, struct cfs_cache_fill *fill);
/* True: all bytes were written, and the file has not changed since */
bool cfs_cachefile_fill_end(struct cfs_cachestore *s, struct cfs_cachefile *cf, struct cfs_cache_fill *fill);
/* Waits for the disk write of a fill, if one is under way, and makes its end fail */
void cfs_cachefile_overtake_fill(struct cfs_cachestore *s, struct cfs_cachefile *cf);
#define CFS_CACHE_NAME_LEN 16
void cfs_cachefile_name(uint64_t ino, char name[CFS_CACHE_NAME_LEN + 1]);

/* Until it is dropped, a cache file that is not on disk lives in a memfd. 0 or -errno */
int cfs_cachefile_bypass(struct cfs_cachestore *s, struct cfs_cachefile *cf);
/* The same for one that is on disk, also while it is pinned. 0 or -errno */
int cfs_cachefile_evacuate(struct cfs_cachestore *s, struct cfs_cachefile *cf);
/* The first bytes of an empty one stay in memory even beyond mem_limit, until eviction. 0 or -ENOMEM */
int cfs_cachefile_force_memory(struct cfs_cachestore *s, struct cfs_cachefile *cf, uint32_t bytes);
/* Moves the bytes from memory to a file, or creates an empty one. 0 or -errno */
int cfs_cachefile_ensure_file(struct cfs_cachestore *s, struct cfs_cachefile *cf);
/* Was it deleted or truncated? The bytes before *ret_intact remain */
bool cfs_cachefile_damaged(struct cfs_cachestore *s, struct cfs_cachefile *cf, uint64_t *ret_intact);
/* Accept that only those remain */
void cfs_cachefile_shrunk(struct cfs_cachestore *s, struct cfs_cachefile *cf, uint64_t intact);
/* The kernel has written [off, end) of a kept one */
void cfs_cachefile_wrote(struct cfs_cachestore *s, struct cfs_cachefile *cf, uint64_t off, uint64_t end);

/*
 * Somebody beside us has the file, by its descriptor cf->fd: from now on it exists, is open, and stays this one, even without content,
 * until cfs_cachefile_let_go(). 0 or -errno
 */
int cfs_cachefile_keep(struct cfs_cachestore *s, struct cfs_cachefile *cf);
void cfs_cachefile_let_go(struct cfs_cachestore *s, struct cfs_cachefile *cf);
/* Makes [off, end) a hole. 0; -EOPNOTSUPP: its disk has no holes; or -errno */
int cfs_cachefile_zero(struct cfs_cachestore *s, struct cfs_cachefile *cf, uint64_t off, uint64_t end);
/* a kept one ends at `size` <= CFS_CACHE_FAR; what it grows by reads as zeros. 0 or -errno */
int cfs_cachefile_resize(struct cfs_cachestore *s, struct cfs_cachefile *cf, uint64_t size);

/* 0: it is in a file, whose descriptor stays open until unpin; -EAGAIN: it is in memory; or -errno */
int cfs_cachefile_pin(struct cfs_cachestore *s, struct cfs_cachefile *cf);
void cfs_cachefile_unpin(struct cfs_cachestore *s, struct cfs_cachefile *cf);
/* of the file alone: a kept one, or one without slabs */
int cfs_cachefile_pread(struct cfs_cachefile *cf, void *buf, uint64_t len, uint64_t off);
/* the same for any that is pinned */
int cfs_cachefile_read_pinned(struct cfs_cachestore *s, struct cfs_cachefile *cf, void *buf, uint64_t len, uint64_t off);

/* A reference to its first slab with bytes in [off, end), or NULL. Needs no lock */
struct cfs_cache_slab *cfs_cachefile_slab(struct cfs_cachestore *s, const struct cfs_cachefile *cf, uint64_t off, uint64_t end);
/* How many new slabs cfs_cachefile_append() needs for this write */
unsigned cfs_cachefile_slabs_needed(struct cfs_cachestore *s, const struct cfs_cachefile *cf, uint64_t len, uint64_t off);
/* Writes to slabs, where none has these bytes yet. Returns how many of the first bytes it has taken */
uint64_t cfs_cachefile_append(struct cfs_cachestore *s, struct cfs_cachefile *cf, const void *buf, uint64_t len, uint64_t off);
/* Begins a draft of as much of a write as one slab takes. False: slabs cannot take the write */
bool cfs_cachefile_draft(struct cfs_cachestore *s, struct cfs_cachefile *cf, struct cfs_slab_draft *draft,
			 uint64_t len, uint64_t off);
/* Appends the draft's bytes. False: the file has changed there since, and they must be written again */
bool cfs_cachefile_publish(struct cfs_cachestore *s, struct cfs_cachefile *cf, struct cfs_slab_draft *draft);
/* Moves the slabs that have bytes in [off, end) to the file. 0 or -errno */
int cfs_cachefile_spill_slabs(struct cfs_cachestore *s, struct cfs_cachefile *cf, uint64_t off, uint64_t end);

#endif
