// SPDX-License-Identifier: MIT
/* runner.c - starts and stops a runner's member, and keeps it informed; see runner_i.h. */
#include "server/node/sharding/runner_i.h"

#include "server/cluster/migration.h"
#include "server/meta/generation.h"
#include "server/member/load.h"
#include "server/meta/level.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define TICK_NS (400 * CFS_NSEC_PER_MSEC) /* unless a view comes first */
#define STOP_POLL_NS CFS_NSEC_PER_MSEC

static void tick_in(struct cfs_runner *r, uint64_t ns)
{
	cfs_timer_set(r->host.p.clock, &r->timer, cfs_clock_boot_ns(r->host.p.clock) + ns);
}

static void publish(struct cfs_runner *r, const struct cfs_member_report *report,
		    const struct cfs_notes *notes)
{
	pthread_mutex_lock(&r->lock);
	r->report = *report;
	r->notes = *notes;
	r->reported_ns = cfs_clock_boot_ns(r->host.p.clock);
	pthread_mutex_unlock(&r->lock);
}

static void failed(void *runner, int err, const char *why)
{
	struct cfs_runner *r = runner;
	struct cfs_notes notes = { 0 };

	cfs_err("shard %" PRIu32 " has failed on this node: %s (%s)", r->member.replica.id, why,
		strerror(-err));
	cfs_notes_add(&notes, CFS_NOTE_DEGRADED, "failed: %s", why);
	publish(r,
		&(struct cfs_member_report){ .member = r->member.replica.member,
					     .phase = CFS_MEMBER_FAILED },
		&notes);
	tick_in(r, 0);
}

/* ---- the replica's hooks ---- */

/* A log that was rolled back must not lead, because it would take newer objects for garbage. */
static int check_log(void *runner)
{
	struct cfs_runner *r = runner;
	const uint64_t floor = runner_status(r)->floor,
		       last = cfs_raft_log_last(r->member.replica.raft);

	cfs_raft_log_set_floor(r->member.replica.raft, floor);
	if (last >= floor ||
	    (!cfs_raft_log_only_voter(r->member.replica.raft) && runner_entry(r)->n_members > 1))
		return 0;
	snprintf(r->host.why, sizeof(r->host.why),
		 "its journal on %s ends at %" PRIu64 ", but entry %" PRIu64
		 " was committed: put the current disk back",
		 r->member.replica.journal_target.path, last, floor);
	return -ESTALE;
}

static void ready(void *runner)
{
	struct cfs_runner *r = runner;
	const struct cfs_shard_entry *e = runner_entry(r);
	const bool founds =
		e->state == CFS_SHARD_FOUNDING && e->members[0].id == r->member.replica.member;

	if (r->host.phase != CFS_HOST_STARTING ||
	    !cfs_replica_start_log(&r->member.replica,
				   founds ? CFS_REPLICA_FOUNDS : CFS_REPLICA_JOINS, 0))
		return;
	r->host.phase = CFS_HOST_SERVING;
	r->host.serving_ns = cfs_clock_boot_ns(r->host.p.clock);
	tick_in(r, 0);
}

static void inform_shard(struct cfs_runner *r)
{
	cfs_meta_impose_hold(r->member.replica.meta,
			     cfs_directory_view(r->host.directory)->head.deletion_held ||
				     runner_entry(r)->journals.n_unknown);
	cfs_shard_set_map(r->member.replica.shard, r->host.map);
	cfs_replica_follow_view(&r->member.replica);
}

/* A shard serves nothing before its leader's first entry, which has the cluster's format level. */
static void lead_if_due(struct cfs_runner *r)
{
	const struct cfs_replica *replica = &r->member.replica;
	const uint64_t level = cfs_directory_view(r->host.directory)->level;

	if (!replica->raft_leads || cfs_replica_leads(replica) ||
	    (level < CFS_LEVEL_SERVED && cfs_meta_level(replica->meta) < CFS_LEVEL_SERVED))
		return;
	inform_shard(r);
	cfs_shard_raise_level(replica->shard, level);
	cfs_member_lead(&r->member);
}

static void leadership(void *runner)
{
	lead_if_due(runner);
	tick_in(runner, 0);
}

static const char *route(void *runner, uint64_t id, const char *addr)
{
	const struct cfs_runner *r = runner;
	const char *current = cfs_directory_address(r->host.directory, r->member.replica.id, id);

	return current ? current : addr;
}

static void space(void *runner, uint64_t *ret_total, uint64_t *ret_free)
{
	const struct cfs_runner *r = runner;

	*ret_total = cfs_directory_view(r->host.directory)->head.total_bytes;
	*ret_free = cfs_directory_view(r->host.directory)->head.free_bytes;
}

static uint64_t withheld_space(void *runner)
{
	const struct cfs_runner *r = runner;

	if (!cfs_directory_is_fresh(r->host.directory) || !r->host.map)
		return CFS_ALL_WITHHELD;
	return cfs_directory_view(r->host.directory)->withheld_bytes;
}

const struct cfs_replica_hooks cfs_runner_replica_hooks = {
	.check_log = check_log,
	.ready = ready,
	.leadership = leadership,
	.route = route,
	.space = space,
	.withheld_space = withheld_space,
};

/* ---- the member's hooks ---- */

static bool awaits_pool(void *runner, enum cfs_pool_id pool)
{
	struct cfs_runner *r = runner;

	if (r->host.map->pools[pool].n_pgs || !cfs_map_pool_possible(r->host.map, pool))
		return false;
	r->wanted_pools |= 1u << pool;
	return true;
}

static void left_over(void *runner, uint32_t target)
{
	(void)target;
	((struct cfs_runner *)runner)->left_over++;
}

static const struct cfs_target_report *const *target_reports(void *runner)
{
	struct cfs_runner *r = runner;
	const struct cfs_shard_view *view = cfs_directory_view(r->host.directory);

	for (uint32_t i = 0; i < r->host.map->n_targets; i++) {
		const struct cfs_target_report *t =
			i < view->head.n_targets ? &view->targets[i] : NULL;

		r->target_reports[i] =
			t && t->total_bytes &&
					cfs_le32_to_cpu(t->id) == r->host.map->targets[i].id ?
				t :
				NULL;
	}
	return r->target_reports;
}

const struct cfs_member_hooks cfs_runner_member_hooks = {
	.awaits_pool = awaits_pool,
	.prepare_tier = cfs_runner_prepare_tier,
	.left_over = left_over,
	.target_reports = target_reports,
};

/* ---- life ---- */

static void begin(struct cfs_runner *r)
{
	int rc = -ENOMEM;

	r->begun = true;
	r->host.p.started = r->host.p.failed = failed;
	r->host.p.arg = r;
	(void)mkdir(r->host.state_dir, 0700); /* opening it reports the error */
	if (!cfs_host_make_peers(&r->host, true, &r->data_peers) &&
	    !cfs_host_make_shard_peers(&r->host, r->member.replica.id, &r->host.peers))
		rc = cfs_member_open(&r->member);
	cfs_guest_set_peers(r->host.reactor, r->data_peers);
	if (rc)
		cfs_host_fail(&r->host, rc, r->host.why[0] ? r->host.why : "cannot start");
	else
		cfs_replica_start(&r->member.replica);
}

static void take_news(struct cfs_runner *r)
{
	struct cfs_map *map = cfs_map_get(cfs_reactor_map(r->host.reactor));

	cfs_map_put(r->host.map);
	r->host.map = map;
	pthread_mutex_lock(&r->lock);
	cfs_directory_set(r->host.directory, r->next_view);
	pthread_mutex_unlock(&r->lock);
}

static void follow_orders(struct cfs_runner *r)
{
	struct cfs_oid damaged;

	if (cfs_lent_take_damage(&r->lent, r->member.replica.id, &damaged))
		cfs_member_checkpoint_damaged(&r->member, &damaged);
	if (atomic_exchange(&r->checkpoint, false))
		cfs_raft_log_checkpoint(r->member.replica.raft);
	if (atomic_load(&r->retire))
		atomic_store(&r->retired, !cfs_replica_retire(&r->member.replica));
}

static void serve(struct cfs_runner *r)
{
	struct cfs_member_report report = { .member = r->member.replica.member,
					    .phase = CFS_MEMBER_FOLLOWING };
	struct cfs_notes notes = { 0 };
	struct cfs_raft_stat raft;

	cfs_raft_log_set_floor(r->member.replica.raft, runner_status(r)->floor);
	inform_shard(r);
	follow_orders(r);
	lead_if_due(r);
	cfs_member_start_jobs(&r->member);
	cfs_raft_log_stat(r->member.replica.raft, &raft);
	report.term = raft.term;
	report.applied = raft.applied;
	if (cfs_replica_leads(&r->member.replica))
		cfs_runner_lead(r, &report);
	cfs_runner_s3_notes(r, &notes);
	cfs_member_notes(&r->member, &notes);
	if (r->host.phase == CFS_HOST_SERVING)
		publish(r, &report, &notes);
}

static void close_parts(struct cfs_runner *r)
{
	r->host.phase = CFS_HOST_STOPPING;
	cfs_member_stop(&r->member);
	cfs_directory_close(r->host.directory);
	if (r->host.peers)
		cfs_peers_close(r->host.peers);
	if (r->data_peers)
		cfs_peers_close(r->data_peers);
}

static bool is_busy(const struct cfs_runner *r)
{
	return cfs_member_busy(&r->member) || cfs_directory_busy(r->host.directory) ||
	       cfs_guest_has_jobs(r->host.reactor) ||
	       (r->host.peers && cfs_peers_busy(r->host.peers)) ||
	       (r->data_peers && cfs_peers_busy(r->data_peers));
}

static void end(struct cfs_runner *r)
{
	cfs_timer_cancel(r->host.p.clock, &r->timer);
	cfs_member_free(&r->member);
	cfs_directory_free(r->host.directory);
	r->host.directory = NULL;
	cfs_peers_destroy(r->host.peers);
	cfs_peers_destroy(r->data_peers);
	cfs_map_put(r->host.map);
	if (r->host.state_fd >= 0)
		close(r->host.state_fd);
	cfs_lent_return(&r->lent);
	r->host.phase = CFS_HOST_STOPPED;
	atomic_store(&r->ended, true);
}

void cfs_runner_abandon(struct cfs_runner *r)
{
	if (atomic_load(&r->ended))
		return;
	cfs_member_abandon(&r->member);
	cfs_guest_abandon(r->host.reactor);
	end(r);
}

void cfs_runner_tick(struct cfs_timer *timer)
{
	struct cfs_runner *r = cfs_container_of(timer, struct cfs_runner, timer);

	if (r->host.phase == CFS_HOST_STOPPED)
		return;
	if (r->host.phase == CFS_HOST_STOPPING) {
		tick_in(r, STOP_POLL_NS);
		if (!is_busy(r) && cfs_replica_quiesce(&r->member.replica))
			end(r);
	} else if (r->host.phase == CFS_HOST_FAILED || atomic_load(&r->stop)) {
		close_parts(r);
		tick_in(r, 0);
	} else {
		tick_in(r, TICK_NS);
		take_news(r);
		if (!r->begun)
			begin(r);
		else if (r->host.phase == CFS_HOST_SERVING)
			serve(r);
	}
}
