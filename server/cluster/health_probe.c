/* SPDX-License-Identifier: MIT */
/*
 * health_probe.c - the leader asks all members about their state and about a batch of objects.
 *
 * A member has at most one probe in flight. A round waits only for members that answered the last
 * one, and for at most HEALTH_SILENT_NS, so a hung server delays a scan once.
 */
#include "server/cluster/health_i.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define LAG_NS (2 * CFS_NSEC_PER_SEC) /* a member has this long to apply a committed entry */

static bool is_self(const struct health_member *member)
{
	return member->id == (uint64_t)member->health->node->targets[0].id + 1;
}

static void mark_down(struct health_member *member)
{
	member->health->changes += member->up;
	member->probed = true;
	member->up = member->awaited = false;
}

static void mark_up(struct health_member *member, const struct health_probe_rep *rep)
{
	const struct health_probe_rep *old = &member->answer.rep;
	struct cfs_health *h = member->health;
	uint64_t applied = cfs_le64_to_cpu(rep->applied);
	struct cfs_raft_stat raft;

	cfs_raft_log_stat(h->node->raft, &raft);
	h->changes += !member->up || old->generation != rep->generation || old->up != rep->up;
	member->answer.rep = *rep;
	member->probed = member->up = true;
	member->behind = raft.commit > applied ? raft.commit - applied : 0;
	member->lagging =
		applied < h->probe.commit_due || cfs_le32_to_cpu(rep->flags) & HEALTH_REJOINING;
}

void cfs_health_probe_refresh(struct cfs_health *h)
{
	struct cfs_raft_peer peers[CFS_RAFT_SERVERS_MAX];
	struct health_probe *probe = &h->probe;
	uint64_t list_index;
	unsigned count = cfs_raft_log_members(h->node->raft, peers, &list_index);

	h->changes += count != probe->n_members || h->map_epoch != h->node->map->epoch;
	h->map_epoch = h->node->map->epoch;
	for (unsigned i = 0; i < count; i++) {
		struct health_member *member = &probe->members[i];

		if (i >= probe->n_members || member->id != peers[i].id) {
			member->health = h;
			member->id = peers[i].id;
			member->probed = member->up = member->awaited = member->answered = false;
			probe->incomplete = true;
			h->changes++;
		}
		snprintf(member->addr, sizeof(member->addr), "%s", peers[i].address);
		if (is_self(member)) {
			struct health_answer own;

			cfs_health_answer(h, NULL, 0, &own);
			mark_up(member, &own.rep);
		}
	}
	probe->n_members = count;
}

static bool is_waiting(const struct health_probe *probe)
{
	for (unsigned i = 0; i < probe->n_members; i++)
		if (probe->members[i].awaited)
			return true;
	return false;
}

static int take_answer(struct health_member *member, const struct cfs_msg *reply)
{
	size_t count = member->call.body_len / sizeof(struct cfs_oid);
	size_t len = cfs_le32_to_cpu(reply->hdr.body_len);
	struct health_answer answer;

	if (reply->hdr.status || len != sizeof(answer.rep) + count * sizeof(answer.replicas[0]))
		return -EPROTO;
	memcpy(&answer, reply->body, len);
	if (cfs_le64_to_cpu(answer.rep.member) != member->id ||
	    cfs_le32_to_cpu(answer.rep.n_targets) > CFS_NODE_TARGETS_MAX)
		return -EPROTO;
	mark_up(member, &answer.rep);
	memcpy(member->answer.replicas, answer.replicas, count * sizeof(answer.replicas[0]));
	return 0;
}

static void probe_done(struct cfs_peer_call *call, int err, struct cfs_msg *reply)
{
	struct health_member *member = call->user;
	struct cfs_health *h = member->health;
	bool awaited = member->awaited;

	member->calling = member->awaited = false;
	if (h->closed)
		return;
	if (err || take_answer(member, reply))
		mark_down(member);
	else
		member->answered = awaited;
	if (awaited && !is_waiting(&h->probe))
		cfs_health_schedule(h, 0);
}

static void send_probe(struct health_member *member)
{
	struct cfs_health *h = member->health;
	int rc;

	member->call = (struct cfs_peer_call){
		.opcode = CFS_OP_HEALTH_PROBE,
		.body = h->probe.oids,
		.body_len = h->probe.n_oids * (uint32_t)sizeof(struct cfs_oid),
		.done = probe_done,
		.user = member,
	};
	rc = cfs_peer_call(h->node->peers, member->addr, &member->call);
	member->calling = !rc;
	member->awaited = !rc && (member->up || !member->probed);
	if (rc == -EBUSY)
		h->probe.incomplete = true;
	else if (rc)
		mark_down(member);
}

void cfs_health_probe_begin(struct cfs_health *h)
{
	struct health_probe *probe = &h->probe;
	uint64_t now = health_now(h);

	if (now >= probe->commit_marked_ns + LAG_NS) {
		struct cfs_raft_stat raft;

		cfs_raft_log_stat(h->node->raft, &raft);
		probe->commit_due = probe->commit_next;
		probe->commit_next = raft.commit;
		probe->commit_marked_ns = now;
	}
	probe->active = true;
	probe->incomplete = false;
	probe->deadline_ns = now + HEALTH_SILENT_NS;
	for (unsigned i = 0; i < probe->n_members; i++) {
		struct health_member *member = &probe->members[i];

		member->answered = is_self(member);
		if (member->answered)
			cfs_health_answer(h, probe->oids, probe->n_oids, &member->answer);
		else if (!member->calling)
			send_probe(member);
	}
}

bool cfs_health_probe_end(struct cfs_health *h)
{
	struct health_probe *probe = &h->probe;

	if (is_waiting(probe) && health_now(h) < probe->deadline_ns)
		return false;
	for (unsigned i = 0; i < probe->n_members; i++) {
		struct health_member *member = &probe->members[i];

		if (member->awaited)
			mark_down(member);
		probe->incomplete |= member->up && !member->answered;
	}
	probe->active = false;
	return true;
}

const struct health_member *cfs_health_target_owner(const struct cfs_health *h, uint32_t target,
						    unsigned *ret_bit)
{
	for (unsigned i = 0; i < h->probe.n_members; i++) {
		const struct health_member *member = &h->probe.members[i];
		const struct health_probe_rep *rep = &member->answer.rep;

		for (unsigned k = 0; member->up && k < cfs_le32_to_cpu(rep->n_targets); k++) {
			if (cfs_le32_to_cpu(rep->targets[k]) != target ||
			    !(cfs_le32_to_cpu(rep->up) & 1u << k))
				continue;
			*ret_bit = 1u << k;
			return member;
		}
	}
	return NULL;
}
