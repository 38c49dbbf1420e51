// SPDX-License-Identifier: MIT
/*
 * inherit.c - a new leader turns dirty marks into leases, until their sessions have reclaimed.
 * The rules for silent clients then protect dirty data as if the leader had not changed.
 */
#include "server/leader/lease/marks.h"

#include <sys/stat.h>

static bool is_gone(struct cfs_shard *s, uint64_t ino)
{
	struct cfs_attr attr;

	return cfs_meta_getattr(s->p.meta, ino, &attr);
}

/* False if the mark is outdated, or if the lease table is full. */
static bool make_lease(struct cfs_shard *s, struct shard_sess *sess, uint64_t ino,
		       enum cfs_mark_kind kind)
{
	const struct cfs_lease_obj *obj = cfs_lease_obj(&s->leases, ino);
	struct cfs_attr attr;
	bool dir;

	if ((obj && obj->excl) || cfs_meta_getattr(s->p.meta, ino, &attr))
		return false;
	dir = S_ISDIR(cfs_le32_to_cpu(attr.mode));
	if (kind == CFS_MARK_RANGES)
		return cfs_lease_grant(&s->leases, &sess->leases, ino, dir, CFS_LEASE_NONE, true) &&
		       range_grant_whole(s, sess, ino);
	return !range_is_held(s, ino) &&
	       cfs_lease_grant(&s->leases, &sess->leases, ino, dir, CFS_LEASE_EXCL, false);
}

int inherit_load(struct cfs_shard *s, struct shard_sess *sess)
{
	enum cfs_mark_kind kind;
	uint64_t ino = 0;
	int rc;

	for (; !(rc = cfs_meta_next_mark(s->p.meta, sess->id, &ino, &kind)); ino++) {
		struct shard_mark *m;

		if (kind == CFS_MARK_COMPLETE) {
			sess->marks_complete = true;
			s->n_absent_marked++;
			continue;
		}
		m = mark_note(s, sess, ino, kind);
		if (!m)
			return -ENOMEM;
		if (make_lease(s, sess, ino, kind))
			mark_set_inherited(s, m, true);
		else if (!is_gone(s, ino) && !marks_withdraw(s, sess, ino))
			return -ENOMEM;
	}
	return rc == -ENOENT ? 0 : rc;
}

static void lower_to_claim(struct cfs_shard *s, struct shard_sess *sess, uint64_t ino,
			   enum cfs_lease_mode claimed)
{
	struct cfs_lease *l = cfs_lease_get(&s->leases, &sess->leases, ino);

	range_returned(s, sess, ino);
	if (l)
		cfs_lease_lower(&s->leases, l, claimed, l->open);
	open_kick(s, ino);
}

static struct shard_mark *find_inherited(const struct cfs_shard *s, const struct shard_sess *except,
					 uint64_t ino)
{
	struct shard_mark *m;

	cfs_htable_for_key(m, &s->marks.table, ino, node)
		if (m->inherited && m->sess != except)
			break;
	return m;
}

void inherit_disprove(struct cfs_shard *s, const struct shard_sess *sess, uint64_t ino)
{
	const struct shard_mark *m;

	while ((m = find_inherited(s, sess, ino))) {
		const enum cfs_lease_mode claimed = m->claimed;
		struct shard_sess *holder = m->sess;

		if (!marks_withdraw(s, holder, ino))
			return;
		lower_to_claim(s, holder, ino, claimed);
	}
}

void inherit_claimed(struct cfs_shard *s, struct shard_sess *sess, uint64_t ino,
		     enum cfs_lease_mode mode, bool ranges)
{
	struct shard_mark *m = mark_find(s, sess, ino);

	/* It has reported the file as clean, and will ask before it writes again. */
	if (mode == CFS_LEASE_EXCL && !m && sess->marks_complete)
		cfs_lease_get(&s->leases, &sess->leases, ino)->clean = true;
	if (!m || !m->inherited)
		return;
	if (m->kind == CFS_MARK_RANGES ? ranges : mode == CFS_LEASE_EXCL)
		mark_set_inherited(s, m, false);
	else
		m->claimed = cfs_max((enum cfs_lease_mode)m->claimed, mode);
}

/* Others may have the attributes of such a file, so its next OPEN must not find the lease. */
void inherit_finish(struct cfs_shard *s, struct shard_sess *sess)
{
	for (struct cfs_list *pos = sess->marks.next; sess->n_inherited; pos = pos->next) {
		struct shard_mark *m = cfs_list_entry(pos, struct shard_mark, sess_link);

		if (!m->inherited)
			continue;
		mark_set_inherited(s, m, false);
		lower_to_claim(s, sess, m->node.key, m->claimed);
	}
}

/* A writer could not store its data before the grace period ends. */
bool inherit_delays_read(struct cfs_shard *s, const struct shard_sess *sess, uint64_t ino)
{
	const struct cfs_lease_obj *obj = cfs_lease_obj(&s->leases, ino);

	if (!s->grace)
		return false;
	if (range_is_held(s, ino))
		return true;
	if (!obj || !obj->excl || obj->excl->owner == &sess->leases)
		return false;
	return !obj->excl->clean ||
	       !cfs_container_of(obj->excl->owner, struct shard_sess, leases)->reclaimed;
}
