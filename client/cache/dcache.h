/* SPDX-License-Identifier: MIT */
/*
 * dcache.h - names (present and absent) and attributes that this client may keep under its leases.
 *
 * It answers the kernel when the kernel's own timeout ran out under a renewed lease, and it remembers
 * until when the kernel was told that it may keep a name, so that a break knows what to invalidate. An
 * entry is only ever inserted with the generation of the request that brought it (leasecheck.h), so what a break
 * touched meanwhile does not get in. Names and attributes stand under the epoch of their directory: ending a
 * directory's lease is one change. Whether the session's deadline is still ahead is the caller's business.
 *
 * Thread-safe; sharded by hash, a mutex per shard, held for no longer than a look-up. Bounded: each shard
 * drops its least recently used entry when full.
 */
#ifndef CFS_CLIENT_DCACHE_H
#define CFS_CLIENT_DCACHE_H

#include "client/cache/leasecheck.h"

#define CFS_DCACHE_PARTS 64u

struct cfs_accel_maps;
struct cfs_atime_item;
struct cfs_bpf_gate;
struct cfs_dcache;
struct cfs_paths;

/* A directory entry that the kernel may hold or, if name is NULL, the attributes of ino. */
struct cfs_dcache_item {
	uint64_t dir;
	uint64_t ino;			/* 0: absent, or unknown */
	uint64_t kernel_until;
	const char *name;		/* borrowed, not terminated */
	size_t len;
	bool is_dir;
};

/** cfs_dcache_create() - @max_entries: names, attributes and directories together. 0 or -ENOMEM */
int cfs_dcache_create(size_t max_entries, const struct cfs_breaks *breaks, struct cfs_dcache **ret_dc);
void cfs_dcache_destroy(struct cfs_dcache *dc);
/* what is here, and every change from now on, stands in the maps of accel.h, too; they live longer than this */
void cfs_dcache_mirror(struct cfs_dcache *dc, struct cfs_accel_maps *maps);
/*
 * a directory that is asked for stands in those maps as well: they are smaller, and may have dropped it to make room, which took
 * all below it from who answers from them
 */
void cfs_dcache_mirror_dir(struct cfs_dcache *dc, uint64_t dir);
/*
 * The same for a name, or attributes, that were found here: who answers from those maps was asked first, and did not know. Nothing is
 * done where a change of our own is under way, which is why he was silent
 */
void cfs_dcache_mirror_name(struct cfs_dcache *dc, uint64_t dir, const char *name, size_t len);
void cfs_dcache_mirror_attr(struct cfs_dcache *dc, uint64_t ino);
/* a program that answers from those maps notes here until when the kernel may keep what it said; before any other call */
void cfs_dcache_gate(struct cfs_dcache *dc, const struct cfs_bpf_gate *gate);

/* The last known entry of each inode (paths.h). Nothing that drops cached entries affects it. */
struct cfs_paths *cfs_dcache_paths(const struct cfs_dcache *dc);
/* The server reported that (dir, name) leads to this inode. Call it after any cfs_dcache_put_name(). */
void cfs_dcache_seen(struct cfs_dcache *dc, uint64_t dir, const char *name, size_t len,
		     const struct cfs_attr *attr);

enum cfs_dcache_hit { CFS_DC_MISS = 0, CFS_DC_PRESENT, CFS_DC_ABSENT };
/**
 * cfs_dcache_name() - look a name up.
 * @kernel_until: boot time until which the kernel will keep the answer (0: it is not told)
 * @ret_ino: with CFS_DC_PRESENT
 */
enum cfs_dcache_hit cfs_dcache_name(struct cfs_dcache *dc, uint64_t dir, const char *name, size_t len,
				    uint64_t kernel_until, uint64_t *ret_ino);
/* of the lease on a directory; no two have had the same. 0: it is not held */
uint64_t cfs_dcache_dir_epoch(struct cfs_dcache *dc, uint64_t dir);
/* attributes of ino, if kept */
bool cfs_dcache_attr(struct cfs_dcache *dc, uint64_t ino, struct cfs_attr *ret_attr);
/* Identifies the cached attributes of ino: once they change or leave the cache, it never comes back. 0: there are none. */
uint64_t cfs_dcache_stamp(struct cfs_dcache *dc, uint64_t ino);

/*
 * A directory is *whole* while every name in it stands here: then a name that does not is absent, and nobody need be asked.
 * It ends when any of its names is dropped, or falls out of the cache.
 */

/** cfs_dcache_whole_begin() - before the first request of a listing. Return: for cfs_dcache_put_whole() */
uint64_t cfs_dcache_whole_begin(const struct cfs_dcache *dc, uint64_t dir);
/**
 * cfs_dcache_put_whole() - all names of dir have been put; of a directory that was just made there are none.
 * @since: call.break_gen of the first request of the listing, or of the one that made it
 * @begun: cfs_dcache_whole_begin() before that request; of a directory just made, when its reply is here
 * Return: false when its lease is not held, or a name of it was touched meanwhile.
 */
bool cfs_dcache_put_whole(struct cfs_dcache *dc, uint64_t dir, uint64_t since, uint64_t begun);

/* ino 0: absent. `since`: call.break_gen. false: not kept, as it was touched meanwhile or there are too many ghosts (dcache.c) */
bool cfs_dcache_put_name(struct cfs_dcache *dc, uint64_t dir, const char *name, size_t len, uint64_t ino,
			 uint64_t since, uint64_t kernel_until);
bool cfs_dcache_put_attr(struct cfs_dcache *dc, const struct cfs_attr *attr, uint64_t since);
/* Advances the cached access time, if the attributes are of that version. Their stamp stays. */
bool cfs_dcache_update_atime(struct cfs_dcache *dc, const struct cfs_atime_item *stored);
/* Evicts the attributes of live regular files from the next of CFS_DCACHE_PARTS parts. */
void cfs_dcache_expire_files(struct cfs_dcache *dc);
/* Begin or end a period in which attributes of ino, and of inodes with the same hash, are not put. Calls nest. */
void cfs_dcache_refuse_attr(struct cfs_dcache *dc, uint64_t ino, bool refuse);

/*
 * The clock by which the kernel's timeouts end. A timeout starts only when its caller runs, so this clock is held back while one that
 * was given at @given_ns or later may have started late, or not at all.
 */
void cfs_dcache_hold_kernel_clock(struct cfs_dcache *dc, uint64_t given_ns);
uint64_t cfs_dcache_kernel_ns(const struct cfs_dcache *dc);
/* cfs_lease_kernel_keeps() by that clock */
bool cfs_dcache_kernel_keeps(const struct cfs_dcache *dc, uint64_t until_ns);

/* What the kernel may hold under this name, whether or not a lease still covers it. */
struct cfs_dcache_item cfs_dcache_peek_name(struct cfs_dcache *dc, uint64_t dir, const char *name, size_t len);
/** cfs_dcache_drop_name() - forget it here; the kernel may know it still. */
void cfs_dcache_drop_name(struct cfs_dcache *dc, uint64_t dir, const char *name, size_t len);
/**
 * cfs_dcache_recall_name() - forget it here, and then tell the kernel to forget it.
 * Return: as cfs_dcache_peek_name().
 */
struct cfs_dcache_item cfs_dcache_recall_name(struct cfs_dcache *dc, uint64_t dir, const char *name, size_t len);
void cfs_dcache_drop_attr(struct cfs_dcache *dc, uint64_t ino);
/* the same, and if the inode's own lease governed them, that has been returned */
void cfs_dcache_returned_attr(struct cfs_dcache *dc, uint64_t ino);
/**
 * cfs_dcache_drop_dir() - the directory's lease has ended: forget all names and attributes under it.
 * Return: until when the kernel may keep its names; UINT64_MAX when that is not known.
 */
uint64_t cfs_dcache_drop_dir(struct cfs_dcache *dc, uint64_t dir);
/* Forget the absent names of a directory, and that it is whole. The kernel may know them still: see cfs_dcache_walk_absent(). */
void cfs_dcache_drop_absent(struct cfs_dcache *dc, uint64_t dir);
/* everything of the metadata shard `mds`. lost: its leases have ended, too */
void cfs_dcache_drop_all(struct cfs_dcache *dc, uint32_t mds, bool lost);

/**
 * cfs_dcache_walk_dir() - tell everything that stands under a directory, or stood there until its lease ended: that is told
 * once, and forgotten afterwards.
 * @dir: 0: all directories, and only names that were already dropped are forgotten
 * @names: names, too, of those that the kernel may keep; false: they are neither told nor forgotten
 * @fn: called without any lock held
 */
typedef void (*cfs_dcache_walk_fn)(void *arg, const struct cfs_dcache_item *item);
void cfs_dcache_walk_dir(struct cfs_dcache *dc, uint64_t dir, bool names, cfs_dcache_walk_fn fn, void *arg);
/* the same for the absent names alone */
void cfs_dcache_walk_absent(struct cfs_dcache *dc, uint64_t dir, cfs_dcache_walk_fn fn, void *arg);
/* the same with dir 0 and names, for one metadata shard */
void cfs_dcache_walk_mds(struct cfs_dcache *dc, uint32_t mds, cfs_dcache_walk_fn fn, void *arg);
/* all inodes with attributes kept */
void cfs_dcache_walk_attrs(struct cfs_dcache *dc, void (*fn)(void *arg, uint64_t ino), void *arg);
/* files that govern their own attributes: those that are here, or the `evicted` ones that the kernel may still have */
void cfs_dcache_walk_own_attrs(struct cfs_dcache *dc, bool evicted, void (*fn)(void *arg, uint64_t ino), void *arg);
/* all directories under a lease, evicted ones included, for RECLAIM. fn must not use the cache */
void cfs_dcache_walk_dirs(struct cfs_dcache *dc, void (*fn)(void *arg, uint64_t dir), void *arg);
/*
 * For people: names that inodes have, or had a moment ago; `which` is the index in inos (zeros are passed over). Looks at the whole
 * cache; fn is called under a lock.
 */
typedef void (*cfs_dcache_named_fn)(void *arg, unsigned which, uint64_t dir, const char *name, size_t len);
void cfs_dcache_names_of(struct cfs_dcache *dc, const uint64_t *inos, unsigned n, cfs_dcache_named_fn fn, void *arg);
/**
 * cfs_dcache_evicted_dirs() - directories that fell out of the cache, and whose names and attributes the kernel can no longer hold:
 * their leases may be returned. They are told once.
 * @mds: their metadata shard
 * @now_ns: before a reply barrier, so that the answers from directories that were evicted until then are noted in the gate
 * @pos: 0 at first; then what it was left at, for the next ones
 * Return: how many, at most max; 0: there are no more for now.
 */
unsigned cfs_dcache_evicted_dirs(struct cfs_dcache *dc, uint32_t mds, uint64_t now_ns, size_t *pos, uint64_t *ret_dirs, unsigned max);
/* the same of files that govern their own attributes, which the kernel may still have */
unsigned cfs_dcache_evicted_files(struct cfs_dcache *dc, uint32_t mds, uint64_t *ret_inos, unsigned max);

struct cfs_dcache_stat {
	uint64_t names, attrs, dirs, hits, misses, absent_hits, evictions, refused;
	uint64_t whole_hits;		/* of absent_hits: names that nobody had asked for before */
};
void cfs_dcache_stat(struct cfs_dcache *dc, struct cfs_dcache_stat *ret);

#endif
