// SPDX-License-Identifier: MIT
/* op.c - see op.h. */
#include "client/fs/op.h"

#include "base/log.h"
#include "client/cache/memo.h"
#include "client/fs/async.h"
#include "client/fs/atime/atime.h"
#include "client/fs/busy_dirs.h"
#include "client/fs/intents.h"
#include "client/fs/lock/lockstate.h"
#include "client/fs/orphans.h"

#include <claudefs/wire_listing.h>
#include <claudefs/wire_owner.h>
#include <claudefs/wire_volume.h>

/* ---- errors and requests ---- */
int cfs_op_errno(int rc)
{
	switch (-rc) {
	case ESHUTDOWN: /* these are about a connection of ours, which the caller knows nothing of */
	case EPIPE:
	case ECONNRESET:
	case ECONNREFUSED:
	case ECONNABORTED:
	case ENETUNREACH:
	case EHOSTUNREACH:
	case EHOSTDOWN:
		return EIO;
	}
	return rc < 0 ? -rc : rc < 512 ? rc : EIO;
}

int cfs_op_errno_stale(int rc)
{
	return rc == ENOENT ? ESTALE : cfs_op_errno(rc);
}

void cfs_op_guard(struct cfs_op *op)
{
	cfs_reply_begin(op->c);
	op->t->req = NULL;
	op->guarded = true;
}

void cfs_op_unguard(struct cfs_op *op)
{
	op->guarded = false;
	op->t->req = op->req;
	cfs_reply_end(op->c);
}

void cfs_op_finish(struct cfs_op *op)
{
	if (op->guarded) {
		cfs_busy_completed(op->t);
		return;
	}
	op->t->req = NULL;
	cfs_busy_end_now(op->t);
}

void cfs_op_end(struct cfs_op *op)
{
	const struct cfs_op_after *after = &op->after;
	struct cfs_client *c = op->c;

	op->t->req = NULL;
	if (op->guarded)
		cfs_reply_end(c);
	op->guarded = false;
	if (after->orphan && after->hold)
		cfs_orphan_hold(c, after->orphan);
	else if (after->orphan)
		cfs_orphan_watch(c, after->orphan);
	if (after->victim)
		cfs_victim_end(c, after->victim);
	if (after->stale)
		cfs_front(c)->cache.inval_attr(c, after->stale);
	if (after->mirror_name)
		cfs_dcache_mirror_name(c->dcache, after->mirror_dir, after->mirror_name,
				       strlen(after->mirror_name));
	if (after->mirror_ino)
		cfs_dcache_mirror_attr(c->dcache, after->mirror_ino);
	cfs_payer_set((struct cfs_payer){ 0 });
}

int cfs_op_use(struct cfs_op *op, struct cfs_fh *fh)
{
	cfs_lockstate_await_release(op->c);
	if (cfs_unlikely(cfs_lockstate_revoked(op->c, fh)))
		return EIO;
	if (fh->opener.account)
		cfs_payer_set(fh->opener);
	CFS_ASSERT(op->t->n_fhs < CFS_ARRAY_SIZE(op->t->fhs));
	__atomic_add_fetch(&fh->users, 1, __ATOMIC_RELAXED);
	op->t->fhs[op->t->n_fhs++] = fh;
	return 0;
}

int cfs_op_call(struct cfs_op *op, struct cfs_op_req *r)
{
	struct iovec body[4] = { { (void *)(uintptr_t)r->fixed, r->fixed_len } };
	struct cfs_call call = {
		.opcode = r->opcode,
		.mutating = r->mutating,
		.body = body,
		.n_body = 1,
		.rep = r->rep,
		.rep_max = r->rep_max,
		.timeout_ms = r->timeout_ms,
		.map_epoch = r->map_epoch,
	};
	int rc;

	for (unsigned i = 0; i < 3; i++)
		if (r->more[i].iov_len)
			body[call.n_body++] = r->more[i];
	if (!r->rep) {
		call.rep = cfs_thread_buf(op->t);
		call.rep_max = CFS_BODY_MAX;
	}
	rc = cfs_call_again(op->c, &call);
	if (rc == EACCES)
		cfs_count(op->c, denied);
	r->rep_len = call.rep_len;
	r->break_gen = call.break_gen;
	return rc;
}

int cfs_op_call_want(struct cfs_op *op, struct cfs_op_req *r, size_t want)
{
	int rc = cfs_op_call(op, r);

	if (!rc && r->rep_len < want) {
		cfs_err("a reply to request %u has %u bytes, fewer than %zu", r->opcode, r->rep_len,
			want);
		rc = -EPROTO;
	}
	return rc;
}

int cfs_op_call_cached(struct cfs_op *op, struct cfs_op_req *r, size_t want)
{
	struct cfs_memo_key key = { .ino = cfs_get_le64(r->fixed),
				    .opcode = r->opcode,
				    .name = r->more[0].iov_base,
				    .name_len = r->more[0].iov_len };
	struct cfs_memo_value value = { .data = r->rep ? r->rep : cfs_thread_buf(op->t),
					.len = r->rep ? r->rep_max : CFS_BODY_MAX };

	CFS_ASSERT(r->fixed_len <= sizeof(key.ino) + sizeof(key.args));
	memcpy(key.args, (const uint8_t *)r->fixed + sizeof(key.ino),
	       r->fixed_len - sizeof(key.ino));
	key.stamp = cfs_op_stamp(op->c, key.ino);
	if (cfs_memo_get(op->c->fs->memo, &key, &value)) {
		r->rep_len = value.len;
		return value.status;
	}
	value.status = cfs_op_call_want(op, r, want);
	value.len = r->rep_len;
	if (!value.status || value.status == ENODATA || value.status == ENXIO)
		cfs_memo_put(op->c->fs->memo, &key, &value);
	return value.status;
}

/*
 * A file that gets a new `parent` may be open on other clients, which a delegation rules out. A
 * rename within a directory also sets it, for a file that once had a second link.
 */
static bool may_set_parent(const struct cfs_op_req *r)
{
	return r->opcode == CFS_OP_LINK || r->opcode == CFS_OP_RENAME;
}

static int call_if_owner(struct cfs_op *op, struct cfs_op_req *r, size_t want)
{
	struct cfs_if_owner condition = { .uid = cfs_cpu_to_le32(op->if_owner.uid) };
	struct iovec *last = &r->more[CFS_ARRAY_SIZE(r->more) - 1];
	int rc;

	if (!op->if_owner.applies || !(cfs_client_features(op->c) & CFS_FEAT_IF_OWNER))
		return cfs_op_call_want(op, r, want);
	CFS_ASSERT((r->opcode == CFS_OP_SETATTR || r->opcode == CFS_OP_SETXATTR) && !last->iov_len);
	*last = (struct iovec){ &condition, sizeof(condition) };
	rc = cfs_op_call_want(op, r, want);
	*last = (struct iovec){ NULL, 0 };
	if (rc != CFS_E_PROTO)
		return rc;
	/* This leader is of release 0.5. It gets a request that was checked against its attributes. */
	return op->if_owner.changes ? cfs_op_call_want(op, r, want) : EOWNERDEAD;
}

bool cfs_op_owner_changed(struct cfs_op *op, int *err)
{
	if (*err != EOWNERDEAD)
		return false;
	if (++op->if_owner.changes < CFS_OWNER_CHANGES_MAX)
		return true;
	*err = ESTALE;
	return false;
}

int cfs_op_mutate(struct cfs_op *op, struct cfs_op_req *r, size_t want, const uint64_t *busy,
		  unsigned n_busy)
{
	int rc;

	r->mutating = true;
	cfs_lockstate_await_release(op->c);
	if (cfs_lockstate_forbids(op->c, r->opcode, r->fixed, r->more))
		return EIO;
	if (cfs_async_call(op, r))
		return 0;
	for (unsigned i = 0; i < n_busy; i++)
		if (busy[i])
			cfs_busy_begin(op->c, busy[i]);
	rc = call_if_owner(op, r, want);
	for (unsigned i = 0; i < n_busy; i++) {
		if (busy[i] && may_set_parent(r))
			cfs_intents_revoke(op->c, busy[i]);
		if (busy[i])
			cfs_busy_end_later(op->c, busy[i]);
	}
	return rc;
}

int cfs_op_name_len(const char *name, size_t *ret_len)
{
	*ret_len = strlen(name);
	if (!*ret_len)
		return EINVAL;
	return *ret_len > CFS_NAME_MAX ? ENAMETOOLONG : 0;
}

/* ---- caching ---- */
struct cfs_ttl cfs_op_ttl(struct cfs_client *c, uint64_t ino)
{
	const struct cfs_mds *m = cfs_mds_of(c, ino);
	uint64_t now = cfs_boot_ns(), ttl = 0;

	if (cfs_mds_caching(m))
		ttl = cfs_lease_ttl_ns(now, __atomic_load_n(&m->deadline_ns, __ATOMIC_ACQUIRE),
				       __atomic_load_n(&m->lease_ms, __ATOMIC_RELAXED));
	return (struct cfs_ttl){ .seconds = (double)ttl / 1e9, .until_ns = ttl ? now + ttl : 0 };
}

uint64_t cfs_op_stamp(struct cfs_client *c, uint64_t ino)
{
	/* The leases in a deleted snapshot are recalled only later, but it must give ESTALE at once. */
	if (cfs_ino_slot(ino) >= CFS_SLOT_FIRST)
		return 0;
	return cfs_op_ttl(c, ino).until_ns ? cfs_dcache_stamp(c->dcache, ino) : 0;
}

double cfs_op_keep_attr(struct cfs_client *c, const struct cfs_attr *attr, uint32_t valid,
			uint64_t since, const struct cfs_ttl *ttl)
{
	cfs_atime_check_offer(c, attr);
	if (!(valid & CFS_V_ATTR) || !ttl->until_ns || !cfs_dcache_put_attr(c->dcache, attr, since))
		return 0;
	cfs_front(c)->cache.given_attr(c, attr, ttl->until_ns);
	return ttl->seconds;
}

double cfs_op_keep_name(struct cfs_client *c, uint64_t dir, const char *name, size_t len,
			uint64_t ino, uint32_t valid, uint64_t since, const struct cfs_ttl *ttl)
{
	cfs_hint_put(c, dir, name, len, ino);
	if (!(valid & CFS_V_ENTRY) || !ttl->until_ns ||
	    !cfs_dcache_put_name(c->dcache, dir, name, len, ino, since, ttl->until_ns))
		return 0;
	return ttl->seconds;
}

double cfs_op_changed_attr(struct cfs_client *c, const struct cfs_attr *attr, uint32_t valid,
			   uint64_t since, const struct cfs_ttl *ttl)
{
	uint64_t ino = cfs_attr_ino(attr);
	/* replies that are older than this change do not count any more */
	const bool touched = !cfs_client_note_attr(c, &since, ino, cfs_attr_governor(attr));

	cfs_dcache_drop_attr(c->dcache, ino);
	return touched ? 0 : cfs_op_keep_attr(c, attr, valid, since, ttl);
}

double cfs_op_changed_name(struct cfs_client *c, uint64_t dir, const char *name, size_t len,
			   uint64_t ino, uint32_t valid, uint64_t since, const struct cfs_ttl *ttl)
{
	const bool touched = !cfs_client_note_name(c, &since, dir, name, len);
	double kept;

	kept = cfs_op_keep_name(c, dir, name, len, ino, touched ? 0 : valid, since, ttl);
	if (!(kept > 0)) /* else the new one has taken the place of the old */
		cfs_dcache_drop_name(c->dcache, dir, name, len);
	return kept;
}

void cfs_op_changed_dir(struct cfs_client *c, uint64_t dir, const struct cfs_attr *dirattr,
			uint32_t valid, uint64_t since)
{
	struct cfs_ttl ttl = cfs_op_ttl(c, dir);

	if (dirattr && (valid & CFS_V_DIRATTR) && cfs_attr_ino(dirattr) == dir) {
		cfs_op_changed_attr(c, dirattr, CFS_V_ATTR, since, &ttl);
		return;
	}
	const uint64_t checked = cfs_breaks_gen(&c->breaks);
	const bool has_access = dirattr && (valid & CFS_V_ACCESS) && cfs_attr_ino(dirattr) == dir &&
				!cfs_breaks_attr(&c->breaks, since, dir, dir);
	const uint64_t noted = cfs_client_note(c, CFS_BRK_DIRATTR, dir, 0, NULL, 0);

	cfs_dcache_drop_attr(c->dcache, dir);
	if (has_access && noted == checked + 1) /* else a recall may have come in between */
		cfs_busy_dirs_put(c, dirattr, noted);
}

void cfs_op_overlay(struct cfs_client *c, struct cfs_attr *attr)
{
	struct cfs_data *d;

	if (!S_ISREG(cfs_le32_to_cpu(attr->mode)) || !cfs_has_data(c))
		return;
	d = cfs_data_find(c, cfs_attr_ino(attr));
	if (d) {
		cfs_data_attr(d, attr);
		cfs_data_put(d);
	}
}

void cfs_op_deliver(struct cfs_client *c, const struct cfs_attr *attr, struct cfs_entry *e)
{
	e->attr = *attr;
	cfs_op_overlay(c, &e->attr);
	if (S_ISDIR(cfs_le32_to_cpu(attr->mode)))
		cfs_inode_remember(c, attr);
}

void cfs_op_entry(struct cfs_client *c, const struct cfs_attr *attr, uint32_t valid, uint64_t since,
		  const struct cfs_ttl *ttl, struct cfs_entry *e)
{
	e->attr_timeout = cfs_op_keep_attr(c, attr, valid, since, ttl);
	cfs_op_deliver(c, attr, e);
}

int cfs_op_settle(struct cfs_op *op, struct cfs_data *d, uint32_t loss_mark)
{
	int rc;

	if (!op->c->persist)
		return 0;
	rc = cfs_data_flush(d);
	return cfs_op_errno(rc ? rc : cfs_data_lost_since(d, loss_mark));
}
