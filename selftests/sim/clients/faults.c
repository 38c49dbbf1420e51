// SPDX-License-Identifier: MIT
/* faults.c - see faults.h. */
#include "selftests/sim/clients/faults.h"

#include "selftests/sim/clients/cluster.h"
#include "selftests/sim/clients/damage.h"
#include "selftests/sim/clients/doubts.h"
#include "selftests/sim/clients/once.h"
#include "selftests/sim/clients/programs.h"
#include "selftests/sim/clients/shards.h"

#define FAULTS_MAX 12u
#define AIM_NS (5 * SECOND) /* a fault waits so long for a request to hit */
#define RECOVERY_NS (15 * SECOND) /* from the end of a fault until all have reconnected */
#define DORMANT_NS (90 * SECOND)
#define TCP_TIMEOUT_NS (30 * SECOND)
#define EVICTION_NS (12 * SECOND) /* from the command until the session has ended */
#define JITTER_MAX_NS (8 * MS)
#define REPLY_DELAY_MAX_NS (30 * MS)
#define RETRY_LAG_MAX_NS (400 * MS)
#define OPCODES 128u /* that clients use */
#define LAPSE_NS (12 * SECOND) /* a silence that surely outlasts the lease */
#define LOCK_WAIT_NS (55 * SECOND) /* a holder's silence that a waiter must have witnessed */
#define LONG_STALL_NS (900 * SECOND) /* beyond every timer of clients and servers */

/* The shortest outage for each exposure. A lease of 10 s is renewed every 2.5 s. */
static const uint64_t outage_limits_ns[EXPOSURES] = { 5 * SECOND, 60 * SECOND, 60 * SECOND,
						      900 * SECOND };

static unsigned n_left;
static unsigned requests_to_skip; /* plus one; 0: no fault is aimed */
static bool aims_at_message;
static uint64_t cuts_commit_until_ns, unstorable_until_ns;
static uint64_t aimed_ns, latest_ns, all_over_ns, failover_end_ns, long_stall_end_ns;

uint64_t faults_last(uint64_t duration_ns)
{
	all_over_ns = cfs_max(all_over_ns, now() + duration_ns);
	return duration_ns;
}

void faults_expose_dirty(uint64_t length_ns)
{
	unstorable_until_ns = cfs_max(unstorable_until_ns, now() + length_ns + RECOVERY_NS);
}

bool was_exposed(const struct mount *mount, enum exposure exposure, uint64_t since_ns)
{
	if (exposure == EXPOSED_DIRTY &&
	    (mount->cache_is_damaged || unstorable_until_ns > since_ns))
		return true;
	return mount->exposed_until_ns[exposure] > since_ns;
}

bool may_mistake_own_change(const struct mount *mount, uint64_t since_ns)
{
	return mount->has_timed_out && was_exposed(mount, EXPOSED_SESSION, since_ns);
}

/* Whether something that ends at @end_ns can still be felt at @at_ns. */
static bool lingers(uint64_t end_ns, uint64_t at_ns)
{
	return end_ns && at_ns < end_ns + RECOVERY_NS;
}

static void update_exposure(struct mount *mount)
{
	const uint64_t length_ns = mount->outage_end_ns - mount->outage_begin_ns;
	const uint64_t until_ns = cfs_max(mount->outage_end_ns, failover_end_ns) + RECOVERY_NS;
	const bool failover = lingers(failover_end_ns, mount->outage_begin_ns);
	unsigned n = 0;

	if (mount->crashed || !lingers(mount->outage_end_ns, now()))
		return;
	while (n < EXPOSURES && length_ns >= outage_limits_ns[n])
		n++;
	if (failover) { /* leases that are not reclaimed in time end */
		n = cfs_max(n, mount->has_marks ? EXPOSED_CLEAN + 1u : EXPOSED_DIRTY + 1u);
		mount->unknown_until_ns = until_ns;
	}
	/* A reset that is followed by silence looks like the end of the client's process. */
	if (n && mount->reset_ns && mount->outage_begin_ns < mount->reset_ns + 3 * SECOND)
		n = EXPOSURES;
	if (mount->evicted_ns >= mount->outage_begin_ns)
		n = EXPOSURES;
	for (unsigned i = 0; i < n; i++)
		if (i != EXPOSED_LOCKS || n == EXPOSURES) /* see watch_locks() */
			mount->exposed_until_ns[i] = until_ns;
}

static bool has_lapsed(const struct mount *mount)
{
	return mount->silent_ns && now() > mount->silent_ns + LAPSE_NS;
}

/* A new session has no history, so it may take a lock at once. */
static bool may_take_locks(const struct mount *waiter, const struct mount *holder)
{
	if (waiter == holder)
		return false;
	return was_exposed(waiter, EXPOSED_SESSION, holder->outage_begin_ns) ||
	       (!has_lapsed(waiter) && now() >= waiter->returned_ns + LOCK_WAIT_NS) ||
	       !waiter->ready;
}

/* An outage costs locks only while another mount has reached the leader for long enough. */
static void watch_locks(void *arg)
{
	for (unsigned seat = 0; seat < n_seats; seat++) {
		struct mount *holder = mounts[seat];
		uint64_t *until_ns = holder->exposed_until_ns;

		if (!was_cut_off(holder, now()) || now() < holder->outage_begin_ns + LOCK_WAIT_NS)
			continue;
		for (unsigned other = 0; other < n_seats; other++)
			if (may_take_locks(mounts[other], holder))
				until_ns[EXPOSED_LOCKS] = until_ns[EXPOSED_DIRTY];
	}
	after(SECOND / 4, watch_locks, arg);
}

/* For @length_ns the mount may be unable to renew its lease. */
static void count_as_outage(struct mount *mount, uint64_t length_ns)
{
	if (!lingers(mount->outage_end_ns, now())) {
		mount->outage_begin_ns = now();
		mount->has_marks = !uses(USE_FINALIZE) || shards_have_marks(mount);
	}
	mount->outage_end_ns = cfs_max(mount->outage_end_ns, now() + faults_last(length_ns));
	update_exposure(mount);
}

bool faults_have_spared(const struct mount *mount, uint64_t since_ns)
{
	return !lingers(mount->outage_end_ns, since_ns) && !lingers(mount->reset_ns, since_ns) &&
	       !lingers(failover_end_ns, since_ns);
}

/* ---- the network ---- */

static void set_link(struct mount *mount, enum link_state link)
{
	if (mount->crashed)
		return;
	if (has_lapsed(mount))
		mount->returned_ns = now();
	mount->link = link;
	mount->silent_ns = link == LINK_DOWN ? now() : 0;
	cfs_sim_net_isolate(mount->machine, link == LINK_DOWN);
	descriptors_link_changed(mount);
}

static void end_outage(void *arg)
{
	struct mount *mount = arg;

	note("m%u is connected again", mount->id);
	set_link(mount, LINK_UP);
}

/* Without acknowledgements, TCP soon stops in the other direction too. */
static void end_one_way(void *mount)
{
	set_link(mount, LINK_DOWN);
}

static uint64_t outage_length(void)
{
	const unsigned percentile = pick(100);

	if (percentile < 30)
		return between(MS, 5 * SECOND);
	if (percentile < 80)
		return between(5 * SECOND, percentile < 60 ? 20 * SECOND : 60 * SECOND);
	if (percentile < 97 || uses(USE_SHORT_OUTAGES))
		return between(60 * SECOND, 130 * SECOND);
	return between(700 * SECOND, 1100 * SECOND);
}

static void start_outage(struct mount *mount, uint64_t length_ns)
{
	static const char *const verbs[] = { [LINK_DOWN] = "is cut off",
					     [LINK_SENDS_ONLY] = "receives nothing",
					     [LINK_RECEIVES_ONLY] = "cannot send" };
	const enum link_state link = one_in(2) ? LINK_DOWN : LINK_SENDS_ONLY + pick(2);

	if (mount->link != LINK_UP || !mount->ready || mount->crashed)
		return;
	note("m%u %s for %.3f s", mount->id, verbs[link], in_seconds(length_ns));
	if (now() < mount->slow_until_ns)
		reach(SAW_CUT_SLOW_LINK);
	count_as_outage(mount, length_ns);
	set_link(mount, link);
	if (length_ns > TCP_TIMEOUT_NS)
		after(between(0, TCP_TIMEOUT_NS), end_one_way, mount);
	after(length_ns, end_outage, mount);
}

static void inject_outage(struct mount *mount)
{
	const uint64_t length_ns = outage_length();
	const bool whole_rack = one_in(uses(USE_LOCKS) ? 4 : 8);

	/* The ports of a switch are not ready at the same time. */
	for (unsigned seat = 0; seat < n_seats; seat++)
		if (whole_rack || seat == mount->seat)
			start_outage(mounts[seat],
				     length_ns + (whole_rack ? between(0, length_ns / 8) : 0));
}

static void inject_cut_commit(struct mount *mount)
{
	(void)mount;
	cuts_commit_until_ns = now() + faults_last(AIM_NS);
}

static void cut_commit(void *mount)
{
	start_outage(mount, outage_limits_ns[EXPOSED_DIRTY] + between(10 * SECOND, 30 * SECOND));
}

static void cut_slow_link(void *mount)
{
	inject_outage(mount);
}

/* A client takes a slow link for a dead one, so it may cost as much. It often dies in the end. */
static void inject_slow_link(struct mount *mount)
{
	const uint64_t length_ns = between(SECOND, 20 * SECOND);
	const uint64_t longest_ns = 6 * SECOND >> pick(5);
	const unsigned spared = pick(DIRECTIONS + 1);

	if (!mount->ready || now() < mount->slow_until_ns)
		return;
	for (enum direction direction = 0; direction < DIRECTIONS; direction++)
		mount->lag_ns[direction] =
			direction == spared ? 0 : between(longest_ns / 4, longest_ns);
	note("m%u receives %.3f s and sends %.3f s late, for %.3f s", mount->id,
	     in_seconds(mount->lag_ns[TO_MOUNT]), in_seconds(mount->lag_ns[FROM_MOUNT]),
	     in_seconds(length_ns));
	mount->slow_until_ns = now() + length_ns;
	count_as_outage(mount, length_ns + longest_ns);
	if (uses(USE_OUTAGES) && one_in(2))
		after(between(0, length_ns), cut_slow_link, mount);
}

/* The mount repeats an applied mutation until its session ends, and may learn that from a retry. */
static bool loses_results(const struct mount *mount)
{
	return uses(USE_LOST_RESULTS) && mount->evicted_ns &&
	       now() < mount->evicted_ns + EVICTION_NS;
}

uint64_t faults_lag_ns(const struct mount *mount, enum direction direction)
{
	const uint64_t lag_ns = mount->lag_ns[direction];

	if (now() < mount->slow_until_ns)
		return between(lag_ns / 2, lag_ns);
	if (loses_results(mount)) /* The session can end between a HELLO and the retry. */
		return between(0, RETRY_LAG_MAX_NS);
	return uses(USE_JITTER) && one_in(4) ? between(0, JITTER_MAX_NS) : 0;
}

static void inject_lost_replies(struct mount *mount)
{
	note("m%u loses replies", mount->id);
	mount->lossy_until_ns = now() + faults_last(between(MS, 500 * MS));
}

static bool is_lost_result(const struct mount *mount, const struct cfs_msg_hdr *hdr)
{
	if (!loses_results(mount) || !is_applied_once(cfs_le16_to_cpu(hdr->opcode)))
		return false;
	if (cfs_le32_to_cpu(hdr->status) == CFS_E_BADSESSION && mount->reset_ns > mount->evicted_ns)
		reach(SAW_REJECTED_RETRY);
	return !hdr->status;
}

bool faults_lose_message(struct mount *mount, const struct cfs_msg_hdr *hdr)
{
	const bool is_lossy = now() < mount->lossy_until_ns;

	if (mount->link != LINK_UP || !(is_lost_result(mount, hdr) || (is_lossy && one_in(4))))
		return false;
	reach(SAW_LOST_REPLY);
	mount->reset_ns = now();
	return true;
}

void faults_delay_reply(void)
{
	if (uses(USE_LATE_REPLIES) && !world.ending && one_in(3))
		task_sleep(between(0, REPLY_DELAY_MAX_NS));
}

/* ---- machines and processes ---- */

void faults_leader_changes(uint64_t length_ns)
{
	failover_end_ns = cfs_max(failover_end_ns, now() + length_ns);
	for (unsigned seat = 0; seat < n_seats; seat++)
		for (struct mount *mount = mounts[seat]; mount; mount = mount->predecessor)
			update_exposure(mount);
}

static void inject_failover(struct mount *mount)
{
	const uint64_t length_ns = between(10 * MS, one_in(4) ? 40 * SECOND : 4 * SECOND);

	(void)mount;
	if (lingers(failover_end_ns, now()))
		return;
	faults_leader_changes(length_ns);
	cluster_disturb(faults_last(length_ns));
}

/* A switch that restarts cuts off clients and the leader together. */
static void inject_switch_restart(struct mount *mount)
{
	if (uses(USE_OUTAGES))
		start_outage(mount, between(12 * SECOND, 45 * SECOND));
	inject_failover(mount);
}

bool faults_depose_leader(void)
{
	const uint64_t length_ns = between(10 * MS, 12 * SECOND);

	if (lingers(failover_end_ns, now()))
		return false;
	faults_leader_changes(length_ns);
	cluster_depose(faults_last(length_ns));
	return true;
}

/* Like the administrator's command, it waits for a leader. */
static void evict(void *arg)
{
	struct mount *mount = arg;

	if (!mount->ready || mount->crashed)
		return;
	if (!shards_evict(mount)) {
		if (lingers(failover_end_ns, now()))
			after(faults_last(SECOND), evict, mount);
		return;
	}
	note("m%u is evicted by the administrator", mount->id);
	reach(SAW_ADMIN_EVICTION);
	mount->evicted_ns = now();
	count_as_outage(mount, EVICTION_NS);
}

void faults_cut_off(struct mount *mount, bool evicts)
{
	const bool outlasts_eviction = evicts && !one_in(4);

	start_outage(mount,
		     outlasts_eviction ? between(EVICTION_NS, 30 * SECOND) : outage_length());
	if (evicts)
		after(faults_last(between(0, 3 * SECOND)), evict, mount);
}

/* An administrator mostly evicts a client that does not answer. */
static void inject_eviction(struct mount *mount)
{
	if (uses(USE_OUTAGES) && !one_in(3))
		faults_cut_off(mount, true);
	else
		evict(mount);
}

/* It costs nothing, however long it lasts. A power cut also changes the leader. */
static void inject_storage_outage(struct mount *mount)
{
	const bool is_long = !uses(USE_SHORT_OUTAGES) && one_in(3);
	const uint64_t length_ns =
		is_long ? between(LONG_STALL_NS + 30 * SECOND, 1300 * SECOND) : outage_length();
	const uint64_t servers_off_ns = between(0, cfs_min(length_ns, 20 * SECOND));
	const bool power_cut = uses(USE_FAILOVERS) && !lingers(failover_end_ns, now()) && one_in(4);

	if (power_cut ? !cluster_cut_power(servers_off_ns, length_ns) :
			!cluster_disturb_storage(mount, length_ns))
		return;
	if (power_cut)
		faults_leader_changes(servers_off_ns);
	note("storage is out for up to %.3f s", in_seconds(faults_last(length_ns)));
	if (length_ns > LONG_STALL_NS)
		long_stall_end_ns = now() + length_ns;
}

void faults_request_ends(const struct process *p)
{
	if (now() > p->asked_ns + LONG_STALL_NS && p->asked_ns < long_stall_end_ns &&
	    p->mount->outage_end_ns < p->asked_ns)
		reach(SAW_LONG_STALL);
}

void faults_replace(struct mount *mount, bool stored)
{
	mount->crashed = !stored;
	for (unsigned i = 0; !stored && i < EXPOSURES; i++)
		mount->exposed_until_ns[i] = NEVER;
	mount_start(mount->seat);
	programs_start(mounts[mount->seat]);
}

static void inject_unmount(struct mount *mount)
{
	if (!mount->ready || mount->unmounting || is_gateway(mount) || is_pod(mount))
		return;
	mount->unmounting = true;
	process_start(mount, job_unmount);
	faults_last(between(0, 20 * SECOND));
}

static void inject_crash(struct mount *mount)
{
	const enum cfs_sim_crash how =
		mount->link != LINK_UP || one_in(3) ? CFS_SIM_POWER : CFS_SIM_KILL;

	note("m%u %s", mount->id, how == CFS_SIM_POWER ? "loses power" : "is killed");
	if (is_gateway(mount))
		gateway_ends();
	cfs_sim_node_crash(mount->machine, how);
	mount->silent_ns = now();
	faults_replace(mount, false);
}

/* The faults often last until its NFS clients have reclaimed their locks. */
static void restart_gateway(void *arg)
{
	(void)arg;
	inject_crash(mounts[GATEWAY_SEAT]);
	faults_last(between(0, 100 * SECOND));
}

static void inject_gateway_restart(struct mount *mount)
{
	(void)mount;
	if (one_in(3)) {
		faults_cut_off(mounts[GATEWAY_SEAT], one_in(2));
		after(faults_last(between(0, 30 * SECOND)), restart_gateway, NULL);
	} else {
		restart_gateway(NULL);
	}
}

/* The old pod goes on, and is mostly cut off. */
static void inject_pod_move(struct mount *mount)
{
	const unsigned seat = n_seats - 1;

	(void)mount;
	if (!one_in(4))
		start_outage(mounts[seat], between(30 * SECOND, 130 * SECOND));
	note("m%u is moved", mounts[seat]->id);
	mount_start(seat);
	programs_start(mounts[seat]);
}

static void inject_full_cache(struct mount *mount)
{
	note("m%u has a full cache disk", mount->id);
	mount->cache_full_until_ns = now() + faults_last(between(MS, 20 * SECOND));
}

/* Signals matter while calls wait, so they come in addition to the other faults. */
static void send_signals(void *arg)
{
	if (world.ending)
		return;
	if (uses(USE_SIGNALS) && !faults_are_dormant())
		process_signal(programs_pick(), false);
	if (uses(USE_KILLS) && one_in(3))
		process_signal(programs_pick(), true);
	after(between(0, 4 * SECOND), send_signals, arg);
}

static void inject_signals(struct mount *mount)
{
	(void)mount;
	for (unsigned i = 0; i < n_seats; i++)
		process_signal(programs_pick(), false);
}

/* ---- the schedule ---- */

static const struct fault {
	enum feature feature;
	unsigned weight;
	void (*inject)(struct mount *mount);
} faults[] = {
	{ USE_OUTAGES, 6, inject_outage },
	{ USE_LOST_REPLIES, 3, inject_lost_replies },
	{ USE_FAILOVERS, 3, inject_failover },
	{ USE_FAILOVERS, 4, inject_switch_restart },
	{ USE_CRASHES, 1, inject_crash },
	{ USE_FULL_CACHE, 2, inject_full_cache },
	{ USE_SIGNALS, 1, inject_signals },
	{ USE_STORAGE, 6, inject_storage_outage },
	{ USE_SLOW_LINKS, 5, inject_slow_link },
	{ USE_EVICTIONS, 2, inject_eviction },
	{ USE_DOUBTS, 8, doubts_inject },
	{ USE_WRONG_BITS, 3, damage_inject_noise },
	{ USE_WRONG_BITS, 2, damage_inject_misreads },
	{ USE_REFUSED_WRITES, 4, damage_inject_refusals },
	{ USE_CUT_COMMITS, 3, inject_cut_commit },
	{ USE_GATEWAY, 4, inject_gateway_restart },
	{ USE_POD, 4, inject_pod_move },
	{ USE_UNMOUNTS, 4, inject_unmount },
	{ USE_LOST_CACHE, 3, damage_inject_cache_loss },
	{ USE_LONG_REFUSALS, 4, damage_inject_long_refusals },
};

static void schedule_next(void);

static void inject(void *arg)
{
	const struct mount *target = arg;
	const struct fault *chosen = NULL;
	unsigned total = 0;

	for (const struct fault *fault = faults; fault < faults + CFS_ARRAY_SIZE(faults); fault++) {
		if (!uses(fault->feature))
			continue;
		total += fault->weight;
		if (pick(total) < fault->weight)
			chosen = fault;
	}
	if (chosen)
		chosen->inject(mounts[target->seat]);
	latest_ns = now();
	n_left--;
	schedule_next();
}

void faults_request_begins(struct process *p)
{
	if (!requests_to_skip)
		return;
	requests_to_skip--;
	if (!requests_to_skip)
		after(between(0, 2 * MS), inject, p->mount);
}

/* A message of a rare kind is hit more often, so that all kinds get the same share of faults. */
void faults_see_message(struct mount *mount, enum direction direction,
			const struct cfs_msg_hdr *hdr)
{
	static unsigned counts[OPCODES][DIRECTIONS][2];
	unsigned *count = &counts[cfs_le16_to_cpu(hdr->opcode) % OPCODES][direction][!hdr->status];

	if (now() < cuts_commit_until_ns && direction == FROM_MOUNT &&
	    cfs_le16_to_cpu(hdr->opcode) == CFS_OP_COMMIT) {
		cuts_commit_until_ns = 0;
		after(0, cut_commit, mount);
	}
	(*count)++;
	if (!aims_at_message || !one_in(*count))
		return;
	aims_at_message = false;
	reach(SAW_AIMED_FAULT);
	after(one_in(2) ? 0 : between(0, MS), inject, mount);
}

static void stop_aiming(void *arg)
{
	(void)arg;
	if ((!requests_to_skip && !aims_at_message) || now() < aimed_ns + AIM_NS)
		return;
	aims_at_message = false;
	requests_to_skip = 0;
	inject(mounts[pick(n_seats)]);
}

static void aim(void *arg)
{
	aimed_ns = now();
	aims_at_message = uses(USE_AIMED) && !one_in(4);
	requests_to_skip = aims_at_message ? 0 : 1 + pick(60);
	after(AIM_NS, stop_aiming, arg);
}

static void end_faults(void *arg)
{
	if (now() < all_over_ns) { /* a fault has had a later step */
		after(all_over_ns - now(), end_faults, arg);
		return;
	}
	note("the faults are over");
	world.ending = true;
}

static void schedule_next(void)
{
	const uint64_t rest_ns = cfs_max(all_over_ns, now()) - now();

	if (!n_left)
		after(rest_ns + between(0, 10 * SECOND), end_faults, NULL);
	else if (one_in(4)) /* during the recovery from the earlier ones */
		after(rest_ns + between(0, 300 * MS), inject, mounts[pick(n_seats)]);
	else
		after(between(0, one_in(3) ? 25 * SECOND : 4 * SECOND), aim, NULL);
}

void faults_start(void)
{
	if (uses(USE_FINALIZE))
		after(between(0, one_in(2) ? 5 * SECOND : 300 * SECOND), cluster_finalize, NULL);
	if (uses(USE_LOCKS) || uses(USE_RECORD_LOCKS))
		watch_locks(NULL);
	n_left = 1 + pick(FAULTS_MAX);
	schedule_next();
	send_signals(NULL);
}

bool faults_are_dormant(void)
{
	return now() > latest_ns + DORMANT_NS && now() + DORMANT_NS < all_over_ns;
}
