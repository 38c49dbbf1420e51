// SPDX-License-Identifier: MIT
/* kept_listings.c - see kept_listings.h. */
#include "client/fuse/entries/kept_listings.h"

#include "base/hash.h"
#include "client/fuse/adapter.h"
#include "client/fuse/entries/notify.h"

#include <fcntl.h>
#include <linux/fuse.h>
#include <string.h>
#include <unistd.h>

#define LOAD(field) __atomic_load_n(&(field), __ATOMIC_SEQ_CST)
#define STORE(field, value) __atomic_store_n(&(field), value, __ATOMIC_SEQ_CST)

static struct cfs_kept_listing *slot_of(const struct cfs_client *c, uint64_t dir)
{
	return &c->kernel->listings[cfs_hash_u64(dir) % CFS_KEPT_LISTINGS];
}

/*
 * With short entry timeouts, a kept listing would cost a LOOKUP for each entry. A successor would
 * not know which files use a copy. The NFS server, which opens without O_DIRECTORY, seeks for each
 * request, and the kernel searches its copy from the start for that.
 */
static bool may_keep(struct cfs_client *c, int flags)
{
	return !cfs_client_entry_max_ms(c) && !c->persist && (flags & O_DIRECTORY);
}

struct cfs_kept_listing *cfs_kept_listing_open(struct cfs_client *c, uint64_t dir,
					       struct fuse_file_info *fi)
{
	struct cfs_kept_listing *kept = slot_of(c, dir);
	uint64_t unused = 0, stamp;

	fi->keep_cache = 1; /* A file that bypasses the copy leaves it alone. */
	if (!may_keep(c, fi->flags) ||
	    !__atomic_compare_exchange_n(&kept->open_dir, &unused, dir, false, __ATOMIC_SEQ_CST,
					 __ATOMIC_SEQ_CST))
		return NULL;
	/* A recall has either changed the stamp by now, or will find the slot in use. */
	stamp = cfs_op_stamp(c, dir);
	if (!stamp) {
		cfs_kept_listing_close(kept);
		return NULL;
	}
	fi->cache_readdir = 1;
	if (LOAD(kept->dir) != dir || LOAD(kept->stamp) != stamp ||
	    cfs_boot_ns() >= LOAD(kept->until_ns)) {
		fi->keep_cache = 0;
		STORE(kept->dir, dir);
		STORE(kept->stamp, stamp);
		STORE(kept->until_ns, cfs_op_ttl(c, dir).until_ns);
		STORE(kept->end_cookie, 0);
		STORE(kept->tail_bytes, 0);
	}
	return kept;
}

/* The kernel appends an entry that follows its copy, and splits none between pages. */
void cfs_kept_listing_add(struct cfs_kept_listing *kept, uint64_t after_cookie,
			  const struct cfs_listed *item)
{
	uint64_t bytes, tail_bytes;

	if (!kept || LOAD(kept->end_cookie) != after_cookie)
		return;
	bytes = FUSE_DIRENT_ALIGN(FUSE_NAME_OFFSET + strlen(item->name));
	tail_bytes = LOAD(kept->tail_bytes) + bytes;
	STORE(kept->tail_bytes, tail_bytes > (uint64_t)getpagesize() ? bytes : tail_bytes);
	STORE(kept->end_cookie, item->cookie);
}

void cfs_kept_listing_fill(struct cfs_client *c, struct cfs_kept_listing *kept,
			   const struct cfs_listing *reply)
{
	uint64_t dir;

	if (!kept)
		return;
	dir = LOAD(kept->dir);
	if (reply->stamp != LOAD(kept->stamp) || reply->stamp != cfs_op_stamp(c, dir))
		STORE(kept->stamp, 0);
	if (reply->lacks_attrs) /* The next listing may bring them. */
		STORE(kept->until_ns, 0);
	/* If the last page is full, the kernel takes a seek to a removed entry for the end. */
	if (!reply->n_added && LOAD(kept->tail_bytes) == (uint64_t)getpagesize())
		STORE(kept->stamp, 0);
	/* An empty reply completes the copy, and rewinddir(3) would use it without asking. */
	if (!reply->n_added && !LOAD(kept->stamp))
		cfs_kept_listing_drop(c, dir);
}

void cfs_kept_listing_close(struct cfs_kept_listing *kept)
{
	if (kept)
		STORE(kept->open_dir, 0);
}

void cfs_kept_listing_abandon(struct cfs_kept_listing *kept)
{
	if (kept)
		STORE(kept->stamp, 0);
	cfs_kept_listing_close(kept);
}

void cfs_kept_listing_drop(struct cfs_client *c, uint64_t ino)
{
	const uint64_t node = cfs_node_of_ino(c, ino);

	if (ino && LOAD(slot_of(c, ino)->open_dir) == ino && c->kernel->se)
		cfs_notify_check("a listing",
				 fuse_lowlevel_notify_inval_inode(c->kernel->se, node, 0, 0));
}

static void drop_one(void *client, uint64_t ino)
{
	cfs_kept_listing_drop(client, ino);
}

void cfs_kept_listings_drop_all(struct cfs_client *c)
{
	if (c->kernel) /* The simulator has another front end. */
		cfs_inodes_walk(c, drop_one, c);
}
