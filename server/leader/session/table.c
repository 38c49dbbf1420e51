// SPDX-License-Identifier: MIT
/* table.c - the sessions of the state, which a leader knows from its first applied entry on. */
#include "server/leader/session/session.h"

#include "server/meta/writers.h"

struct shard_sess *sess_find(struct cfs_shard *s, uint64_t id)
{
	return cfs_htable_find(&s->sessions, id, struct shard_sess, node);
}

int sess_add(struct cfs_shard *s, uint64_t id, uint32_t slots, const char *name, size_t name_len,
	     struct shard_sess **ret_sess)
{
	struct shard_sess *sess = sess_find(s, id);

	if (sess) {
		*ret_sess = sess;
		return 0;
	}
	CFS_ASSERT(slots <= CFS_SLOTS_MAX);
	sess = calloc(1, sizeof(*sess) + slots * sizeof(sess->slots[0]));
	if (!sess)
		return -ENOMEM;
	sess->name = strndup(name, name_len);
	if (!sess->name) {
		free(sess);
		return -ENOMEM;
	}
	sess->id = id;
	sess->n_slots = slots;
	sess->deposed = cfs_meta_writer_role(s->p.meta, id, NULL) == CFS_WRITER_DEPOSED;
	sess->deadline_ns = s->now_ns + s->lease_ns;
	cfs_list_init(&sess->conns);
	cfs_list_init(&sess->ops);
	cfs_list_init(&sess->brks);
	cfs_list_init(&sess->ranges);
	cfs_list_init(&sess->marks);
	cfs_list_init(&sess->silence.due_link);
	cfs_list_init(&sess->silence.doubt_link);
	cfs_lease_owner_init(&sess->leases);
	cfs_htable_add(&s->sessions, &sess->node, id);
	cfs_list_add_tail(&s->sess_list, &sess->link);
	s->n_absent++;
	*ret_sess = sess;
	return 0;
}

void sess_note_reclaimed(struct cfs_shard *s, struct shard_sess *sess)
{
	s->n_absent -= !sess->reclaimed;
	s->n_absent_marked -= !sess->reclaimed && sess->marks_complete;
	sess->reclaimed = true;
}

void sess_end_grace_if_complete(struct cfs_shard *s)
{
	if (s->ready && !s->n_absent)
		s->grace = false;
}

bool silence_protects(const struct shard_sess *sess)
{
	const struct shard_silence *silence = &sess->silence;

	return silence->next != CFS_STANDING_PLAIN && !silence->process_ended &&
	       !silence->stalling && !sess->evicting && !sess->replaced && !sess_is_keeper(sess);
}

enum silence_yield silence_yield(const struct cfs_shard *s, const struct shard_sess *sess)
{
	const struct shard_silence *silence = &sess->silence;

	if (silence->standing != CFS_STANDING_SILENT || silence->next != CFS_STANDING_SILENT ||
	    s->now_ns < silence->returning_ns || sess->n_ops || sess->fencing)
		return YIELDS_NOTHING;
	if (sess->superseded)
		return YIELDS_ALL;
	return s->now_ns < sess->deadline_ns + SILENCE_DIRTY_LIVES * s->lease_ns ? YIELDS_CLEAN :
										   YIELDS_ALL;
}

/* ---- for the node ---- */

bool cfs_shard_knows_sessions(const struct cfs_shard *s)
{
	return s->leader && s->ready;
}

bool cfs_shard_session_gone(struct cfs_shard *s, uint64_t session)
{
	return s->ready && !sess_find(s, session);
}

const char *cfs_shard_session_name(struct cfs_shard *s, uint64_t session)
{
	const struct shard_sess *sess = sess_find(s, session);

	return sess ? sess->name : NULL;
}

bool cfs_shard_evict(struct cfs_shard *s, uint64_t session)
{
	struct shard_sess *sess = sess_find(s, session);

	if (sess)
		sess->evicting = true;
	return sess;
}
