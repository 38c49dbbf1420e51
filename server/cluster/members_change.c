/* SPDX-License-Identifier: MIT */
/*
 * members_change.c - servers join and leave a group while it runs. An administrator's word makes one a learner of Raft's log, or marks its
 * targets in the cluster map as leaving; both are replicated. All that follows from these two the leader does in small steps, each of which any
 * later leader finds done or undone:
 *
 *   a learner that has caught up gets a vote, if that makes the voters an odd number
 *   a leaving server loses its vote, once three others have one; it stays and tells what it has, until the servers that took its places in the groups have copies of
 *   all (refill.c); then it leaves Raft's list, and last of all the map
 *
 * A leader that leaves has somebody else lead first. For whoever has taken a vote away may be the only one who knows, and then be needed to elect a leader:
 * one without a vote does not stand for that.
 */
#include "server/cluster/members_i.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

#define MEMBERS_MIN 3u /* of which one may be away */
#define BEHIND_MAX 256u /* log entries that a server may lack to get a vote */

bool cfs_member_is_leaving(const struct node_members *ms, const struct member *m)
{
	const struct cfs_map_target *first =
		ms->n->map ? cfs_map_target(ms->n->map, (uint32_t)(m->id - 1)) : NULL;

	return m->role && first && cfs_map_is_leaving(first);
}

/* ---- what follows ----------------------------------------------------------------------------------- */

static bool may_vote(const struct node_members *ms, const struct member *m)
{
	return m->role == CFS_RAFT_LEARNER && !cfs_member_is_leaving(ms, m) &&
	       cfs_member_is_here(ms, m) &&
	       m->match + BEHIND_MAX > cfs_raft_log_last(ms->n->raft) &&
	       m->match >= ms->list; /* it knows that it is a learner */
}

/* have all who stay the copies that they should have, by the present map? */
static bool all_filled(const struct node_members *ms)
{
	for (unsigned i = 0; i < ms->count; i++)
		if (ms->m[i].role && !cfs_member_is_leaving(ms, &ms->m[i]) &&
		    ms->m[i].filled < ms->n->map->epoch)
			return false;
	return true;
}

/* who is to get which part next; NULL: all is well */
static const struct member *next_change(const struct node_members *ms, enum cfs_raft_role *ret_role)
{
	const struct member *ready = NULL, *voter = NULL, *learner = NULL;
	unsigned voters = 0, n_ready = 0;

	for (unsigned i = 0; i < ms->count; i++) {
		const struct member *m = &ms->m[i];
		bool leaving = cfs_member_is_leaving(ms, m);

		voters += m->role == CFS_RAFT_VOTER && !leaving;
		if (may_vote(ms, m)) {
			ready = m;
			n_ready++;
		}
		if (leaving && m->role == CFS_RAFT_VOTER)
			voter = m;
		if (leaving && m->role == CFS_RAFT_LEARNER)
			learner = m;
	}
	*ret_role = CFS_RAFT_VOTER;
	if (ready && (voters % 2 == 0 || n_ready > 1))
		return ready;
	*ret_role = CFS_RAFT_LEARNER;
	if (voter &&
	    voters >=
		    MEMBERS_MIN) /* else one of the others is to get a vote first: of two none may fail */
		return voter;
	*ret_role = CFS_RAFT_NONE;
	return learner && all_filled(ms) ? learner : NULL;
}

static int hand_over(struct node_members *ms)
{
	const struct member *to = NULL;
	int rc;

	for (unsigned i = 1; i < ms->count; i++) {
		const struct member *m = &ms->m[i];

		if (m->role == CFS_RAFT_VOTER && !cfs_member_is_leaving(ms, m) &&
		    cfs_member_is_here(ms, m) && (!to || m->match > to->match))
			to = m;
	}
	rc = to ? cfs_raft_log_hand_over(ms->n->raft, to->id) : 0;
	if (to && !rc)
		cfs_info("server %s is to lead", to->addr);
	return rc ? rc : -EAGAIN;
}

/* as cfs_raft_log_change() */
static int change_role(struct node_members *ms, const struct member *m, enum cfs_raft_role role)
{
	if (m == ms->m && m->role == CFS_RAFT_VOTER && role != CFS_RAFT_VOTER)
		return hand_over(ms);
	return cfs_raft_log_change(ms->n->raft, m->id, m->addr, role);
}

void cfs_members_tend(struct node_members *ms)
{
	static const char *const parts[] = { "leaves the cluster", "has no vote any more",
					     "gets a vote" };
	struct cfs_node *n = ms->n;
	const struct member *m;
	enum cfs_raft_role role;
	int rc;

	if (!cfs_node_is_leader(n) || !n->map)
		return;
	for (unsigned i = 0; i < ms->count; i++) {
		m = &ms->m[i];
		if (!m->role || !m->said[0] || !strcmp(m->said, m->addr) ||
		    (i == 0 && ms->count == 1))
			continue;
		rc = cfs_raft_log_change(n->raft, m->id, m->said, m->role);
		if (rc == -EINPROGRESS)
			cfs_info("server %s answers at %s now", m->addr, m->said);
		return;
	}
	m = next_change(ms, &role);
	if (!m)
		return;
	rc = change_role(ms, m, role);
	if (rc == -EINPROGRESS)
		cfs_info("server %s %s", m->addr, parts[role]);
	else if (rc && rc != -EAGAIN && rc != -ENOTCONN)
		cfs_warn("the servers of the cluster cannot be changed: %s", strerror(-rc));
}

/* ---- what an administrator wants --------------------------------------------------------------------- */

static const struct member *find(const struct node_members *ms, uint64_t id)
{
	for (unsigned i = 0; i < ms->count; i++)
		if (ms->m[i].id == id)
			return &ms->m[i];
	return NULL;
}

/* servers that stay */
static unsigned staying(const struct node_members *ms)
{
	unsigned n = 0;

	for (unsigned i = 0; i < ms->count; i++)
		n += ms->m[i].role && !cfs_member_is_leaving(ms, &ms->m[i]);
	return n;
}

#define SAY(status, ...) (snprintf(why, CFS_MEMBER_WHY_MAX, __VA_ARGS__), (status))

/* Raft's answer as that of the request */
static int status_of(int rc, char *why)
{
	if (!rc || rc == -EAGAIN || rc == -EINPROGRESS || rc == -ENOTCONN)
		return rc ? EAGAIN : 0;
	return SAY(-rc, "%s", strerror(-rc));
}

static int add(struct node_members *ms, uint64_t id, const char *addr, char *why)
{
	const struct member *m = find(ms, id);
	unsigned members = 0;

	for (unsigned i = 0; i < ms->count; i++) {
		members += ms->m[i].role != CFS_RAFT_NONE;
		if (ms->m[i].role && ms->m[i].id != id && !strcmp(ms->m[i].addr, addr))
			return SAY(EEXIST, "%s is the server with target %" PRIu64, addr,
				   ms->m[i].id - 1);
	}
	if (m && cfs_member_is_leaving(ms, m))
		return SAY(EBUSY, "%s is being removed", m->addr);
	if (m && m->role && strcmp(m->addr, addr))
		return SAY(EEXIST, "the server with target %" PRIu64 " is %s", id - 1, m->addr);
	if (m && m->role) /* committed? */
		return status_of(cfs_raft_log_change(ms->n->raft, id, addr, m->role), why);
	if (members >= CFS_NODE_MEMBERS_MAX)
		return SAY(ENOSPC, "there are %u servers, and there can be no more", members);
	if (!m || !cfs_member_is_here(ms, m) || strcmp(m->said, addr))
		return SAY(EHOSTUNREACH,
			   "no server with target %" PRIu64
			   " at %s has asked to join: start it with [cluster] join = %s",
			   id - 1, addr, ms->m[0].said);
	/* its own log may say that it learns: of a leader that died when it had begun to add it, or from before it was removed. With a vote it would be another cluster's */
	if (m->says_role == CFS_RAFT_VOTER || cfs_map_target(ms->n->map, (uint32_t)(id - 1)))
		return SAY(EEXIST,
			   "target %" PRIu64
			   " of %s has been in use: format it anew, with a number that is free",
			   id - 1, addr);
	if (!m->list && !(m->flags & CFS_TARGETS_WAITS))
		return EAGAIN; /* it is still asking around */
	return status_of(cfs_raft_log_change(ms->n->raft, id, addr, CFS_RAFT_LEARNER), why);
}

static int change_map(struct node_members *ms, const char *leave, uint32_t copies, char *why)
{
	struct cfs_map *map;
	const char *bad;
	int rc = cfs_map_decode(ms->n->map_bytes, ms->n->map_len, &map, &bad);

	if (rc)
		return SAY(ENOMEM, "out of memory");
	rc = leave ? cfs_map_leave(map, leave) : cfs_map_widen(map, copies);
	map->epoch++;
	if (!rc)
		rc = cfs_node_change_map(ms->n, map);
	cfs_map_free(map);
	if (rc == -ENOSPC)
		return SAY(ENOSPC, "too few of the other servers are there to take the copies");
	return rc ? status_of(rc, why) : EAGAIN;
}

static int leave(struct node_members *ms, uint64_t id, char *why)
{
	const struct member *m = find(ms, id);
	const struct cfs_map *map = ms->n->map;
	const struct cfs_map_target *first = cfs_map_target(map, (uint32_t)(id - 1));
	unsigned left = staying(ms) - 1;

	if (!m || !m->role)
		return first ? SAY(EINVAL, "a server is named by the first of its targets") : 0;
	if (cfs_member_is_leaving(ms, m))
		return 0;
	if (!first && m->role == CFS_RAFT_LEARNER) /* it has nothing yet */
		return status_of(cfs_raft_log_change(ms->n->raft, id, m->addr, CFS_RAFT_NONE), why);
	if (map->replicas < 2)
		return SAY(EPERM, "each object has one copy: 'claudefs member copies 2' first");
	if (left < MEMBERS_MIN || left <= map->replicas)
		return SAY(
			EPERM,
			"%u servers would be left, and it takes %u to do without one of them: add another first",
			left, cfs_max(MEMBERS_MIN, map->replicas + 1));
	if (!first) /* the map had no room for its targets: it has only its vote to lose */
		return status_of(change_role(ms, m, CFS_RAFT_LEARNER), why);
	return change_map(ms, first->addr, 0, why);
}

static int copies(struct node_members *ms, uint32_t count, char *why)
{
	uint32_t now = ms->n->map->replicas;

	if (count == now)
		return 0;
	if (count < now)
		return SAY(EINVAL,
			   "there are %" PRIu32 " copies of each object, and cannot be fewer", now);
	if (count >= staying(ms))
		return SAY(
			EINVAL,
			"with %u servers at most %u, or nothing could be written when one is away",
			staying(ms), staying(ms) - 1);
	return change_map(ms, NULL, count, why);
}

uint32_t cfs_node_member_change(struct cfs_node *n, const struct cfs_member_req *req,
				char why[CFS_MEMBER_WHY_MAX])
{
	uint64_t id = cfs_le64_to_cpu(req->member);
	struct cfs_raft_stat st;

	if (!cfs_node_is_leader(n) || !n->map) {
		cfs_raft_log_stat(n->raft, &st);
		return SAY(CFS_E_NOTLEADER, "%s", st.leader == st.id ? "" : st.leader_addr);
	}
	cfs_members_refresh(n->members);
	switch (cfs_le32_to_cpu(req->action)) {
	case CFS_MEMBER_ADD:
		if (!id || !req->addr[0] || !memchr(req->addr, 0, sizeof(req->addr)))
			return CFS_E_PROTO;
		return (uint32_t)add(n->members, id, req->addr, why);
	case CFS_MEMBER_REMOVE:
		return id ? (uint32_t)leave(n->members, id, why) : CFS_E_PROTO;
	case CFS_MEMBER_COPIES:
		return (uint32_t)copies(n->members, cfs_le32_to_cpu(req->copies), why);
	default:
		return CFS_E_PROTO;
	}
}
