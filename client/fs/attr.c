// SPDX-License-Identifier: MIT
/* attr.c - getattr and setattr. */
#include "base/errname.h"
#include "base/log.h"
#include "client/cache/paths.h"
#include "client/core/placement.h"
#include "client/data/data_coherence.h"
#include "client/fs/ahead/prefetch.h"
#include "client/fs/atime/queue.h"
#include "client/fs/fs.h"
#include "client/fs/lock/lockstate.h"
#include "client/fs/order.h"
#include "client/fs/privs.h"
#include "client/fs/removed.h"

#include <time.h>

/* ---- getattr -------------------------------------------------------------------------------- */
struct found {
	struct cfs_attr attr;
	uint32_t valid;
	uint64_t since;
};

static int ask_attr(struct cfs_op *op, uint64_t ino, struct found *f)
{
	struct cfs_ino_req body = { .ino = cfs_cpu_to_le64(ino) };
	struct cfs_attr_rep rep;
	struct cfs_op_req r = { .opcode = CFS_OP_GETATTR,
				.fixed = &body,
				.fixed_len = sizeof(body),
				.rep = &rep,
				.rep_max = sizeof(rep) };
	int rc = cfs_op_call_want(op, &r, sizeof(rep));

	if (rc)
		return rc;
	if (cfs_attr_ino(&rep.attr) != ino)
		return -EPROTO;
	f->attr = rep.attr;
	f->valid = cfs_le32_to_cpu(rep.valid);
	f->since = r.break_gen;
	return 0;
}

int cfs_op_getattr(struct cfs_op *op, uint64_t ino, struct cfs_attr *ret_attr)
{
	struct cfs_ttl ttl = cfs_op_ttl(op->c, ino);
	struct found f = { .valid = 0 };
	int rc;

	if (ttl.until_ns && cfs_dcache_attr(op->c->dcache, ino, ret_attr))
		return 0;
	rc = ask_attr(op, ino, &f);
	if (rc)
		return cfs_op_errno_stale(rc);
	ttl = cfs_op_ttl(op->c, ino);
	cfs_op_keep_attr(op->c, &f.attr, f.valid, f.since, &ttl);
	*ret_attr = f.attr;
	return 0;
}

static void tell_size(struct cfs_client *c, struct cfs_fh *fh, const struct cfs_attr *attr)
{
	struct cfs_attr copy = *attr;

	if (!fh || fh->dir || !S_ISREG(cfs_le32_to_cpu(attr->mode)))
		return;
	cfs_op_overlay(c, &copy);
	cfs_front(c)->size_known(c, fh, cfs_le64_to_cpu(copy.size));
}

/* The directory in which a listing is likely to have shown the inode, or 0. */
static uint64_t listed_in(struct cfs_client *c, const struct cfs_attr *attr)
{
	struct cfs_path_entry entry;

	if (attr->parent)
		return cfs_le64_to_cpu(attr->dotdot ? attr->dotdot : attr->parent);
	if (!cfs_paths_get(cfs_dcache_paths(c->dcache), cfs_attr_ino(attr), &entry))
		return 0;
	return entry.parent;
}

/* `removed`: an inode that was removed a moment ago is still found */
static int find_attr(struct cfs_op *op, uint64_t ino, struct cfs_fh *fh, bool removed,
		     struct cfs_entry *e)
{
	struct cfs_client *c = op->c;
	struct cfs_ttl ttl = cfs_op_ttl(c, ino);
	struct found f = { .valid = 0 };
	int rc;

	e->entry_timeout = 0;
	if (ttl.until_ns) {
		if (fh && cfs_dcache_attr(c->dcache, ino, &f.attr))
			tell_size(c, fh, &f.attr);
		cfs_op_guard(op);
		if (cfs_dcache_attr(c->dcache, ino, &f.attr)) {
			cfs_count(c, dc_getattr);
			e->attr_timeout = ttl.seconds;
			cfs_front(c)->cache.given_attr(c, &f.attr, ttl.until_ns);
			cfs_op_deliver(c, &f.attr, e);
			op->after.mirror_ino = fh ? 0 : ino; /* else it is for the daemon, always */
			return 0;
		}
		cfs_op_unguard(op);
	}
	rc = ask_attr(op, ino, &f);
	if ((rc == ENOENT || rc == ESTALE) && removed && cfs_removed_attr(c, ino, &f.attr)) {
		f.valid = 0;
		rc = 0;
	}
	if (rc)
		return cfs_op_errno_stale(rc);
	if (!fh && ttl.until_ns && (f.valid & CFS_V_ATTR))
		cfs_prefetch_attr_missed(c, listed_in(c, &f.attr));
	tell_size(c, fh, &f.attr);
	cfs_op_guard(op);
	ttl = cfs_op_ttl(c, ino);
	cfs_op_entry(c, &f.attr, f.valid, f.since, &ttl, e);
	return 0;
}

#define GETATTR_MAX_TRIES 8

int cfs_fs_getattr(struct cfs_op *op, uint64_t ino, struct cfs_fh *fh, struct cfs_entry *e)
{
	/* A closed file's state ends with its lease, and its count would start again. */
	struct cfs_data *d = cfs_data_find(op->c, ino);

	for (unsigned tries = 1;; tries++) {
		const uint32_t seq = cfs_data_exclusive_seq(op->c, ino);
		const int err = find_attr(op, ino, fh, true, e);

		if (err || seq == cfs_data_exclusive_seq(op->c, ino) ||
		    tries == GETATTR_MAX_TRIES) {
			cfs_data_put(d);
			return err;
		}
		/*
		 * Writes that the server's reply lacked may have been flushed since, so that nothing
		 * added them. If only the quota allowance changed, the flush can race with the next try.
		 */
		cfs_op_unguard(op);
	}
}

int cfs_fs_resolve(struct cfs_op *op, uint64_t ino, struct cfs_entry *e)
{
	return find_attr(op, ino, NULL, false, e);
}

/* ---- setattr ------------------------------------------------------------------------------------ */

static struct cfs_time time_of(const struct timespec *ts)
{
	return (struct cfs_time){ .sec = cfs_cpu_to_le64((uint64_t)ts->tv_sec),
				  .nsec = cfs_cpu_to_le32((uint32_t)ts->tv_nsec) };
}

/* Return: 0 or -errno. @ret_attr has no inode number if the server was not asked. */
static int resize_data(struct cfs_op *op, struct cfs_data *d, const struct cfs_setattr *set,
		       struct cfs_attr *ret_attr)
{
	const uint32_t loss_mark = cfs_data_loss_mark(d);
	int rc = cfs_data_setsize(d, set->size, false, ret_attr);

	if (rc)
		return rc;
	if (!set->sync || ret_attr->ino || cfs_data_pass(d))
		return -cfs_op_settle(op, d, loss_mark);
	rc = cfs_data_flush(d);
	return rc ? rc : cfs_data_lost_since(d, loss_mark);
}

/*
 * The size alone, by the data path, which knows whether the server must be asked. *f gets the attributes after it.
 * Return: 0 or errno.
 */
static int set_size(struct cfs_op *op, uint64_t ino, const struct cfs_setattr *set,
		    struct cfs_fh *fh, struct found *f)
{
	struct cfs_attr attr = { .ino = 0 };
	struct cfs_client *c = op->c;
	struct cfs_data *d = NULL;
	int rc = 0;

	if (set->size > CFS_FILE_SIZE_MAX)
		return EFBIG;
	if (!fh || !fh->i->data) {
		rc = cfs_op_getattr(op, ino, &attr);
		if (rc)
			return rc;
		if (!S_ISREG(cfs_le32_to_cpu(attr.mode)))
			return S_ISDIR(cfs_le32_to_cpu(attr.mode)) ? EISDIR : EINVAL;
		if (cfs_le32_to_cpu(attr.flags) & CFS_IF_IMMUTABLE)
			return EPERM;
		(void)cfs_inode_is_open(c, ino); /* the BPF program's descriptors are adopted */
		d = cfs_data_get(c, &attr);
		if (!d)
			return ENOMEM;
		attr.ino = 0;
	}
	cfs_lockstate_await_release(c);
	rc = cfs_order_truncation(op, d ? d : fh->i->data, ino, set->size);
	if (!rc)
		rc = resize_data(op, d ? d : fh->i->data, set, &attr);
	if (d)
		cfs_data_put(d);
	if (rc)
		return cfs_op_errno(rc);
	if (!attr.ino) /* a local matter: what the server said before still stands below it */
		return cfs_op_getattr(op, ino, &f->attr);
	f->attr = attr;
	cfs_client_note(c, CFS_BRK_ATTR, 0, ino, NULL, 0);
	cfs_dcache_drop_attr(c->dcache, ino);
	return 0;
}

/*
 * Attributes were changed at the server, which may not know yet of writes here: their mtime stands unless it was set. valid:
 * CFS_SA_* that were.
 */
bool cfs_op_tell_data(struct cfs_client *c, const struct cfs_attr *attr, uint32_t valid)
{
	struct cfs_data *d = cfs_has_data(c) ? cfs_data_find(c, cfs_attr_ino(attr)) : NULL;
	struct cfs_attr copy = *attr;
	const bool sets_mtime = valid & (CFS_SA_MTIME | CFS_SA_MTIME_NOW);
	bool overtaken;

	if (!d)
		return false;
	if (!sets_mtime) {
		cfs_data_attr(d, &copy);
		copy.ctime = attr->ctime;
	}
	overtaken = cfs_data_setattr_done(d, &copy, valid & (CFS_SA_MODE | CFS_SA_KILLPRIV),
					  sets_mtime);
	cfs_data_put(d);
	return overtaken && sets_mtime;
}

static int set_rest(struct cfs_op *op, uint64_t ino, const struct cfs_setattr *set, uint32_t valid,
		    struct found *f)
{
	struct cfs_setattr_req body = {
		.ino = cfs_cpu_to_le64(ino),
		.mode = cfs_cpu_to_le32(set->mode & 07777),
		.uid = cfs_cpu_to_le32(set->uid),
		.gid = cfs_cpu_to_le32(set->gid),
		.atime = set->atime,
		.mtime = set->mtime,
		.ctime = set->ctime,
		.valid = cfs_cpu_to_le32(valid),
	};
	struct cfs_attr_rep rep;
	struct cfs_op_req r = { .opcode = CFS_OP_SETATTR,
				.mutating = true,
				.fixed = &body,
				.fixed_len = sizeof(body),
				.rep = &rep,
				.rep_max = sizeof(rep) };
	int rc;

	rc = cfs_op_mutate(op, &r, sizeof(rep), &ino, 1);
	/* One repetition suffices, because later write-backs carry the new mtime. */
	if (!rc && cfs_op_tell_data(op->c, &rep.attr, valid)) {
		rc = cfs_op_mutate(op, &r, sizeof(rep), &ino, 1);
		if (!rc)
			cfs_op_tell_data(op->c, &rep.attr, valid);
	}
	if (rc)
		return cfs_op_errno_stale(rc);
	if (valid & CFS_SA_ATIME)
		cfs_atime_cancel(op->c, ino);
	f->attr = rep.attr;
	f->valid = cfs_le32_to_cpu(rep.valid);
	f->since = r.break_gen;
	return 0;
}

/* what the server would have done, to what only we know any more */
static void change_removed(struct cfs_client *c, const struct cfs_setattr *set, uint32_t valid,
			   struct cfs_attr *attr)
{
	struct timespec now;

	clock_gettime(CLOCK_REALTIME, &now);
	attr->ctime = time_of(&now);
	if (valid & CFS_SA_MODE)
		attr->mode = cfs_cpu_to_le32((cfs_le32_to_cpu(attr->mode) & S_IFMT) |
					     (set->mode & 07777));
	if (valid & CFS_SA_UID)
		attr->uid = cfs_cpu_to_le32(set->uid);
	if (valid & CFS_SA_GID)
		attr->gid = cfs_cpu_to_le32(set->gid);
	if (valid & (CFS_SA_ATIME | CFS_SA_ATIME_NOW))
		attr->atime = valid & CFS_SA_ATIME ? set->atime : attr->ctime;
	if (valid & (CFS_SA_MTIME | CFS_SA_MTIME_NOW))
		attr->mtime = valid & CFS_SA_MTIME ? set->mtime : attr->ctime;
	cfs_removed_change(c, attr);
}

static bool is_same(const struct cfs_attr *a, const struct cfs_setattr *set, uint32_t valid)
{
	uint32_t mode = cfs_le32_to_cpu(a->mode);

	return (!(valid & CFS_SA_MODE) || (mode & 07777) == (set->mode & 07777)) &&
	       (!(valid & CFS_SA_UID) || cfs_le32_to_cpu(a->uid) == set->uid) &&
	       (!(valid & CFS_SA_GID) || cfs_le32_to_cpu(a->gid) == set->gid) &&
	       (!(valid & CFS_SA_KILLPRIV) ||
		(!(mode & 06000) && !(cfs_le32_to_cpu(a->flags) & CFS_IF_CAPS)));
}

/*
 * A new mtime, or an owner and mode that the file has already, as tar and cp set them after writing: of a file that is held
 * exclusively with data to be committed, the times go along with that. true: done, inside a guard.
 */
static bool set_with_data(struct cfs_op *op, uint64_t ino, const struct cfs_setattr *set,
			  uint32_t valid, struct cfs_entry *e)
{
	const uint32_t can = CFS_SA_MODE | CFS_SA_UID | CFS_SA_GID | CFS_SA_KILLPRIV | CFS_SA_MTIME;
	struct cfs_client *c = op->c;
	struct cfs_time mtime = set->mtime;
	struct cfs_attr attr;
	struct cfs_data *d;
	struct cfs_ttl ttl;
	bool done;

	if (!valid || (valid & ~can) || !cfs_has_data(c))
		return false;
	d = cfs_data_find(c, ino);
	if (!d)
		return false;
	cfs_op_guard(op);
	ttl = cfs_op_ttl(c, ino);
	done = ttl.until_ns && cfs_dcache_attr(c->dcache, ino, &attr) &&
	       is_same(&attr, set, valid) && cfs_op_owner_matches(op, &attr) &&
	       cfs_data_set_times(d, valid & CFS_SA_MTIME ? &mtime : NULL);
	if (done) {
		cfs_count(c, dc_setattr);
		cfs_front(c)->cache.given_attr(c, &attr, ttl.until_ns);
		cfs_op_deliver(c, &attr, e);
		e->attr_timeout = ttl.seconds;
	} else {
		cfs_op_unguard(op);
	}
	cfs_data_put(d);
	return done;
}

int cfs_fs_setattr(struct cfs_op *op, uint64_t ino, struct cfs_fh *fh,
		   const struct cfs_setattr *set, struct cfs_entry *e)
{
	const bool resize = set->valid & CFS_SA_SIZE;
	uint32_t valid = set->valid & ~CFS_SA_SIZE;
	struct found f = { .valid = 0 };
	struct cfs_client *c = op->c;
	struct cfs_ttl ttl;
	bool changed;
	int err = fh ? cfs_op_use(op, fh) : 0;

	e->entry_timeout = 0;
	/* chown(2) drops them whoever asks; a directory's bits mean something else, and the server knows */
	if (valid & (CFS_SA_UID | CFS_SA_GID))
		valid |= CFS_SA_KILLPRIV;
	if (!err)
		err = cfs_privs_setattr(op, ino, set);
	if (err)
		return err;
	if (!resize && !set->sync && set_with_data(op, ino, set, valid, e))
		return 0;
	if (resize) {
		cfs_busy_begin(c, ino);
		cfs_busy_end_later(c, ino);
		err = set_size(op, ino, set, fh, &f);
		valid &= ~(CFS_SA_KILLPRIV | CFS_SA_MTIME_NOW |
			   CFS_SA_CTIME); /* these come with a new size */
	}
	changed = valid || !resize; /* chown(-1, -1) sets nothing but ctime */
	if (!err && changed)
		err = set_rest(op, ino, set, valid, &f);
	if (err == ESTALE && !resize && cfs_removed_attr(c, ino, &f.attr)) {
		change_removed(c, set, valid, &f.attr);
		changed = false;
		err = 0;
	}
	cfs_debug("setattr %llu: set %x size %llu: %s valid %x mtime %lld", (unsigned long long)ino,
		  set->valid, (unsigned long long)set->size, cfs_error_name(err), f.valid,
		  (long long)cfs_le64_to_cpu(f.attr.mtime.sec));
	if (err)
		return err;
	cfs_op_guard(op);
	ttl = cfs_op_ttl(c, ino);
	if (changed)
		e->attr_timeout = cfs_op_changed_attr(c, &f.attr, f.valid, f.since, &ttl);
	else
		e->attr_timeout = cfs_op_keep_attr(c, &f.attr, f.valid, f.since, &ttl);
	cfs_op_deliver(c, &f.attr, e);
	return 0;
}

/* A SETATTR that the front end's cache does not see pass, so its attributes are invalidated. */
static int set_alone(struct cfs_op *op, uint64_t ino, uint32_t valid, uint32_t value)
{
	const struct cfs_setattr set = { .mode = value };
	struct found f = { .valid = 0 };
	struct cfs_ttl ttl;
	const int err = set_rest(op, ino, &set, valid, &f);

	if (err)
		return err;
	ttl = cfs_op_ttl(op->c, ino);
	cfs_op_changed_attr(op->c, &f.attr, f.valid, f.since, &ttl);
	cfs_front(op->c)->cache.inval_attr(op->c, ino);
	return 0;
}

int cfs_fs_set_immutable(struct cfs_op *op, uint64_t ino, bool immutable)
{
	struct cfs_data *d;
	int rc = 0;

	d = immutable && cfs_has_data(op->c) ? cfs_data_find(op->c, ino) : NULL;
	if (d) { /* the recall does not scan all of a backing file */
		rc = cfs_data_flush(d);
		cfs_data_put(d);
	}
	if (rc)
		return cfs_op_errno(rc);
	return set_alone(op, ino, immutable ? CFS_SA_IMMUTABLE : CFS_SA_MUTABLE, 0);
}

static bool pool_exists(struct cfs_client *c, enum cfs_pool_id pool)
{
	return pool == CFS_POOL_REPLICATED || cfs_client_pool_possible(c, pool);
}

int cfs_fs_set_layout(struct cfs_op *op, uint64_t ino, uint32_t pool)
{
	if (pool >= CFS_POOLS)
		return EINVAL;
	if (!pool_exists(op->c, (enum cfs_pool_id)pool))
		return EOPNOTSUPP;
	return set_alone(op, ino, CFS_SA_LAYOUT, pool);
}
