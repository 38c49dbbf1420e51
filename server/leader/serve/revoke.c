// SPDX-License-Identifier: MIT
/* revoke.c - what other sessions take from a silent one (docs/internals/silence.md). */
#include "server/leader/serve/serve.h"
#include "server/meta/path_walk.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/limit.h"
#include "base/test_assert.h"

CFS_LIMIT(FILES_NAMED, 32u, 1); /* in events, for one silence or eviction */
CFS_LIMIT(PATH_STEPS_MAX, 32u, 1);

static bool may_be_dirty(struct cfs_shard *s, const struct shard_sess *sess, uint64_t ino)
{
	return lease_may_be_dirty(cfs_lease_get(&s->leases, &sess->leases, ino)) ||
	       range_is_held_by(sess, ino);
}

/* Dirty data and locks outlast a silent session's lease, unless it is a gateway with a successor. */
static bool has_had_its_time(const struct cfs_shard *s, const struct shard_sess *sess)
{
	return sess->superseded ||
	       s->now_ns >= sess->deadline_ns + SILENCE_DIRTY_LIVES * s->lease_ns;
}

/* ---- events ---- */

static void report_file(struct cfs_shard *s, const struct shard_sess *sess, uint64_t ino)
{
	char text[CFS_PATH_WALK_BYTES + 128];
	struct cfs_path_walk walk;
	const char *path = NULL;
	int rc = -EAGAIN;

	cfs_path_walk_init(&walk, ino);
	for (unsigned i = 0; rc == -EAGAIN && i < PATH_STEPS_MAX; i++)
		rc = cfs_path_walk_step(s->p.meta, &walk, &path);
	snprintf(text, sizeof(text), "may have unstored changes of inode %" PRIu64 "%s%s", ino,
		 rc ? "" : ": ", rc ? "" : path);
	if (s->p.evicted)
		s->p.evicted(s->p.arg, sess->id, sess->name, text);
}

static bool report_dirty(struct cfs_shard *s, struct shard_sess *sess, uint64_t ino)
{
	sess->silence.n_given_up++;
	if (sess->silence.n_given_up <= FILES_NAMED)
		report_file(s, sess, ino);
	return true;
}

void revoke_report_rest(struct cfs_shard *s, struct shard_sess *sess)
{
	char text[96];

	if (sess->silence.n_given_up > FILES_NAMED && s->p.evicted) {
		snprintf(text, sizeof(text), "may have unstored changes of %" PRIu64 " more files",
			 sess->silence.n_given_up - FILES_NAMED);
		s->p.evicted(s->p.arg, sess->id, sess->name, text);
	}
	sess->silence.n_given_up = 0;
}

void revoke_report_eviction(struct cfs_shard *s, struct shard_sess *sess)
{
	const struct cfs_list *pos;

	cfs_list_for_each(pos, &sess->leases.leases) {
		const struct cfs_lease *l = cfs_list_entry(pos, struct cfs_lease, owner_link);

		if (lease_may_be_dirty(l))
			report_dirty(s, sess, l->obj->ino);
	}
	range_files_of(s, sess, report_dirty);
	revoke_report_rest(s, sess);
}

/* ---- leases ---- */

/* A lease on a file may stand for an open one, so its record stays. False without memory. */
static bool revoke_lease(struct cfs_shard *s, struct shard_sess *sess, uint64_t ino)
{
	struct cfs_lease *l = cfs_lease_get(&s->leases, &sess->leases, ino);

	CFS_TEST_ASSERT(sess->silence.standing == CFS_STANDING_SILENT && !sess->n_ops);
	CFS_TEST_ASSERT(!may_be_dirty(s, sess, ino) || has_had_its_time(s, sess));
	if (!marks_withdraw(s, sess, ino))
		return false;
	sess->silence.resuming = NULL;
	if (may_be_dirty(s, sess, ino)) {
		report_dirty(s, sess, ino);
		revoke_note_doubt(s, sess, ino);
	}
	range_revoke(s, sess, ino);
	if (l)
		cfs_lease_lower(&s->leases, l, CFS_LEASE_NONE, !l->obj->dir);
	open_kick(s, ino);
	return true;
}

/* The inodes whose leases a recall would end. */
struct wanted {
	uint64_t inos[2 * CFS_BREAK_MAX];
	unsigned n;
	bool dirty;
	bool collects; /* it asks for what a `cache=cto` client's kernel has written */
};

static void find_wanted(struct cfs_shard *s, const struct shard_brk *b, struct wanted *ret)
{
	*ret = (struct wanted){ .dirty = b->tag == b->sess->credits_trim_tag };
	if (b->ask_ino && !ret->dirty)
		ret->inos[ret->n++] = b->ask_ino;
	for (const struct cfs_break_item *it = b->items; it < b->items + b->n; it++) {
		const uint32_t flags = cfs_le32_to_cpu(it->flags);

		if (flags & (CFS_BRK_DATA | CFS_BRK_RANGES))
			ret->inos[ret->n++] = cfs_le64_to_cpu(it->ino);
		if (flags & (CFS_BRK_DIR | CFS_BRK_DELEGATION))
			ret->inos[ret->n++] = cfs_le64_to_cpu(it->dir);
		ret->collects |= (flags & CFS_BRK_COLLECT) != 0;
	}
	for (unsigned i = 0; i < ret->n; i++)
		ret->dirty |= may_be_dirty(s, b->sess, ret->inos[i]);
}

static void examine_recall(struct cfs_shard *s, struct shard_brk *b, enum silence_yield yield)
{
	struct wanted wanted;

	if (b->op && cfs_le32_to_cpu(b->items[0].flags) & CFS_BRK_LOCKS)
		return; /* that request calls revoke_locks() */
	find_wanted(s, b, &wanted);
	if (b->op && (wanted.dirty || wanted.collects) && revoke_spares(b->op, b->sess))
		break_release_op(s, b);
	if (wanted.dirty && (yield != YIELDS_ALL || !break_is_awaited(s, b)))
		return;
	for (unsigned i = 0; i < wanted.n; i++)
		if (b->shed ? !marks_withdraw(s, b->sess, wanted.inos[i]) :
			      !revoke_lease(s, b->sess, wanted.inos[i]))
			return;
	b->sess->silence.resuming = NULL;
	break_presume(s, b);
}

void revoke_due(struct cfs_shard *s)
{
	while (!cfs_list_empty(&s->silent_due)) {
		struct shard_sess *sess =
			cfs_list_first(&s->silent_due, struct shard_sess, silence.due_link);
		const enum silence_yield yield = silence_yield(s, sess);
		struct cfs_list *pos, *next;

		cfs_list_del(&sess->silence.due_link);
		if (yield == YIELDS_NOTHING)
			continue;
		cfs_list_for_each_safe(pos, next, &sess->brks)
			examine_recall(s, cfs_list_entry(pos, struct shard_brk, sess_link), yield);
	}
}

/* ---- locks ---- */

/* A lock can protect any file, so it lasts as long as dirty data does, even on a clean file. */
static bool yields_locks(struct cfs_shard *s, const struct cfs_lock_holder *holder)
{
	const struct shard_sess *sess = sess_find(s, holder->session);

	return sess && silence_yield(s, sess) == YIELDS_ALL &&
	       !(cfs_pid_is_proxy(holder->pid) && proxy_locks_are_held(s, sess));
}

/* After an outage that has hit both, the first client to return must not take the other's locks. */
static bool may_take_locks(const struct cfs_shard *s, const struct shard_sess *sess)
{
	return s->now_ns <= sess->deadline_ns && s->now_ns >= sess->silence.takes_locks_ns;
}

/* The lease goes too, so that what was written under the locks cannot be committed later. */
static bool revoke_locks_of(struct cfs_shard *s, struct shard_sess *sess, uint64_t ino)
{
	const struct cfs_lock_revocation revocation = { .session = cfs_cpu_to_le64(sess->id),
							.ino = cfs_cpu_to_le64(ino) };

	CFS_TEST_ASSERT(has_had_its_time(s, sess));
	if (!revoke_lease(s, sess, ino) ||
	    record_log(s, CFS_LOG_REVOKE, sess->id, &revocation, sizeof(revocation)))
		return false;
	cfs_warn("session %" PRIu64 " (%s) is silent, and loses its locks on inode %" PRIu64,
		 sess->id, sess->name, ino);
	sess->silence.n_revoking++;
	revoke_schedule(s, sess);
	return true;
}

/* Nothing is revoked while another holder would keep the request from succeeding. */
bool revoke_locks(struct cfs_shard *s, const struct shard_op *op,
		  const struct cfs_lock_holder *holders, unsigned n)
{
	bool any = false;

	if (!may_take_locks(s, op->sess))
		return false;
	for (unsigned i = 0; i < n; i++)
		if (!yields_locks(s, &holders[i]))
			return false;
	for (unsigned i = 0; i < n; i++)
		if (!i || holders[i].session != holders[i - 1].session)
			any |= revoke_locks_of(s, sess_find(s, holders[i].session), op->ino);
	return any;
}
