/* SPDX-License-Identifier: MIT */
/*
 * raft_members.c - who belongs to a Raft log: read, and changed by the leader, one member at a time (Ongaro's dissertation, 4.1), so that a
 * majority of the old ones and one of the new ones always have somebody in common.
 */
#include "server/raft/raft_log_i.h"

#include <errno.h>
#include <string.h>

static enum cfs_raft_role role_of(int role)
{
	return role == RAFT_VOTER ? CFS_RAFT_VOTER : CFS_RAFT_LEARNER;
}

static struct raft_server *server_of(const struct raft_configuration *conf, raft_id id)
{
	for (unsigned i = 0; i < conf->n; i++)
		if (conf->servers[i].id == id)
			return &conf->servers[i];
	return NULL;
}

unsigned cfs_raft_log_members(const struct cfs_raft_log *l,
			      struct cfs_raft_peer ret[CFS_RAFT_SERVERS_MAX], uint64_t *ret_index)
{
	const struct raft *r = &l->raft;

	if (!l->started || cfs_raft_dead(l))
		return 0;
	for (unsigned i = 0; i < r->configuration.n; i++) {
		const struct raft_server *s = &r->configuration.servers[i];
		raft_index match = 0;

		if (raft_match_index(r, s->id, &match))
			match = 0;
		ret[i] = (struct cfs_raft_peer){
			.id = s->id, .address = s->address, .role = role_of(s->role), .match = match
		};
	}
	*ret_index = cfs_max(r->configuration_uncommitted_index, r->configuration_committed_index);
	return r->configuration.n;
}

/* without an entry of its own term a leader does not know whether a change of the one before it is still to come */
static bool knows_its_log(const struct cfs_raft_log *l)
{
	const struct cfs_elog_entry *e = cfs_elog_get(&l->elog, l->committed);
	uint64_t term = e ? e->term : l->committed == l->snap_index ? l->snap_term : 0;

	return term == l->term && !l->raft.configuration_uncommitted_index;
}

/* who was alone has let go of entries that a new member will want: it is given a checkpoint, from which on they are kept */
static bool can_tell_others(struct cfs_raft_log *l)
{
	l->keep = true;
	if (l->released <= l->snap_index)
		return true;
	l->checkpoint_wanted = true;
	cfs_raft_maybe_checkpoint(l);
	return false;
}

/* the present members with `id` as it is to be */
static int make_configuration(const struct cfs_raft_log *l, uint64_t id, const char *address,
			      enum cfs_raft_role role, struct raft_configuration *conf)
{
	const struct raft_configuration *now = &l->raft.configuration;
	int raft_role = role == CFS_RAFT_VOTER ? RAFT_VOTER : RAFT_STANDBY, rv = 0;
	bool found = false;
	unsigned voters = 0;

	for (unsigned i = 0; i < now->n && !rv; i++) {
		const struct raft_server *s = &now->servers[i];
		bool it = s->id == id;

		found |= it;
		if (it && role == CFS_RAFT_NONE)
			continue;
		rv = raft_configuration_add(conf, s->id, it ? address : s->address,
					    it ? raft_role : s->role);
	}
	if (!rv && !found)
		rv = raft_configuration_add(conf, id, address, raft_role);
	for (unsigned i = 0; i < conf->n; i++)
		voters += conf->servers[i].role == RAFT_VOTER;
	if (rv)
		return rv == RAFT_DUPLICATEADDRESS ? -EADDRINUSE : -ENOMEM;
	return !voters ? -EINVAL : conf->n > CFS_RAFT_SERVERS_MAX ? -ENOSPC : 0;
}

int cfs_raft_log_change(struct cfs_raft_log *l, uint64_t id, const char *address,
			enum cfs_raft_role role)
{
	const struct raft_server *s = server_of(&l->raft.configuration, id);
	struct raft_configuration conf;
	struct raft_buffer buf;
	int rc;

	CFS_ASSERT(id && strlen(address) <= CFS_RAFT_ADDR_MAX);
	if (cfs_raft_dead(l) || !l->announced || raft_transferee(&l->raft))
		return -ENOTCONN;
	if (!knows_its_log(l))
		return -EAGAIN;
	if (s ? role != CFS_RAFT_NONE && role_of(s->role) == role && !strcmp(s->address, address) :
		role == CFS_RAFT_NONE)
		return 0;
	if (!can_tell_others(l))
		return -EAGAIN;
	raft_configuration_init(&conf);
	rc = make_configuration(l, id, address, role, &conf);
	if (!rc && raft_configuration_encode(&conf, &buf))
		rc = -ENOMEM;
	raft_configuration_close(&conf);
	if (rc)
		return rc;
	rc = cfs_raft_submit(l, RAFT_CHANGE, buf.base, buf.len);
	raft_free(buf.base);
	return rc ? rc : -EINPROGRESS;
}

int cfs_raft_log_hand_over(struct cfs_raft_log *l, uint64_t id)
{
	const struct raft_server *s = server_of(&l->raft.configuration, id);

	if (cfs_raft_dead(l) || !l->announced || raft_transferee(&l->raft))
		return -ENOTCONN;
	if (!s || s->role != RAFT_VOTER || id == l->raft.id)
		return -EINVAL;
	return cfs_raft_transfer(l, id);
}

int cfs_raft_settle_change(struct cfs_raft_log *l, const struct raft_append_entries *a)
{
	const struct cfs_elog_entry *prev = cfs_elog_get(&l->elog, a->prev_log_index);
	uint64_t pending = l->raft.configuration_uncommitted_index;

	if (!pending || !a->n_entries || a->entries[0].type != RAFT_CHANGE ||
	    a->prev_log_index < pending || !prev || prev->term != a->prev_log_term)
		return 0;
	return cfs_raft_commit_change(l, pending, cfs_elog_get(&l->elog, pending));
}

/*
 * libraft lets only those vote who know that they may. But a leader that has just given this member its vote may have died before it could say so, and
 * its log, the only one with that entry, may now need this vote to win. So a learner votes, too: who asks knows whether it counts. Nor does
 * libraft ever stop to believe in a learner's old leader, which is what it takes to vote.
 */
int cfs_raft_step_vote(struct cfs_raft_log *l, struct raft_event *ev)
{
	struct raft *r = &l->raft;
	bool silent =
		cfs_clock_boot_ns(l->clock) - l->leader_ns > l->election_ms * CFS_NSEC_PER_MSEC;
	struct raft_server *self = server_of(&r->configuration, r->id);
	raft_id leader;
	int role, rc;

	if (!self || self->role == RAFT_VOTER || raft_state(r) != RAFT_FOLLOWER)
		return cfs_raft_step(l, ev);
	role = self->role;
	leader = r->follower_state.current_leader.id;
	self->role = RAFT_VOTER;
	if (silent)
		r->follower_state.current_leader.id = 0;
	rc = cfs_raft_step(l, ev);
	self->role = role;
	r->follower_state.current_leader.id = leader;
	return rc;
}
