// SPDX-License-Identifier: MIT
/* extras.c - see extras.h. */
#include "sim_i.h"

#include "server/target/copies.h"
#include "server/meta/scrub.h"

#define AIM_OBJECT_WRITE CFS_PROMISES /* the one kind of acknowledgement that is not Raft's */
#define AIMS (AIM_OBJECT_WRITE + 1)
#define BRIEF_DOWN_MS 300U
#define ELECTION_DOWN_MS 5000U

static const unsigned percent_of_seeds[EXTRAS] = {
	[EXTRA_EXTENTS] = 40,	 [EXTRA_SLOW_LINKS] = 30, [EXTRA_SLOW_DISKS] = 30,
	[EXTRA_AIMED_CUTS] = 40, [EXTRA_LOST_DISK] = 30,  [EXTRA_COMPACTION] = 25,
	[EXTRA_PASSES] = 50,	 [EXTRA_SUSPICION] = 20,  [EXTRA_SATURATED] = 25,
	[EXTRA_SIGNALS] = 50,	 [EXTRA_SPREAD] = 35,
};

static void after(uint64_t max_ms, void (*fn)(void *arg), void *arg)
{
	cfs_sim_at(W->sim, now() + cfs_sim_between(W->sim, MS, max_ms * MS), fn, arg);
}

static bool is_stormy(void)
{
	return !W->calm_down && !W->failed;
}

/* A server whose zone has just gone offline needs time to write that data again. */
static bool may_disturb(const struct server *s)
{
	return is_stormy() && s->steady_ns <= now();
}

static void boot(void *arg)
{
	server_start(arg);
}

static void cut_power(struct server *s, uint64_t max_down_ms)
{
	if (!s->node || !may_disturb(s))
		return;
	server_crash(s, CFS_SIM_POWER);
	W->st.powers++;
	after(max_down_ms, boot, s);
}

/* ---- slow parts ---- */

static void restore_link(void *arg)
{
	const struct server *s = arg;

	cfs_sim_net_lag(s->sn, 0);
	cfs_sim_net_port(s->sn, &(struct cfs_sim_port){ 0 });
}

static void slow_down_link(struct server *s)
{
	trace("the link of server %u is slow", s->i);
	reach_if(s == leader(), RARE_SLOW_LEADER);
	if (pick(2))
		cfs_sim_net_lag(s->sn, pick(pick(3) ? 30 : 700) * MS);
	else
		cfs_sim_net_port(s->sn, &(struct cfs_sim_port){ .bytes_per_s = 100000U << pick(4),
								.loss_ppm = pick(30000) });
	after(2000, restore_link, s);
}

static void restore_disk(void *arg)
{
	const struct server *s = arg;

	cfs_sim_disk_faults(s->disk, &(struct cfs_sim_faults){ 0 });
}

static void slow_down_disk(struct server *s)
{
	const bool only_reads = pick(2);

	trace("the disk of server %u %s", s->i, only_reads ? "completes no read" : "is slow");
	cfs_sim_disk_faults(s->disk,
			    &(struct cfs_sim_faults){ .slow = only_reads ? 0 : 20 + pick(400),
						      .reads_hang = only_reads });
	after(2000, restore_disk, s);
}

// NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's names
void __real_cfs_copy_read(struct cfs_reactor *reactor, struct cfs_copy_read *read);
void __wrap_cfs_copy_read(struct cfs_reactor *reactor, struct cfs_copy_read *read);

/* Compaction takes a millisecond, which random faults hardly ever hit. */
void __wrap_cfs_copy_read(struct cfs_reactor *reactor, struct cfs_copy_read *read)
{
	struct server *s = W->extras.with[EXTRA_COMPACTION] ? leader() : NULL;

	if (s && may_disturb(s) && !pick(3)) {
		trace("the disk of server %u delays the reads of a compaction", s->i);
		cfs_sim_disk_faults(s->disk, &(struct cfs_sim_faults){ .reads_hang = true });
		after(300, restore_disk, s);
	}
	__real_cfs_copy_read(reactor, read);
}
// NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp)

/* ---- power cuts that are aimed at an acknowledgement ---- */

static void strike(void *arg)
{
	struct server *victim = arg;

	trace("the power fails after an acknowledgement of server %u", victim->i);
	for (struct server *s = W->servers; s < W->servers + W->n_servers; s++)
		if (s == victim || W->extras.whole_cluster)
			cut_power(s, BRIEF_DOWN_MS);
}

static void acknowledged(struct server *s, unsigned aim)
{
	static const enum rare_state states[AIMS] = {
		[CFS_PROMISE_ACKNOWLEDGEMENT] = RARE_CUT_AT_APPEND,
		[CFS_PROMISE_PARTIAL_LOG] = RARE_CUT_AT_APPEND,
		[CFS_PROMISE_COMMIT] = RARE_CUT_AT_COMMIT,
		[CFS_PROMISE_VOTE] = RARE_CUT_AT_VOTE,
		[AIM_OBJECT_WRITE] = RARE_CUT_AT_OBJECT_WRITE,
	};

	if (!(W->extras.aims >> aim & 1) || !may_disturb(s))
		return;
	W->extras.aims = 0;
	W->extras.whole_cluster = !pick(3);
	reach_if(true, states[aim]);
	cfs_sim_at(W->sim, now(), strike, s);
}

static void on_message(const struct cfs_sim_node *from, const struct cfs_send *send)
{
	if (cfs_le16_to_cpu(send->hdr.opcode) != CFS_OP_OBJ_WRITE ||
	    !(send->hdr.flags & CFS_MSG_REPLY) || send->hdr.status)
		return;
	for (struct server *s = W->servers; s < W->servers + W->n_servers; s++)
		if (s->sn == from)
			acknowledged(s, AIM_OBJECT_WRITE);
}

/* ---- an election after a lost disk ---- */

static void depose(void *arg)
{
	const struct server *follower = arg;
	struct cfs_raft_stat raft = { 0 };

	if (follower->node && follower->node->root->raft)
		cfs_raft_log_stat(follower->node->root->raft, &raft);
	if (raft.leader)
		cut_power(&W->servers[raft.leader - 1], ELECTION_DOWN_MS);
}

void extras_promised(uint64_t member, enum cfs_raft_promise promise)
{
	struct server *s = &W->servers[member - 1];

	if (promise == CFS_PROMISE_PARTIAL_LOG && W->extras.with[EXTRA_LOST_DISK] && pick(2))
		cfs_sim_at(W->sim, now(), depose, s);
	acknowledged(s, promise);
}

static void lose_disk(struct server *s)
{
	if (W->n_servers > 1 && !W->full && !s->zones_failed)
		server_lose_disk(s);
}

/* ---- doubts about the state ---- */

static struct cfs_replica *replica_of(const struct server *s)
{
	return s->node && s->started && cfs_sim_node_alive(s->sn) ? s->node->root : nullptr;
}

static void request_passes(void *arg)
{
	const struct cfs_replica *replica = replica_of(arg);

	if (!is_stormy())
		return;
	if (replica && replica->meta)
		cfs_meta_suspect(replica->meta);
	if (pick(64))
		after(40, request_passes, arg);
}

/* ---- the course ---- */

static void disturb(void *arg)
{
	struct server *s = &W->servers[pick(W->n_servers)];
	const enum extra extra = pick(EXTRAS);

	if (!is_stormy())
		return;
	after(400, disturb, arg);
	if (!W->extras.with[extra] || !may_disturb(s))
		return;
	if (extra == EXTRA_SLOW_LINKS)
		slow_down_link(s);
	else if (extra == EXTRA_SLOW_DISKS)
		slow_down_disk(s);
	else if (extra == EXTRA_AIMED_CUTS)
		W->extras.aims |= 1U << pick(AIMS);
	else if (extra == EXTRA_LOST_DISK)
		lose_disk(s);
	else if (extra == EXTRA_PASSES)
		request_passes(s);
	else if (extra == EXTRA_SUSPICION && replica_of(s) && replica_of(s)->shard)
		cfs_shard_suspect_leases(replica_of(s)->shard);
}

void extras_choose(bool basic)
{
	struct cfs_rng rng;

	cfs_rng_seed(&rng, cfs_hash_u64(W->seed));
	for (enum extra extra = 0; extra < EXTRA_SPREAD && !basic; extra++)
		W->extras.with[extra] = cfs_rng_below(&rng, 100) < percent_of_seeds[extra];
	if (W->extras.with[EXTRA_COMPACTION]) {
		W->pieces = true;
		W->readers = 0;
	}
	if (W->extras.with[EXTRA_EXTENTS])
		W->extras.entry_extents = 1 + (uint32_t)cfs_rng_below(&rng, ENTRY_EXTENTS_MAX);
	else
		W->extras.entry_extents = W->seed % 2;
	/* It is drawn last, and disturbs nothing, so that the seeds without volumes stay as they are. */
	W->extras.with[EXTRA_SPREAD] =
		!basic && cfs_rng_below(&rng, 100) < percent_of_seeds[EXTRA_SPREAD];
}

void extras_start(void)
{
	if (!memchr(W->extras.with, true, EXTRA_SPREAD * sizeof(W->extras.with[0])))
		return;
	cfs_sim_net_tap(W->sim, on_message);
	cfs_sim_at(W->sim, now() + 500 * MS, disturb, NULL);
}

void extras_end(void)
{
	for (unsigned i = 0; i < W->n_servers && W->extras.with[EXTRA_SLOW_LINKS]; i++)
		restore_link(&W->servers[i]);
}
