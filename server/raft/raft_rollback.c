// SPDX-License-Identifier: MIT
/*
 * raft_rollback.c - guards against members whose journal has gone back in time, which Raft assumes
 * never happens. None of them changes the outcome in a group where it does not.
 */
#include "server/raft/raft_log_i.h"

#include "base/log.h"

#include <claudefs/wire_recover.h>
#include <inttypes.h>
#include <string.h>

void cfs_raft_log_set_floor(struct cfs_raft_log *l, uint64_t index)
{
	l->floor = index;
}

void cfs_raft_log_protect(struct cfs_raft_log *l, uint64_t index)
{
	l->protected = index;
}

bool cfs_raft_log_command(const struct cfs_raft_log *l, uint64_t index, void *out, size_t len)
{
	const struct cfs_elog_entry *e = cfs_elog_get(&l->elog, index);

	if (!e || e->type != RAFT_COMMAND || !e->buf || e->buf->len < len)
		return false;
	memcpy(out, e->buf->data, len);
	return true;
}

bool cfs_raft_below_floor(const struct cfs_raft_log *l, const struct raft_message *m)
{
	return m->type == RAFT_REQUEST_VOTE && m->request_vote.last_log_index < l->floor;
}

uint64_t cfs_raft_last_term(const struct cfs_raft_log *l)
{
	const struct cfs_elog_entry *e = cfs_elog_get(&l->elog, cfs_elog_last(&l->elog));

	if (e)
		return e->term;
	return l->installing ? l->install.term : l->snap_term;
}

uint64_t cfs_raft_message_term(const struct raft_message *m)
{
	switch (m->type) {
	case RAFT_APPEND_ENTRIES:
		return m->append_entries.term;
	case RAFT_APPEND_ENTRIES_RESULT:
		return m->append_entries_result.term;
	case RAFT_REQUEST_VOTE:
		return m->request_vote.term;
	case RAFT_REQUEST_VOTE_RESULT:
		return m->request_vote_result.term;
	case RAFT_INSTALL_SNAPSHOT:
		return m->install_snapshot.term;
	default:
		return m->timeout_now.term;
	}
}

/* Only an empty log moves on to a later generation. */
bool cfs_raft_other_generation(const struct cfs_raft_log *l, const struct raft_message *m)
{
	const uint32_t theirs = cfs_generation_of(cfs_raft_message_term(m));
	const uint32_t ours = cfs_generation_of(l->term);

	return theirs < ours || (theirs > ours && cfs_raft_log_last(l));
}

static bool conflicts(const struct cfs_raft_log *l, uint64_t index, uint64_t term)
{
	const struct cfs_elog_entry *e = cfs_elog_get(&l->elog, index);

	return e && index <= cfs_max(l->protected, l->committed) && e->term != term;
}

bool cfs_raft_contradicts(const struct cfs_raft_log *l, const struct raft_append_entries *a)
{
	bool found = conflicts(l, a->prev_log_index, a->prev_log_term);

	for (unsigned i = 0; i < a->n_entries && !found; i++)
		found = conflicts(l, a->prev_log_index + 1 + i, a->entries[i].term);
	return found && a->term >= l->term;
}

/*
 * libraft asserts that a member never rejects what it has acknowledged. One such answer may be a
 * late one. If a request sent after it gets the same, the member has lost entries: the leader then
 * starts a new term, in which it assumes nothing about anyone's log.
 */
bool cfs_raft_filter_result(struct cfs_raft_log *l, struct cfs_raft_in *in)
{
	struct raft_append_entries_result *r = &in->m.append_entries_result;
	const raft_id id = in->m.server_id;
	raft_index match;

	if (!r->rejected || r->term != l->term || raft_match_index(&l->raft, id, &match) ||
	    (r->rejected > match && r->last_log_index >= match)) {
		if (l->back.id == id)
			l->back.id = 0;
		return true;
	}
	if (!l->back.id || l->back.term != l->term ||
	    cfs_clock_boot_ns(l->clock) > l->back.seen_ns + l->election_ms * CFS_NSEC_PER_MSEC)
		l->back = (struct raft_back){ id, l->term, cfs_clock_boot_ns(l->clock) };
	if (l->back.id != id || in->stamp <= l->back.seen_ns)
		return false;
	cfs_warn("shard %" PRIu32 ": member %llu has no log entry %llu, but had acknowledged %llu: "
		 "its journal was rolled back, and is filled again in a new term",
		 l->group, id, r->rejected, match);
	l->back.id = 0;
	r->term++;
	return true;
}
