// SPDX-License-Identifier: MIT
/* op_dir.c - FUSE handlers for open directories. */
#include "client/cache/numbering.h"
#include "client/core/persist.h"
#include "client/fuse/adapter.h"
#include "client/fuse/entries/kept_listings.h"
#include "client/fuse/snapshot/frozen.h"

struct dirents {
	struct cfs_listing listing;
	struct cfs_op *op;
	char *buf;
	size_t size, used;
	struct cfs_kept_listing *kept;
	uint64_t cookie; /* after which the next entry comes */
};

static struct cfs_kept_listing *kept_of(struct cfs_fh *fh)
{
	return __atomic_load_n(&cfs_fuse_fh(fh)->listing, __ATOMIC_ACQUIRE);
}

static void set_kept(struct cfs_fh *fh, struct cfs_kept_listing *kept)
{
	__atomic_store_n(&cfs_fuse_fh(fh)->listing, kept, __ATOMIC_RELEASE);
}

/*
 * To resolve the handle of a directory, the kernel searches its parent's listing for the name
 * (get_name() in fs/exportfs/expfs.c). Any other reader has O_DIRECTORY or O_LARGEFILE.
 */
static bool searches_name(const struct cfs_fh *fh)
{
	return fh->flags == O_RDONLY;
}

static void op_opendir(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	struct cfs_op op = cfs_fuse_begin(req);
	const struct cfs_pst_fh record = { .ino = ino,
					   .flags = (uint32_t)fi->flags,
					   .kind = CFS_PST_DIR,
					   .unique = cfs_thread_unique(op.t) };
	struct cfs_fh *fh;
	const int err = cfs_frozen_of(op.c) ? ENOSYS : cfs_fs_opendir(&op, ino, fi->flags, &fh);

	if (err) {
		cfs_fuse_status(&op, err);
		return;
	}
	fi->fh = fh->id;
	fi->keep_cache = searches_name(fh); /* it neither uses nor drops the kernel's copy */
	set_kept(fh, searches_name(fh) ? NULL : cfs_kept_listing_open(op.c, ino, fi));
	cfs_persist_fh_offer(op.c->persist, fh->id, &record);
	cfs_op_finish(&op);
	if (fuse_reply_open(req, fi)) { /* interrupted: no RELEASEDIR will come */
		cfs_kept_listing_abandon(kept_of(fh));
		cfs_fh_put(op.c, fh);
	} else {
		cfs_persist_fh_opened(op.c->persist, fi->fh);
	}
	cfs_op_end(&op);
}

static void op_releasedir(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	struct cfs_op op = cfs_fuse_begin(req);
	struct cfs_fh *fh = cfs_fuse_released(&op, fi);

	(void)ino;
	if (!fh)
		return;
	cfs_kept_listing_close(kept_of(fh));
	cfs_fuse_close(&op, fh);
}

static bool fits(const struct cfs_listing *listing, const char *name)
{
	const struct dirents *d = (const struct dirents *)listing;
	fuse_req_t req = cfs_fuse_req(d->op);
	const size_t needed = listing->plus ? fuse_add_direntry_plus(req, NULL, 0, name, NULL, 0) :
					      fuse_add_direntry(req, NULL, 0, name, NULL, 0);

	return needed <= d->size - d->used;
}

/* Without a lease, a listed size may lack another mount's cached writes. */
static bool may_shrink_open_file(struct cfs_client *c, const struct cfs_entry *entry)
{
	struct cfs_inode *inode =
		entry->attr_timeout > 0 ? NULL : cfs_inode_find(c, cfs_attr_ino(&entry->attr));
	const bool shared = inode && cfs_kcopy_is_shared(inode);

	cfs_inode_put(c, inode);
	return shared;
}

static void add(struct cfs_listing *listing, const struct cfs_listed *item)
{
	struct dirents *d = (struct dirents *)listing;
	/* With node id 0 the kernel uses an entry for the listing only. */
	struct fuse_entry_param e = { .attr = { .st_ino = cfs_reported_ino(item->ino),
						.st_mode = item->mode } };
	fuse_req_t req = cfs_fuse_req(d->op);
	const size_t room = d->size - d->used;
	char *at = d->buf + d->used;

	cfs_kept_listing_add(d->kept, d->cookie, item);
	d->cookie = item->cookie;
	if (item->entry && !may_shrink_open_file(d->op->c, item->entry)) {
		struct cfs_entry entry = *item->entry;

		cfs_stored_size_offer(d->op->c, &entry);
		e = cfs_fuse_entry_param(d->op, &entry);
	}
	if (listing->plus)
		d->used +=
			fuse_add_direntry_plus(req, at, room, item->name, &e, (off_t)item->cookie);
	else
		d->used +=
			fuse_add_direntry(req, at, room, item->name, &e.attr, (off_t)item->cookie);
}

/* `.snap` is no entry, but the handles below it need its name. It takes the place of ".". */
static void add_snapdir(struct cfs_listing *listing, uint64_t dir)
{
	add(listing, &(struct cfs_listed){ .name = CFS_SNAPDIR_NAME,
					   .ino = cfs_ino_in_slot(dir, CFS_SLOT_SNAPDIR),
					   .mode = S_IFDIR,
					   .cookie = CFS_COOKIE_DOT });
}

static void list(fuse_req_t req, size_t size, off_t off, const struct fuse_file_info *fi, bool plus)
{
	struct cfs_op op = cfs_fuse_begin(req);
	struct cfs_fh *fh = cfs_fuse_file(&op, fi);
	struct dirents d = {
		.listing = { .plus = plus, .speculative = true, .fits = fits, .add = add },
		.op = &op,
		.size = cfs_min(size, (size_t)CFS_BODY_MAX)
	};
	int err = 0;

	if (!fh)
		return;
	d.kept = kept_of(fh);
	d.cookie = (uint64_t)off;
	d.buf = cfs_thread_io_buf(op.t);
	if (!off && searches_name(fh) && !cfs_ino_is_view(fh->i->ino))
		add_snapdir(&d.listing, fh->i->ino);
	else
		err = cfs_fs_readdir(&op, fh, (uint64_t)off, &d.listing);
	err = cfs_frozen_check(&op, fh->i->ino, err);
	if (err) {
		cfs_fuse_status(&op, err);
		return;
	}
	cfs_kept_listing_fill(op.c, d.kept, &d.listing);
	cfs_op_finish(&op);
	fuse_reply_buf(req, d.buf, d.used);
	cfs_op_end(&op);
}

static void op_readdir(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off,
		       struct fuse_file_info *fi)
{
	(void)ino;
	list(req, size, off, fi, false);
}

static void op_readdirplus(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off,
			   struct fuse_file_info *fi)
{
	(void)ino;
	list(req, size, off, fi, true);
}

void cfs_fuse_dir_ops(struct fuse_lowlevel_ops *ops)
{
	ops->opendir = op_opendir;
	ops->readdir = op_readdir;
	ops->readdirplus = op_readdirplus;
	ops->releasedir = op_releasedir;
}
