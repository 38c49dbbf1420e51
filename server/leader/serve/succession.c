// SPDX-License-Identifier: MIT
/* succession.c - when a gateway or a single writer gives way (docs/internals/silence.md). */
#include "server/leader/serve/serve.h"

#include "server/meta/writers.h"

#define HOLD_NS (CFS_PROXY_HOLD_S * CFS_NSEC_PER_SEC)

static bool has_lapsed(const struct cfs_shard *s, const struct shard_sess *sess)
{
	return s->now_ns >= sess->deadline_ns + s->lease_ns / 50;
}

/* ---- gateways ---- */

void keeper_start(struct cfs_shard *s, struct shard_sess *sess, uint64_t age_ns)
{
	sess->silence.standing = sess->silence.next = CFS_STANDING_KEEPER;
	sess->deadline_ns =
		cfs_max(sess->deadline_ns, s->now_ns + HOLD_NS - cfs_min(age_ns, HOLD_NS));
	sess->leases_known = true;
	sess_note_reclaimed(s, sess);
}

int keeper_add(struct cfs_shard *s, const struct shard_sess *ended, uint64_t id)
{
	struct shard_sess *keeper;
	const int rc = sess_add(s, id, 0, ended->name, strlen(ended->name), &keeper);

	if (rc)
		return rc;
	keeper_start(s, keeper, 0);
	keeper->marks_complete = true;
	return 0;
}

bool keeper_is_done(struct cfs_shard *s, const struct shard_sess *sess)
{
	return sess->evicting || sess->succeeded || s->now_ns >= sess->deadline_ns ||
	       !cfs_meta_session_holds(s->p.meta, sess->id);
}

bool proxy_locks_are_held(const struct cfs_shard *s, const struct shard_sess *sess)
{
	const uint64_t kept_ns = SILENCE_KEPT_LIVES * s->lease_ns;

	if (sess->evicting || sess->succeeded)
		return false;
	return sess->silence.standing != CFS_STANDING_SILENT ||
	       s->now_ns + kept_ns < sess->silence.expiry_ns + HOLD_NS;
}

/* A silent predecessor would otherwise keep the lock from its own client. */
static void end_predecessors(struct cfs_shard *s, const struct shard_sess *heir,
			     struct cfs_lock_req req)
{
	struct cfs_lock_holder holders[SHARD_LOCK_BLOCKERS];
	int n;

	req.kind = CFS_LOCK_WRITE;
	n = cfs_meta_lock_blockers(s->p.meta, heir->id, &req, holders, SHARD_LOCK_BLOCKERS);
	while (n-- > 0) {
		struct shard_sess *sess = sess_find(s, holders[n].session);

		if (sess && sess != heir && !sess_is_keeper(sess) && has_lapsed(s, sess) &&
		    holders[n].pid == cfs_le32_to_cpu(req.pid))
			sess->replaced = true;
	}
}

static bool precedes(struct cfs_shard *s, const struct shard_sess *sess,
		     const struct shard_sess *heir)
{
	return sess != heir && !strcmp(sess->name, heir->name) &&
	       (!heir->rights.principal || cfs_meta_session_principal(s->p.meta, sess->id) ==
						   cfs_meta_session_principal(s->p.meta, heir->id));
}

/* A gateway's dirty data consists of unstable writes, which its clients send to the heir again. */
void gateway_supersede(struct cfs_shard *s, const struct shard_sess *heir)
{
	struct cfs_list *pos;

	cfs_list_for_each(pos, &s->sess_list) {
		struct shard_sess *sess = cfs_list_entry(pos, struct shard_sess, link);

		sess->superseded |= precedes(s, sess, heir);
	}
}

/* A gateway grants new locks only after its grace period, so nothing more will be reclaimed. */
static void release_predecessors(struct cfs_shard *s, struct shard_sess *heir)
{
	struct cfs_list *pos;

	if (s->now_ns < heir->succession_ns)
		return;
	heir->succession_ns = s->now_ns + s->lease_ns / 10;
	cfs_list_for_each(pos, &s->sess_list) {
		struct shard_sess *sess = cfs_list_entry(pos, struct shard_sess, link);

		if ((sess_is_keeper(sess) || has_lapsed(s, sess)) && precedes(s, sess, heir))
			sess->succeeded = true;
	}
}

void proxy_lock_requested(struct cfs_shard *s, struct shard_sess *sess,
			  const struct cfs_lock_req *req)
{
	if (!cfs_lock_takes_proxy(req))
		return;
	if (cfs_lock_is_reclaim(req))
		end_predecessors(s, sess, *req);
	else
		release_predecessors(s, sess);
}

/* ---- single writers ---- */

bool writer_has_lapsed(struct cfs_shard *s, const struct shard_sess *sess, uint64_t dir)
{
	uint64_t claimed;

	if (silence_protects(sess) ? silence_yield(s, sess) != YIELDS_ALL : !has_lapsed(s, sess))
		return false;
	return cfs_meta_writer_role(s->p.meta, sess->id, &claimed) == CFS_WRITER_CURRENT &&
	       claimed == dir;
}
