// SPDX-License-Identifier: MIT
/* receive_names.c - the records that move inodes into and out of limbo. They change no times. */
#include "server/meta/mirror/receive_i.h"

#include <inttypes.h>
#include <stdio.h>

struct entry {
	struct cfs_inode *dir; /* which the caller writes */
	const char *name;
	uint32_t len;
	struct cfs_dent d;
	char number[17];
};

static int find(struct cfs_receiver *r, struct entry *ret)
{
	*ret = (struct entry){ .dir = &r->in, .name = r->name, .len = r->name_len };
	if (!S_ISDIR(r->in.mode) || cfs_ms_dent_name_check(r->name, r->name_len) ||
	    r->other == CFS_MIRROR_ROOT_ID)
		return EBADMSG;
	return cfs_ms_dent_find(r->t, r->in.ino, r->name, r->name_len, &ret->d);
}

static int find_in_limbo(struct cfs_receiver *r, uint64_t ino, struct entry *ret)
{
	*ret = (struct entry){ .dir = &r->limbo, .name = ret->number };
	ret->len = (uint32_t)snprintf(ret->number, sizeof(ret->number), "%" PRIx64, ino);
	return cfs_ms_dent_find(r->t, r->limbo.ino, ret->name, ret->len, &ret->d);
}

/* Writes @in. */
static int add(struct cfs_tx *t, struct entry *e, struct cfs_inode *in)
{
	int rc;

	e->d.ino = in->ino;
	e->d.mode = in->mode;
	e->dir->size++;
	e->dir->nlink += S_ISDIR(in->mode);
	e->dir->change++;
	in->change++;
	rc = cfs_ms_inode_put(t, in);
	return rc ? rc : cfs_ms_dent_put(t, e->dir->ino, &e->d, e->name, e->len);
}

static int drop(struct cfs_tx *t, const struct entry *e, const struct cfs_inode *in)
{
	const int rc = cfs_ms_dent_del(t, e->dir->ino, e->d.cookie);

	e->dir->size--;
	e->dir->nlink -= S_ISDIR(in->mode);
	e->dir->change++;
	return rc ? rc : cfs_ms_link_del(t, in, e->dir->ino);
}

int cfs_receive_park(struct cfs_receiver *r, struct cfs_inode *in)
{
	struct entry e;
	const int rc = find_in_limbo(r, in->ino, &e);

	if (rc != ENOENT || !e.d.cookie)
		return rc < 0 ? rc : -EUCLEAN;
	in->parent = in->home = r->limbo.ino;
	return add(r->t, &e, in);
}

static int unpark(struct cfs_receiver *r, const struct cfs_inode *in)
{
	struct entry e;
	const int rc = cfs_ms_required(find_in_limbo(r, in->ino, &e));

	return rc ? rc : drop(r->t, &e, in);
}

/* A junction has no id, and never goes to limbo. ENOENT: the entry is none. */
static int detach_junction(struct cfs_receiver *r, const struct entry *e)
{
	struct cfs_inode in;
	int rc = r->end->extra.move ? cfs_ms_inode_get(r->t, e->d.ino, &in) : ENOENT;

	if (rc || !(in.flags & CFS_IF_JUNCTION))
		return rc ? rc : ENOENT;
	rc = drop(r->t, e, &in);
	if (!rc)
		rc = cfs_ms_inode_put(r->t, e->dir);
	return cfs_ms_required(rc ? rc : cfs_receive_end_junction(r, &in));
}

static int attach_junction(struct cfs_receiver *r, struct entry *e)
{
	struct cfs_inode in;
	int rc = cfs_receive_new_junction(r, &in);

	if (!rc)
		rc = add(r->t, e, &in);
	return rc ? rc : cfs_ms_inode_put(r->t, e->dir);
}

int cfs_receive_detach(struct cfs_receiver *r)
{
	struct cfs_inode in;
	struct entry e;
	int rc = find(r, &e);

	if (rc || (rc = detach_junction(r, &e)) != ENOENT)
		return rc;
	rc = cfs_ms_id_resolve(r->t, r->end, r->other, &in);
	if (rc || in.ino != e.d.ino)
		return rc ? rc : EBADMSG;
	rc = drop(r->t, &e, &in);
	if (!rc)
		rc = cfs_ms_inode_put(r->t, e.dir);
	if (rc || S_ISDIR(in.mode) || in.nlink == 1)
		return rc ? rc : cfs_receive_park(r, &in);
	in.nlink--;
	in.change++;
	return cfs_ms_inode_put(r->t, &in);
}

int cfs_receive_delete(struct cfs_receiver *r)
{
	struct cfs_inode *in = &r->in;
	int rc;

	if (in->parent != r->limbo.ino || (S_ISDIR(in->mode) && in->size))
		return EBADMSG;
	r->end->previous.has_deleted = r->end->tree.top != 0;
	rc = unpark(r, in);
	if (!rc && S_ISDIR(in->mode))
		rc = cfs_ms_dir_removed(r->t, in);
	if (!rc && S_ISDIR(in->mode) && !r->end->m.base.epoch)
		rc = cfs_ms_discarded_put(r->t, in->ino);
	in->nlink = 0;
	return rc ? rc : cfs_ms_inode_destroy(r->t, in, CFS_META_SYNC_EXTENTS);
}

static int may_attach(struct cfs_receiver *r, const struct cfs_inode *in)
{
	int rc;

	if (!S_ISDIR(in->mode))
		return in->nlink < CFS_LINK_MAX ? 0 : EMLINK;
	rc = in->parent == r->limbo.ino ? cfs_ms_is_below(r->t, r->in.ino, in->ino) : EBADMSG;
	return rc ? cfs_ms_optional(rc) : ELOOP;
}

int cfs_receive_attach(struct cfs_receiver *r)
{
	struct cfs_inode in;
	struct entry e;
	int rc = find(r, &e);

	if (rc != ENOENT || !e.d.cookie)
		return rc ? rc : EEXIST;
	if (r->end->extra.move && r->value_len)
		return attach_junction(r, &e);
	rc = cfs_ms_id_resolve(r->t, r->end, r->other, &in);
	if (!rc)
		rc = may_attach(r, &in);
	if (rc)
		return rc;
	if (in.parent == r->limbo.ino) {
		rc = unpark(r, &in);
		in.parent = e.dir->ino;
	} else {
		const struct cfs_ts ctime = in.ctime;

		rc = cfs_ms_link_more(r->t, &in, e.dir->ino);
		in.ctime = ctime;
	}
	if (!rc)
		rc = add(r->t, &e, &in);
	return rc ? rc : cfs_ms_inode_put(r->t, e.dir);
}
