// SPDX-License-Identifier: MIT
/* runner_lead.c - a shard's leader founds it, changes its members and retires it, as the table says. */
#include "server/node/sharding/runner_i.h"

#include "server/meta/generation.h"
#include "server/meta/level.h"
#include "server/meta/objects.h"
#include "server/meta/shards.h"
#include "server/member/load.h"

#define PROPOSE_EVERY_NS CFS_NSEC_PER_SEC

struct group {
	struct cfs_runner *runner;
	const struct cfs_shard_entry *entry;
	struct cfs_raft_peer peers[CFS_RAFT_SERVERS_MAX];
	unsigned count;
};

static const struct cfs_raft_peer *peer_of(const struct group *g, uint64_t id)
{
	static const struct cfs_raft_peer none = { .role = CFS_RAFT_NONE };

	for (unsigned i = 0; i < g->count; i++)
		if (g->peers[i].id == id)
			return &g->peers[i];
	return &none;
}

static bool is_running(const struct group *g, const struct cfs_shard_member *m)
{
	return runner_status(g->runner)->running >> (m - g->entry->members) & 1;
}

static bool has_caught_up(const struct group *g, const struct cfs_shard_member *m)
{
	return m->id == g->runner->member.replica.member ||
	       (is_running(g, m) && peer_of(g, m->id)->match >= g->runner->due_index);
}

/* True once that is committed. */
static bool change(const struct group *g, uint64_t id, enum cfs_raft_role role)
{
	const struct cfs_replica *r = &g->runner->member.replica;
	const char *addr =
		role == CFS_RAFT_NONE ? "" : cfs_directory_address(r->host->directory, r->id, id);

	return addr && !cfs_raft_log_change(r->raft, id, addr, role);
}

/* A staying voter, if all who stay are voters and most of them are up to date; else 0. */
static uint64_t find_heir(const struct group *g)
{
	unsigned staying = 0, ready = 0;
	uint64_t heir = 0;

	for (const struct cfs_shard_member *m = g->entry->members;
	     m < g->entry->members + g->entry->n_members; m++) {
		if (m->state != CFS_MEMBER_STAYS)
			continue;
		if (peer_of(g, m->id)->role != CFS_RAFT_VOTER)
			return 0;
		staying++;
		if (has_caught_up(g, m)) {
			ready++;
			heir = m->id;
		}
	}
	return ready > staying / 2 ? heir : 0;
}

/* Whether the other voters have a majority that is up to date. */
static bool can_spare(const struct group *g, const struct cfs_shard_member *spared)
{
	unsigned voters = 0, ready = 0;

	for (const struct cfs_shard_member *m = g->entry->members;
	     m < g->entry->members + g->entry->n_members; m++)
		if (m != spared && peer_of(g, m->id)->role == CFS_RAFT_VOTER) {
			voters++;
			ready += has_caught_up(g, m);
		}
	return ready > voters / 2;
}

/* True once it has left. */
static bool dismiss(const struct group *g, const struct cfs_shard_member *m)
{
	const struct cfs_replica *r = &g->runner->member.replica;
	const uint64_t heir = find_heir(g);

	if (m->id == r->member) {
		cfs_raft_log_yield(r->raft, heir);
		return false;
	}
	if (peer_of(g, m->id)->role == CFS_RAFT_VOTER &&
	    (!can_spare(g, m) || (m->state == CFS_MEMBER_LEAVES && !heir)))
		return false;
	return change(g, m->id, CFS_RAFT_NONE);
}

static void admit(const struct group *g, const struct cfs_shard_member *m)
{
	const enum cfs_raft_role role = peer_of(g, m->id)->role;

	if (role == CFS_RAFT_VOTER || (role == CFS_RAFT_LEARNER && has_caught_up(g, m)))
		change(g, m->id, CFS_RAFT_VOTER); /* also follows a new address */
	else if (is_running(g, m))
		change(g, m->id, CFS_RAFT_LEARNER);
}

/* Raft takes one change at a time, and refuses the others until the next step. */
static void change_members(const struct group *g, struct cfs_member_report *report)
{
	const struct cfs_replica *r = &g->runner->member.replica;
	const uint64_t successor = runner_status(g->runner)->successor;

	for (unsigned i = 0; i < g->count; i++)
		if (g->peers[i].id != r->member && !cfs_shard_member(g->entry, g->peers[i].id))
			change(g, g->peers[i].id, CFS_RAFT_NONE);
	for (const struct cfs_shard_member *m = g->entry->members;
	     m < g->entry->members + g->entry->n_members; m++) {
		if (m->state == CFS_MEMBER_STAYS)
			admit(g, m);
		else if (dismiss(g, m))
			report->departed = m->id;
		if (m->id == successor && m->id != r->member && has_caught_up(g, m) &&
		    !cfs_shard_awaits_client(r->shard))
			cfs_raft_log_yield(r->raft, successor);
	}
}

static void propose(struct cfs_runner *r, uint16_t opcode, const void *body, size_t len)
{
	const uint64_t now_ns = cfs_clock_boot_ns(r->host.p.clock);

	if ((!r->proposed_ns || now_ns >= r->proposed_ns + PROPOSE_EVERY_NS) &&
	    !cfs_shard_propose(r->member.replica.shard, opcode, body, len))
		r->proposed_ns = now_ns;
}

/* Open files can outlive their volume. */
static void retire(struct cfs_runner *r)
{
	struct cfs_meta *meta = r->member.replica.meta;
	struct cfs_meta_stat stat;

	cfs_shard_abandon_trash(r->member.replica.shard);
	cfs_shard_delete_soon(r->member.replica.shard);
	if (!cfs_meta_stat(meta, &stat) && !stat.orphans && !cfs_meta_objects_live(meta))
		propose(r, CFS_LOG_RETIRE, NULL, 0);
}

void cfs_runner_lead(struct cfs_runner *r, struct cfs_member_report *report)
{
	struct group g = { .runner = r, .entry = runner_entry(r) };
	const struct cfs_found_rec found = { .life = cfs_cpu_to_le64(g.entry->life),
					     .generation = cfs_cpu_to_le32(
						     (uint32_t)g.entry->generation) };
	struct cfs_meta *meta = r->member.replica.meta;
	uint64_t index;

	cfs_shard_raise_level(r->member.replica.shard,
			      cfs_directory_view(r->host.directory)->level);
	g.count = cfs_raft_log_members(r->member.replica.raft, g.peers, &index);
	report->phase = CFS_MEMBER_LEADING;
	report->level = cfs_meta_shard_life(meta) ? cfs_meta_level(meta) : 0;
	report->retired = cfs_meta_shard_retired(meta);
	report->next_generation = cfs_meta_min_generation(meta);
	report->load = cfs_replica_load(&r->member.replica);
	report->load.deletion_held = cfs_meta_awaits_accept(meta);
	report->load.garbage += r->left_over + !cfs_meta_holds_deletion(meta);
	report->wanted_pools = r->wanted_pools;
	r->wanted_pools = 0;
	for (uint64_t i = 0; i < g.entry->n_members; i++)
		if (peer_of(&g, g.entry->members[i].id)->role == CFS_RAFT_VOTER)
			report->voters[i] = g.entry->members[i].id;
	if (!report->level)
		propose(r, CFS_LOG_FOUND, &found, sizeof(found));
	/* A view that knows this term has a table as new as any that an earlier leader followed. */
	if (g.entry->state != CFS_SHARD_FOUNDING && cfs_shard_exists(g.entry) &&
	    cfs_directory_is_fresh(r->host.directory) && runner_status(r)->term == report->term) {
		if (g.entry->state == CFS_SHARD_RETIRING && !report->retired)
			retire(r);
		change_members(&g, report);
	}
	r->due_index = report->applied;
}
