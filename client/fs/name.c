// SPDX-License-Identifier: MIT
/*
 * name.c - operations on names: lookup, mknod and its kin, unlink, rename, link, readlink.
 *
 * A mutation marks its directories busy while it waits (expire.h). What it changed is noted like a break when its reply is
 * here, so that older replies that are still on their way to their workers do not bring the old state back.
 */
#include "client/core/path.h"
#include "client/data/data_coherence.h"
#include "client/fs/ahead/prefetch.h"
#include "client/fs/breaks.h"
#include "client/fs/fs.h"
#include "client/fs/intents.h"
#include "client/fs/junction.h"
#include "client/fs/order.h"
#include "client/fs/orphans.h"
#include "client/fs/removals.h"
#include "client/fs/snapdir.h"

#include "base/hash.h"
#include "base/log.h"
#include "client/core/usage/accounts.h"

#include <claudefs/wire_trash.h>
#include <stdlib.h>

#define PIN_TRIES	128u	/* a file that is replaced each millisecond is missed more often than not */
#define RENAME_NOREPLACE_	1u
#define RENAME_EXCHANGE_	2u
#define RENAME_WHITEOUT_	4u

/* the cache's answer, inside a guard; false: ask the server */
static bool lookup_cached(struct cfs_op *op, uint64_t dir, const char *name, size_t len, const struct cfs_ttl *ttl,
			  struct cfs_entry *e)
{
	struct cfs_client *c = op->c;
	struct cfs_attr attr;
	struct cfs_ttl attr_ttl;
	uint64_t ino = 0;

	switch (cfs_dcache_name(c->dcache, dir, name, len, ttl->until_ns, &ino)) {
	case CFS_DC_ABSENT:
		cfs_count(c, dc_negative);
		break;
	case CFS_DC_PRESENT:
		attr_ttl = cfs_same_shard(dir, ino) ? *ttl : cfs_op_ttl(c, ino);
		if (!attr_ttl.until_ns || !cfs_dcache_attr(c->dcache, ino, &attr))
			return false;
		cfs_count(c, dc_lookup);
		e->attr_timeout = attr_ttl.seconds;
		cfs_front(c)->cache.given_attr(c, &attr, attr_ttl.until_ns);
		cfs_op_deliver(c, &attr, e);
		cfs_dcache_seen(c->dcache, dir, name, len, &e->attr);
		break;
	case CFS_DC_MISS:
		return false;
	}
	e->entry_timeout = ttl->seconds;
	op->after = (struct cfs_op_after){ .mirror_dir = dir, .mirror_name = name, .mirror_ino = ino };
	return true;
}

/* An entry whose timeout is not known. */
static struct cfs_dcache_item any_entry(const struct cfs_client *c, uint64_t dir, const char *name, const struct cfs_attr *attr)
{
	return (struct cfs_dcache_item){
		.dir = dir, .name = name, .len = strlen(name), .ino = cfs_attr_ino(attr),
		.is_dir = S_ISDIR(cfs_le32_to_cpu(attr->mode)),
		.kernel_until = cfs_boot_ns() + __atomic_load_n(&c->lease_ms, __ATOMIC_RELAXED) * CFS_NSEC_PER_MSEC,
	};
}

/*
 * A lookup found a directory that another mount may have moved here. The kernel moves its dentry, but fails with ESTALE if it
 * cannot get the locks at once, as inside rename(2) (__d_unalias()). So that its retry succeeds, drop whatever is left under the
 * old name once the lookup is over; the first queued entry waits for that.
 */
void cfs_op_drop_old_alias(struct cfs_client *c, uint64_t dir, const char *name, const struct cfs_attr *attr)
{
	struct cfs_dcache_item item;
	struct cfs_path_entry old;

	if (!cfs_paths_get(cfs_dcache_paths(c->dcache), cfs_attr_ino(attr), &old) || old.parent == dir ||
	    cfs_hint_get(c, old.parent, old.name, strlen(old.name)) != cfs_attr_ino(attr))
		return;
	item = any_entry(c, dir, name, attr);
	cfs_front(c)->cache.inval_entry(c, dir, &item, CFS_ENTRY_EXPIRE);
	item = any_entry(c, old.parent, old.name, attr);
	cfs_front(c)->cache.inval_entry(c, dir, &item, CFS_ENTRY_DROP);
	cfs_front(c)->cache.block_entries(c, dir);
}

static int lookup_parent(struct cfs_op *op, uint64_t dir, struct cfs_entry *e)
{
	struct cfs_attr attr;
	int err = cfs_op_getattr(op, dir, &attr);

	if (err)
		return err;
	return attr.dotdot ? cfs_fs_resolve(op, cfs_le64_to_cpu(attr.dotdot), e) : ESTALE;	/* removed */
}

/* Only the file's writers may know its size and times, and asking them can take as long as an outage. */
static bool may_lack_writes(const struct cfs_entry_rep *rep)
{
	return S_ISREG(cfs_le32_to_cpu(rep->attr.mode)) && !(cfs_le32_to_cpu(rep->valid) & CFS_V_ATTR);
}

int cfs_fs_lookup(struct cfs_op *op, uint64_t parent, const char *name, enum cfs_lookup_attr want, struct cfs_entry *e)
{
	struct cfs_lookup_req body = { .dir = cfs_cpu_to_le64(parent) };
	struct cfs_op_req r = { .opcode = CFS_OP_LOOKUP, .fixed = &body, .fixed_len = sizeof(body) };
	struct cfs_client *c = op->c;
	struct cfs_entry_rep rep = { 0 };
	struct cfs_ttl ttl = cfs_op_ttl(c, parent);
	const bool usable = ttl.until_ns && !op->retry;	/* the cache */
	const uint64_t mark = cfs_intents_mark(c);
	struct cfs_attr attr;
	size_t len;
	int rc = cfs_op_name_len(name, &len);

	*e = (struct cfs_entry){ .entry_timeout = 0 };
	if (rc)
		return rc;
	if (!strcmp(name, "."))
		return cfs_fs_resolve(op, parent, e);
	if (!strcmp(name, ".."))
		return lookup_parent(op, parent, e);
	if (usable) {
		cfs_op_guard(op);
		if (lookup_cached(op, parent, name, len, &ttl, e))
			return 0;
		cfs_op_unguard(op);
		if (cfs_junction_lookup_cached(op, parent, name, e, &rc))
			return rc;
	}
	if (usable && cfs_prefetch_small_dir(c, parent)) {
		cfs_op_guard(op);
		ttl = cfs_op_ttl(c, parent);
		if (ttl.until_ns && lookup_cached(op, parent, name, len, &ttl, e))
			return 0;
		cfs_op_unguard(op);
	}
	cfs_prefetch_name_missed(c, parent);
	body.name_len = cfs_cpu_to_le32((uint32_t)len);
	body.flags = cfs_cpu_to_le32(cfs_snapdir_lookup_flags(name, len));
	r.more[0] = (struct iovec){ (void *)(uintptr_t)name, len };
	for (unsigned tries = 0; tries < PIN_TRIES; tries++) {
		rc = cfs_op_call_want(op, &r, sizeof(rep));
		if (rc && !(rc == ENOENT && r.rep_len >= sizeof(rep)))
			/* a removed directory is empty, but a deleted snapshot must not look so */
			return rc == ESTALE && !cfs_ino_is_view(parent) ? ENOENT : cfs_op_errno(rc);
		memcpy(&rep, cfs_thread_buf(op->t), sizeof(rep));
		if (rc)
			rep.attr.ino = 0;
		if (rc || !op->retry || !S_ISREG(cfs_le32_to_cpu(rep.attr.mode)) || cfs_front(c)->refs.pin(op, &rep.attr) != ESTALE)
			break;
	}
	if (!rc && cfs_is_junction(&rep.attr))
		return cfs_junction_lookup(op, parent, name, &rep, r.break_gen, e);
	if (!rc && usable && (cfs_le32_to_cpu(rep.valid) & CFS_V_ATTR))
		cfs_prefetch_attr_missed(op->c, parent);
	if (!rc && (may_lack_writes(&rep) ? want == CFS_LOOKUP_CURRENT :
					    cfs_intents_changed_since(c, mark, cfs_attr_ino(&rep.attr)))) {
		rep.valid &= ~cfs_cpu_to_le32(CFS_V_ATTR);
		rc = cfs_op_getattr(op, cfs_attr_ino(&rep.attr), &attr);
		if (rc && rc != ESTALE) /* a file that was removed meanwhile keeps its last attributes */
			return rc;
		if (!rc)
			rep.attr = attr;
	}
	if (!rc && S_ISDIR(cfs_le32_to_cpu(rep.attr.mode)))
		cfs_op_drop_old_alias(c, parent, name, &rep.attr);
	cfs_op_guard(op);
	ttl = cfs_op_ttl(c, parent);
	if (!rep.attr.ino && cfs_is_snapdir_name(name, len))	/* it appears during a migration */
		rep.valid = 0;
	e->entry_timeout = cfs_op_keep_name(c, parent, name, len, cfs_attr_ino(&rep.attr), cfs_le32_to_cpu(rep.valid),
					    r.break_gen, &ttl);
	if (rep.attr.ino) {
		cfs_op_entry(c, &rep.attr, cfs_le32_to_cpu(rep.valid), r.break_gen, &ttl, e);
		cfs_dcache_seen(c->dcache, parent, name, len, &rep.attr);
	}
	return 0;
}

int cfs_fs_readlink(struct cfs_op *op, uint64_t ino, const char **ret_target)
{
	struct cfs_ino_req body = { .ino = cfs_cpu_to_le64(ino) };
	struct cfs_op_req r = { .opcode = CFS_OP_READLINK, .fixed = &body, .fixed_len = sizeof(body) };
	int rc = cfs_op_call_cached(op, &r, 1);
	char *target = cfs_thread_buf(op->t);

	if (!rc && (r.rep_len > CFS_SYMLINK_MAX || memchr(target, 0, r.rep_len)))
		rc = -EIO;
	if (rc)
		return cfs_op_errno_stale(rc);
	target[r.rep_len] = 0;
	*ret_target = target;
	return 0;
}

static struct cfs_cred cred_of(const struct cfs_op *op)
{
	return (struct cfs_cred){ .uid = cfs_cpu_to_le32(op->uid), .gid = cfs_cpu_to_le32(op->gid),
				  .umask = cfs_cpu_to_le32(op->umask), .pid = cfs_cpu_to_le32(op->tid) };
}

/* ---- making --------------------------------------------------------------------------------- */
int cfs_op_mknode(struct cfs_op *op, struct cfs_mk *mk)
{
	size_t target_len = mk->target ? strlen(mk->target) : 0;
	struct cfs_mknode_req body = {
		.dir = cfs_cpu_to_le64(mk->dir),
		.cred = cred_of(op),
		.mode = cfs_cpu_to_le32(mk->mode), .rdev = cfs_cpu_to_le32(mk->rdev),
		.flags = cfs_cpu_to_le32(mk->flags), .name_len = cfs_cpu_to_le32((uint32_t)mk->len),
		.target_len = cfs_cpu_to_le32((uint32_t)target_len),
		.pad = cfs_cpu_to_le32(cfs_snapdir_caller(op, mk->dir)),
	};
	struct cfs_op_req r = {
		.opcode = CFS_OP_MKNODE, .mutating = true, .fixed = &body, .fixed_len = sizeof(body),
		.more = { { (void *)(uintptr_t)mk->name, mk->len }, { (void *)(uintptr_t)mk->target, target_len } },
	};
	struct cfs_make_rep rep;
	int rc;

	if (target_len > CFS_SYMLINK_MAX)
		return -ENAMETOOLONG;
	rc = cfs_snapdir_may_change(op, mk->dir);
	if (rc)
		return rc;
	cfs_removal_end(op->tid);
	rc = cfs_op_mutate(op, &r, sizeof(rep), &mk->dir, 1);
	if (!rc && mk->name)
		cfs_removal_note_creation(op->tid, cfs_hash64(mk->name, mk->len, mk->dir));
	mk->break_gen = r.break_gen;
	if (!rc) {
		memcpy(&rep, cfs_thread_buf(op->t), sizeof(rep));
		cfs_payer_charge(cfs_payer_current(), CFS_USAGE_CREATES, 1);
		mk->rep = rep.entry;
		mk->dirattr = rep.dirattr;
	} else if (mk->name) /* whatever we believed about the name may be wrong */
		cfs_dcache_drop_name(op->c->dcache, mk->dir, mk->name, mk->len);
	return rc;
}

void cfs_fs_created(struct cfs_op *op, struct cfs_mk *mk, struct cfs_entry *e)
{
	uint32_t valid = cfs_le32_to_cpu(mk->rep.valid);
	struct cfs_client *c = op->c;
	uint64_t ino = cfs_attr_ino(&mk->rep.attr);
	struct cfs_ttl ttl;

	cfs_op_guard(op);
	ttl = cfs_op_ttl(c, mk->dir);
	e->entry_timeout = 0;
	if (mk->name) {
		e->entry_timeout = cfs_op_changed_name(c, mk->dir, mk->name, mk->len, cfs_attr_ino(&mk->rep.attr),
						       valid, mk->break_gen, &ttl);
		cfs_op_changed_dir(c, mk->dir, &mk->dirattr, valid, mk->break_gen);
		cfs_dcache_seen(c->dcache, mk->dir, mk->name, mk->len, &mk->rep.attr);
		if (S_ISREG(mk->mode))
			cfs_client_path_written(c, cfs_attr_ino(&mk->rep.attr));
	}
	cfs_op_entry(c, &mk->rep.attr, valid, mk->break_gen, &ttl, e);
	/* with its lease from the first moment: what is not there is known */
	if (S_ISDIR(cfs_le32_to_cpu(mk->rep.attr.mode)) && e->attr_timeout > 0 && !cfs_ino_is_view(ino))
		cfs_dcache_put_whole(c->dcache, ino, mk->break_gen, cfs_dcache_whole_begin(c->dcache, ino));
}

int cfs_fs_make(struct cfs_op *op, struct cfs_mk *mk, struct cfs_entry *e)
{
	int err = cfs_op_name_len(mk->name, &mk->len);

	if (!err)
		err = cfs_op_errno(cfs_op_mknode(op, mk));
	if (!err && cfs_is_junction(&mk->rep.attr))
		err = cfs_junction_created(op, mk);
	if (!err)
		cfs_fs_created(op, mk, e);
	return err;
}

int cfs_fs_link(struct cfs_op *op, uint64_t ino, uint64_t newparent, const char *newname, struct cfs_entry *e)
{
	size_t len;
	int err = cfs_op_name_len(newname, &len);
	struct cfs_link_req body = { .ino = cfs_cpu_to_le64(ino), .dir = cfs_cpu_to_le64(newparent),
				     .name_len = cfs_cpu_to_le32((uint32_t)len) };
	struct cfs_make_rep rep;
	struct cfs_op_req r = {
		.opcode = CFS_OP_LINK, .mutating = true, .fixed = &body, .fixed_len = sizeof(body),
		.more = { { (void *)(uintptr_t)newname, len } },
	};
	struct cfs_client *c = op->c;
	struct cfs_inode *i;
	struct cfs_ttl ttl;
	uint32_t valid;
	int rc;

	if (err)
		return err;
	if (!cfs_same_shard(ino, newparent))
		return EXDEV;
	rc = cfs_op_mutate(op, &r, sizeof(rep), (const uint64_t[]){ newparent, ino }, 2);
	if (rc) {
		cfs_dcache_drop_name(c->dcache, newparent, newname, len);
		return cfs_op_errno(rc);
	}
	memcpy(&rep, cfs_thread_buf(op->t), sizeof(rep));
	valid = cfs_le32_to_cpu(rep.entry.valid);
	i = cfs_inode_find(c, ino);
	if (i) { /* a file from O_TMPFILE has a name now */
		pthread_mutex_lock(&i->lock);
		i->orphan = false;
		pthread_mutex_unlock(&i->lock);
	}
	cfs_inode_put(c, i);
	cfs_op_guard(op);
	ttl = cfs_op_ttl(c, ino);
	e->entry_timeout = cfs_op_changed_name(c, newparent, newname, len, ino, valid, r.break_gen, &ttl);
	cfs_op_changed_dir(c, newparent, &rep.dirattr, valid, r.break_gen);
	e->attr_timeout = cfs_op_changed_attr(c, &rep.entry.attr, valid, r.break_gen, &ttl);
	cfs_op_deliver(c, &rep.entry.attr, e);
	cfs_dcache_seen(c->dcache, newparent, newname, len, &rep.entry.attr);
	return 0;
}

/* ---- taking away ---------------------------------------------------------------------------------- */
/* what we know of the inode behind a name, to spare the server a question; 0: nothing. Else hint_end() afterwards */
static uint64_t hint_begin(struct cfs_client *c, uint64_t dir, const char *name, size_t len, uint8_t *ret_open)
{
	uint64_t ino = 0;

	cfs_orphans_throttle(c, dir);
	/* the kernel has looked it up before it asks to remove it */
	if (cfs_dcache_name(c->dcache, dir, name, len, 0, &ino) == CFS_DC_MISS)
		ino = cfs_hint_get(c, dir, name, len);
	if (!ino)
		return 0;
	cfs_victim_begin(c, ino);
	*ret_open = cfs_same_shard(dir, ino) && cfs_inode_is_open(c, ino);
	return ino;
}

/* Undoes prepare_removal(): if the file disappears later, its dirty data is missed. */
static void victim_stays(struct cfs_client *c, uint64_t victim)
{
	struct cfs_data *d = victim && cfs_has_data(c) ? cfs_data_find(c, victim) : NULL;

	if (d)
		cfs_data_expect_removal(d, false);
	cfs_data_put(d);
}

/* After a failure. @rc: of the request, which may yet take effect if it was given up; 0 if none was sent. */
static void hint_end(struct cfs_client *c, uint64_t ino, int rc)
{
	if (!cfs_call_gave_up(rc))
		victim_stays(c, ino);
	if (ino)
		cfs_victim_end(c, ino);
}

/* 0 or an errno. The trash keeps only what the server has; a failed write-back must not prevent the removal. */
static int prepare_removal(struct cfs_client *c, uint64_t victim)
{
	struct cfs_data *d = victim && cfs_has_data(c) ? cfs_data_find(c, victim) : NULL;
	const int rc = d && cfs_data_goes_to_trash(d) && cfs_data_unsaved(d) ? cfs_data_flush(d) : 0;

	if (d)
		cfs_data_expect_removal(d, true);
	cfs_data_put(d);
	if (cfs_ino_slot(victim) == CFS_SLOT_SNAPDIR)
		return EROFS;
	return cfs_given_up(rc) ? cfs_op_errno(rc) : 0;
}

/*
 * What is left to do after the reply. The reply of UNLINK and RENAME tells the kernel nothing new about inodes and
 * moved names: it goes on with the timeouts it has. Where the lease for them was not given, it is told to forget.
 */
struct after {
	uint64_t stale[2];		/* inodes whose attributes the kernel may hold without a lease */
	unsigned n_stale;
	bool stale_new, stale_old;	/* the same of the names of a rename */
	bool hold;			/* the victim is to be kept as long as the kernel has it */
	uint64_t orphan;		/* kept by the server, but not open here any more; or 0 */
};

/* a file that nobody has any more: nothing of it can change, or be of use */
static bool is_gone(const struct cfs_attr *attr, uint32_t valid)
{
	return !attr->nlink && (valid & CFS_V_GONE) && S_ISREG(cfs_le32_to_cpu(attr->mode));
}

static void changed_inode(struct cfs_client *c, const struct cfs_attr *attr, uint32_t valid, uint64_t since, struct after *after)
{
	struct cfs_ttl ttl = cfs_op_ttl(c, cfs_attr_ino(attr));

	if (!(cfs_op_changed_attr(c, attr, attr->nlink ? valid : 0, since, &ttl) > 0) && !is_gone(attr, valid))
		after->stale[after->n_stale++] = cfs_attr_ino(attr);
}

static void lost_name(struct cfs_client *c, const struct cfs_attr *attr, uint32_t valid, uint64_t since, bool orphan,
		      struct after *after)
{
	changed_inode(c, attr, valid, since, after);
	if (is_gone(attr, valid))
		cfs_paths_remove(cfs_dcache_paths(c->dcache), cfs_attr_ino(attr));
	/* our hint may have spoken of another inode */
	if (orphan && (after->hold || !cfs_inode_set_orphan(c, cfs_attr_ino(attr))))
		after->orphan = cfs_attr_ino(attr);
}

/* before the reply: an answer to who asks for these attributes after it must not be thrown away by this (notify.h) */
static void forget_stale(struct cfs_client *c, const struct after *after)
{
	for (unsigned i = 0; i < after->n_stale; i++)
		cfs_front(c)->cache.inval_attr(c, after->stale[i]);
}

/* after the reply, who waits to open the victim finds it gone */
static void defer(struct cfs_op *op, const struct after *after, uint64_t victim)
{
	op->after = (struct cfs_op_after){ .victim = victim, .orphan = after->orphan, .hold = after->hold };
}

/*
 * Outside of sections, before the reply: data of an inode without names that is not open here. It is of no use to anybody,
 * unless another session has it open. Where the answer left that open, and there is something here that the server has not seen,
 * it is asked.
 */
static void forget_data(struct cfs_op *op, const struct cfs_attr *attr, uint32_t valid, bool orphan)
{
	struct cfs_client *c = op->c;
	struct cfs_attr known;
	struct cfs_data *d;

	if (attr->nlink || orphan || !cfs_has_data(c) || !S_ISREG(cfs_le32_to_cpu(attr->mode)))
		return;
	d = cfs_data_find(c, cfs_attr_ino(attr));
	if (!d)
		return;
	if (!is_gone(attr, valid) && cfs_data_unsaved(d)) {
		cfs_dcache_drop_attr(c->dcache, cfs_attr_ino(attr));
		if (!cfs_op_getattr(op, cfs_attr_ino(attr), &known))
			cfs_data_flush(d);
	}
	cfs_data_forget(d);
	cfs_data_put(d);
}

int cfs_fs_remove(struct cfs_op *op, uint64_t dir, const char *name, bool rmdir)
{
	size_t len;
	int err = cfs_op_name_len(name, &len);
	struct cfs_unlink_req body = { .dir = cfs_cpu_to_le64(dir), .name_len = cfs_cpu_to_le32((uint32_t)len),
				       .rmdir = rmdir };
	struct cfs_op_req r = {
		.opcode = CFS_OP_UNLINK, .mutating = true, .fixed = &body, .fixed_len = sizeof(body),
		.more = { { (void *)(uintptr_t)name, len } },
	};
	struct cfs_client *c = op->c;
	struct cfs_unlink_rep rep;
	struct after after = { .n_stale = 0 };
	uint64_t victim;
	uint32_t valid;
	struct cfs_ttl ttl;
	int rc;

	if (!err)
		err = cfs_snapdir_may_change(op, dir);
	if (!err && (!rmdir || cfs_ino_is_view(dir)))
		err = cfs_order_removal(op, dir, name, len);
	if (err)
		return err;
	if (!cfs_ino_is_view(dir))
		body.removal = cfs_cpu_to_le16(cfs_removal_number(op->tid));
	victim = hint_begin(c, dir, name, len, &body.hint_open);
	if (cfs_ino_is_view(dir))
		body.pad[0] = (uint8_t)cfs_snapdir_remover(op, dir, victim);
	err = prepare_removal(c, victim);
	if (err) {
		hint_end(c, victim, 0);
		return err;
	}
	after.hold = victim && !rmdir && cfs_front(c)->refs.hold_local(c, victim, name);
	body.hint_open |= after.hold;
	if (!rmdir && cfs_removal_take_creation(op->tid, cfs_hash64(name, len, dir)) &&
	    cfs_client_features(c) & CFS_FEAT_TRANSIENTS &&
	    !(op->is_knfsd && op->is_knfsd(op->tid))) /* its threads serve any program */
		body.hint_open |= CFS_UNLINK_TRANSIENT;
	body.hint_ino = cfs_cpu_to_le64(cfs_same_shard(dir, victim) ? victim : 0);
	rc = cfs_op_mutate(op, &r, sizeof(rep), (const uint64_t[]){ dir, rmdir ? victim : 0 }, 2);
	if (rc) {
		hint_end(c, victim, rc);
		cfs_dcache_drop_name(c->dcache, dir, name, len);
		return cfs_op_errno(rc);
	}
	memcpy(&rep, cfs_thread_buf(op->t), sizeof(rep));
	valid = cfs_le32_to_cpu(rep.valid);
	cfs_debug("unlink %llu/%s: hint %llu open %u; inode %llu links %u orphan %u", (unsigned long long)dir, name,
		  (unsigned long long)victim, body.hint_open, (unsigned long long)cfs_attr_ino(&rep.attr),
		  cfs_le32_to_cpu(rep.attr.nlink), cfs_le32_to_cpu(rep.orphan));
	if (rep.attr.nlink || cfs_attr_ino(&rep.attr) != victim)
		victim_stays(c, victim);
	forget_data(op, &rep.attr, valid, rep.orphan);
	cfs_op_guard(op);
	ttl = cfs_op_ttl(c, dir);
	cfs_op_changed_name(c, dir, name, len, 0, valid, r.break_gen, &ttl);
	cfs_op_changed_dir(c, dir, &rep.dirattr, valid, r.break_gen);
	lost_name(c, &rep.attr, valid, r.break_gen, rep.orphan, &after);
	if ((!rep.attr.nlink || rmdir) && !cfs_ino_is_view(dir))
		cfs_removed_add(c, &rep.attr);
	if (victim && !cfs_same_shard(dir, victim))
		cfs_junction_removed(c, victim);
	forget_stale(c, &after);
	defer(op, &after, victim);
	return 0;
}

struct rename_args {
	uint64_t old_dir, new_dir;
	const char *old_name, *new_name;
	size_t old_len, new_len;
	bool exchange, whiteout;
	struct cfs_attr dirattrs[2];	/* with CFS_V_DIRATTR: of old_dir, and of new_dir if that differs */
};

/* A recalled entry passes from the cache to a recall job and then to a queue: look in that order. */
static bool kernel_may_hold(struct cfs_client *c, uint64_t dir, const char *name, size_t len)
{
	return cfs_dcache_kernel_keeps(c->dcache, cfs_dcache_peek_name(c->dcache, dir, name, len).kernel_until) ||
	       cfs_breaks_pending(cfs_mds_of(c, dir)) || cfs_front(c)->cache.entries_queued(c, dir);
}

/* Before the reply to a rename: the dentry keeps its timeout, but no lease covers its new name. */
static void expire_moved(struct cfs_client *c, uint64_t dir, const char *name, const struct cfs_attr *attr)
{
	const struct cfs_dcache_item item = any_entry(c, dir, name, attr);

	cfs_front(c)->cache.inval_entry(c, dir, &item, CFS_ENTRY_EXPIRE);
	cfs_front(c)->cache.block_entries(c, dir);
}

/* The front end may keep a listing of a directory that has moved, with the old "..". */
static void changed_parent(struct cfs_client *c, const struct cfs_attr *attr)
{
	if (S_ISDIR(cfs_le32_to_cpu(attr->mode)))
		cfs_front(c)->cache.inval_attr(c, cfs_attr_ino(attr));
}

/* inside a section: names, attributes and directories after a rename */
static void renamed(struct cfs_client *c, const struct rename_args *a, const struct cfs_rename_rep *rep, uint64_t since,
		    struct after *after)
{
	uint32_t valid = cfs_le32_to_cpu(rep->valid);
	uint64_t ino = cfs_attr_ino(&rep->attr), other = cfs_attr_ino(&rep->other);
	struct cfs_ttl ttl = cfs_op_ttl(c, a->old_dir);
	double old_kept, new_kept;

	/* of a whiteout the reply says nothing: the next look-up will */
	old_kept = cfs_op_changed_name(c, a->old_dir, a->old_name, a->old_len, a->exchange ? other : 0,
				       a->whiteout ? 0 : valid, since, &ttl);
	new_kept = cfs_op_changed_name(c, a->new_dir, a->new_name, a->new_len, ino, valid, since, &ttl);
	cfs_dcache_seen(c->dcache, a->new_dir, a->new_name, a->new_len, &rep->attr);
	if (a->exchange && other)
		cfs_dcache_seen(c->dcache, a->old_dir, a->old_name, a->old_len, &rep->other);
	after->stale_new = !(new_kept > 0) && kernel_may_hold(c, a->old_dir, a->old_name, a->old_len);
	after->stale_old = a->exchange && !(old_kept > 0) && kernel_may_hold(c, a->new_dir, a->new_name, a->new_len);
	cfs_op_changed_dir(c, a->old_dir, &a->dirattrs[0], valid, since);
	if (a->new_dir != a->old_dir)
		cfs_op_changed_dir(c, a->new_dir, &a->dirattrs[1], valid, since);
	changed_inode(c, &rep->attr, valid, since, after);
	if (other)
		lost_name(c, &rep->other, valid, since, rep->orphan, after);
}

/*
 * If the new name exists, stores the file that is to replace it, or both files of an exchange. 0 or an errno. Unless the cache
 * vouches for their names, *@ret_stored stays 0, and the leader recalls whatever they turn out to be.
 */
static int store_moved(struct cfs_client *c, const struct rename_args *a, uint64_t moved, uint8_t *ret_stored)
{
	uint64_t other = 0;
	const enum cfs_dcache_hit hit = cfs_dcache_name(c->dcache, a->new_dir, a->new_name, a->new_len, 0, &other);
	int rc;

	if (hit == CFS_DC_MISS)
		other = cfs_hint_get(c, a->new_dir, a->new_name, a->new_len);
	if (!other)
		return 0;
	*ret_stored = moved && (!a->exchange || hit == CFS_DC_PRESENT);
	if (!cfs_has_data(c))
		return 0;
	rc = cfs_data_store_replacement(c, moved ? moved : cfs_hint_get(c, a->old_dir, a->old_name, a->old_len));
	if (!rc && a->exchange)
		rc = cfs_data_store_replacement(c, other);
	return cfs_op_errno(rc);
}

int cfs_fs_rename(struct cfs_op *op, uint64_t parent, const char *name, uint64_t newparent, const char *newname,
		  unsigned flags)
{
	struct cfs_client *c = op->c;
	struct rename_args a = {
		.old_dir = parent, .new_dir = newparent, .old_name = name, .new_name = newname,
		.exchange = flags & RENAME_EXCHANGE_, .whiteout = flags & RENAME_WHITEOUT_,
	};
	struct cfs_rename_req body = { .old_dir = cfs_cpu_to_le64(parent), .new_dir = cfs_cpu_to_le64(newparent),
				       .flags = cfs_cpu_to_le32(flags) };
	struct cfs_cred who = cred_of(op);
	struct cfs_op_req r = { .opcode = CFS_OP_RENAME, .mutating = true, .fixed = &body, .fixed_len = sizeof(body) };
	uint64_t moved = 0, victim;
	struct after after = { .n_stale = 0 };
	struct cfs_rename_rep rep;
	int rc;

	cfs_removal_end(op->tid);
	rc = cfs_op_name_len(name, &a.old_len);
	if (!rc)
		rc = cfs_op_name_len(newname, &a.new_len);
	if (rc)
		return rc;
	if (flags & ~(RENAME_NOREPLACE_ | RENAME_EXCHANGE_ | RENAME_WHITEOUT_))
		return EINVAL;
	if (!cfs_same_shard(parent, newparent))
		return EXDEV;
	if (!(flags & RENAME_NOREPLACE_))
		rc = a.exchange ? cfs_order_destruction(op) : cfs_order_removal(op, newparent, newname, a.new_len);
	if (rc)
		return rc;
	body.old_len = cfs_cpu_to_le32((uint32_t)a.old_len);
	body.new_len = cfs_cpu_to_le32((uint32_t)a.new_len);
	r.more[0] = (struct iovec){ (void *)(uintptr_t)name, a.old_len };
	r.more[1] = (struct iovec){ (void *)(uintptr_t)newname, a.new_len };
	if (a.whiteout)
		r.more[2] = (struct iovec){ &who, sizeof(who) };
	if (cfs_dcache_name(c->dcache, parent, name, a.old_len, 0, &moved) != CFS_DC_PRESENT)
		moved = 0;
	rc = flags & RENAME_NOREPLACE_ ? 0 : store_moved(c, &a, moved, &body.stored);
	if (rc)
		return rc;
	victim = hint_begin(c, newparent, newname, a.new_len, &body.hint_open);
	rc = cfs_is_snapdir_name(name, a.old_len) && cfs_ino_is_view(cfs_hint_get(c, parent, name, a.old_len)) ? EROFS :
													      prepare_removal(c, victim);
	if (rc) {
		hint_end(c, victim, 0);
		return rc;
	}
	after.hold = victim && !a.exchange && cfs_front(c)->refs.hold_local(c, victim, newname);
	body.hint_open |= after.hold;
	cfs_front(c)->refs.renaming(c, name, newname);
	body.hint_ino = cfs_cpu_to_le64(cfs_same_shard(newparent, victim) ? victim : 0);
	rc = cfs_op_mutate(op, &r, sizeof(rep), (const uint64_t[]){ parent, newparent, moved, victim }, 4);
	if (rc) {
		hint_end(c, victim, rc);
		cfs_dcache_drop_name(c->dcache, parent, name, a.old_len);
		cfs_dcache_drop_name(c->dcache, newparent, newname, a.new_len);
		return cfs_op_errno(rc);
	}
	memcpy(&rep, cfs_thread_buf(op->t), sizeof(rep));
	if (r.rep_len == sizeof(rep) + (parent == newparent ? 1 : 2) * sizeof(*a.dirattrs))
		memcpy(a.dirattrs, (const char *)cfs_thread_buf(op->t) + sizeof(rep), r.rep_len - sizeof(rep));
	cfs_debug("rename %llu/%s to %llu/%s: hint %llu open %u; inode %llu instead of %llu links %u orphan %u",
		  (unsigned long long)parent, name, (unsigned long long)newparent, newname, (unsigned long long)victim,
		  body.hint_open, (unsigned long long)cfs_attr_ino(&rep.attr), (unsigned long long)cfs_attr_ino(&rep.other),
		  cfs_le32_to_cpu(rep.other.nlink), cfs_le32_to_cpu(rep.orphan));
	if (rep.other.nlink || cfs_attr_ino(&rep.other) != victim)
		victim_stays(c, victim);
	if (rep.other.ino && !a.exchange)
		forget_data(op, &rep.other, cfs_le32_to_cpu(rep.valid), rep.orphan);
	cfs_op_guard(op);
	renamed(c, &a, &rep, r.break_gen, &after);
	if (rep.other.ino && !rep.other.nlink)
		cfs_removed_add(c, &rep.other);
	if (victim && !a.exchange && rep.other.ino && !cfs_same_shard(newparent, victim))
		cfs_junction_removed(c, victim);
	forget_stale(c, &after);
	if (parent != newparent) {
		changed_parent(c, &rep.attr);
		if (a.exchange)
			changed_parent(c, &rep.other);
	}
	if (after.stale_new || after.stale_old) {
		cfs_op_unguard(op);
		if (after.stale_new)
			expire_moved(c, newparent, newname, &rep.attr);
		if (after.stale_old)
			expire_moved(c, parent, name, &rep.other);
		cfs_op_guard(op);
	}
	defer(op, &after, victim);
	return 0;
}
