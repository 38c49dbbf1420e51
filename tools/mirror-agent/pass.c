// SPDX-License-Identifier: MIT
/* pass.c - see pass.h. */
#include "tools/mirror-agent/pass.h"

#include "base/escape.h"
#include "tools/mirror-agent/drop.h"
#include "tools/mirror-agent/lane.h"
#include "tools/mirror-agent/settings.h"
#include "tools/mirror-agent/step.h"
#include "tools/mirror-agent/wait.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

enum { RETRY_MS = 200, WAIT_MS = 1000, MSEC_PER_SEC = 1000 };

/* In `flags` of CFS_TASK_CONCLUDE, beside enum cfs_pass_flag. */
enum {
	PASS_AGAIN = 256, /* another one follows at once */
	PASS_EXACT = 512, /* all members are frozen and current, so no previous point is of use */
};

/* After so many complete cycles, a replica that was emptied in the first has no previous point. */
enum { LINGERING_CYCLES = 2 };

enum { EITHER_SIDE = 2 };

struct pass {
	struct cfs_end *top;
	struct cfs_tree *tree;
	struct cfs_cycle *cycle;
	uint64_t start_ms;
	unsigned source; /* the side of the primary top */
	unsigned goal; /* the side whose members are to be the primaries, or EITHER_SIDE */
	bool is_full; /* it visits all changed members, and not only those that the cycle waits for */
	struct cfs_arrangement arrangement;
	bool is_current; /* every member */
	bool is_exact;
	bool has_resynced; /* a member, which may have been what a problem was waiting for */
	bool again;
	bool waits; /* for a flush or a straggler */
	uint64_t link_bytes;
};

static void end_cycle(struct cfs_cycle *cycle)
{
	free(cycle->pairs);
	*cycle = (struct cfs_cycle){ .is_open = false };
}

void cfs_tree_release(struct cfs_tree *tree)
{
	end_cycle(&tree->cycle);
	cfs_lanes_put(tree->lanes);
	cfs_flush_end(tree->surveys.flusher.running);
	cfs_survey_release(&tree->surveys.of[0]);
	cfs_survey_release(&tree->surveys.of[1]);
}

/* ---- either side ---- */

static int conclude(struct cfs_end *top, struct cfs_tree *tree, const struct cfs_tree_task *task)
{
	const struct cfs_task_head *head = &task->head;
	const struct cfs_site_request request = {
		.args.mirror.passed = { .pass_ns = head->pass_ms * CFS_NSEC_PER_MSEC,
					.cycle_ns = head->cycle_ms * CFS_NSEC_PER_MSEC,
					.flags = head->flags &
						 (CFS_PASS_COMPLETE | CFS_PASS_MARKED) }
	};
	const bool is_complete = head->flags & CFS_PASS_COMPLETE;
	const bool drops_all = head->flags & PASS_EXACT || tree->restarts;
	char error[CFS_MIRROR_ERROR_MAX];

	tree->restarts = false;
	if ((is_complete || drops_all) && cfs_drop_previous(top, &tree->surveys, drops_all))
		return -ECANCELED;
	top->wants_round = head->flags & PASS_AGAIN;
	top->tunnel.bytes += head->link_bytes;
	if (is_complete) {
		top->round_ms = cfs_agent_now_ms() - head->cycle_ms;
		cfs_step_count_catch_up(top, head->cycle_ms);
	}
	if (cfs_end_control(top, CFS_MIRROR_PASSED, request, NULL))
		return -ECANCELED;
	if (!top->wants_round && !is_complete) /* side 0 closes the tunnel with the error */
		return 0;
	return cfs_end_report(top, cfs_escape_message(task->text, error, sizeof(error)),
			      is_complete ? head->syncs_done : 0);
}

/* ---- side 1 ---- */

static int follow(struct cfs_end *top, struct cfs_tree *tree, struct cfs_agent_step round)
{
	struct cfs_tree_task task;
	int rc = 0;

	while (!rc && !cfs_task_receive(top, &task)) {
		if (task.head.kind == CFS_TASK_CONCLUDE)
			return conclude(top, tree, &task);
		if (task.head.kind == CFS_TASK_ROUND)
			rc = cfs_step_carry(top, round);
		else if (task.head.kind == CFS_TASK_SETTINGS && tree->surveys.of[1].n)
			rc = cfs_settings_exchange(top, &tree->surveys, task.head.flags != 0);
		else
			rc = cfs_task_serve(top, &tree->surveys, &task);
	}
	return -ECANCELED;
}

/* ---- side 0 ---- */

/*
 * The members change sides while the primary top is frozen, so that no volume comes or goes. If the
 * promotion is withdrawn after that, they are promoted back.
 */
static void begin(struct pass *p)
{
	const struct cfs_end *top = p->top;
	const struct cfs_mirror *primary = &cfs_end_side(top, p->source)->mirror;
	const bool promotes = cfs_end_side(top, !p->source)->mirror.orders & CFS_ORDER_PROMOTE;
	const bool frozen = primary->role == CFS_MIRROR_FROZEN;
	struct cfs_cycle *cycle = p->cycle;

	p->goal = frozen ? !p->source : promotes ? EITHER_SIDE : p->source;
	if (cycle->frozen != frozen)
		end_cycle(cycle);
	p->is_full = !cycle->is_open ||
		     (p->start_ms - p->tree->full_ms) / MSEC_PER_SEC >= primary->seconds;
	if (!cycle->is_open)
		*cycle = (struct cfs_cycle){
			.is_open = true,
			.frozen = frozen,
			.start_ms = p->start_ms,
			.syncs = { top->own.mirror.syncs_asked, top->peer.mirror.syncs_asked },
		};
}

static const struct cfs_tree_item *top_item(const struct pass *p, unsigned side)
{
	return &p->tree->surveys.of[side].rows[0].item;
}

/* One that began before the cycle is of no use to it. */
static enum cfs_flush choose_flush(const struct pass *p)
{
	const struct cfs_cycle *cycle = p->cycle;

	if (p->tree->is_flushing && p->tree->flush_ms >= cycle->start_ms)
		return CFS_FLUSH_NONE;
	if (cycle->frozen)
		return CFS_FLUSH_LOSSLESS;
	return p->is_full || !cycle->flushed ? CFS_FLUSH_LIVING : CFS_FLUSH_NONE;
}

static int survey(struct pass *p)
{
	const enum cfs_flush flush = choose_flush(p);

	if (flush != CFS_FLUSH_NONE)
		p->tree->flush_ms = p->start_ms;
	for (unsigned side = 0; side < 2; side++) {
		const struct cfs_tree_task task = {
			.head = { .kind = CFS_TASK_SURVEY,
				  .flags = side == p->source ? flush : CFS_FLUSH_NONE }
		};

		if (cfs_task_request(p->top, &p->tree->surveys, side, &task, NULL))
			return -ECANCELED;
	}
	p->cycle->marked |= top_item(p, p->source)->flags & CFS_SURVEY_MARKED;
	p->tree->is_flushing = top_item(p, p->source)->flags & CFS_SURVEY_FLUSHING;
	return 0;
}

static bool is_in_step(const struct cfs_tree_item *a, const struct cfs_tree_item *b)
{
	return a->serial && a->serial == b->serial &&
	       !((a->flags | b->flags) & (CFS_TREE_CHANGED | CFS_TREE_UNFINISHED));
}

static bool is_at_rest(const struct pass *p, const struct cfs_pair *pair)
{
	const struct cfs_tree_item *ends = pair->ends;
	const unsigned primary =
		p->goal == EITHER_SIDE ? ends[0].role == CFS_MIRROR_REPLICA : p->goal;

	return !pair->touched && is_in_step(&ends[0], &ends[1]) &&
	       ends[primary].role == CFS_MIRROR_PRIMARY &&
	       ends[!primary].role == CFS_MIRROR_REPLICA &&
	       !((ends[0].flags | ends[1].flags) & CFS_TREE_FAILED) &&
	       ((ends[0].orders | ends[1].orders) & ~(uint64_t)CFS_ORDER_NESTING) ==
		       CFS_ORDER_MEMBER;
}

static bool is_settled(const struct pass *p, const struct cfs_pair *pair)
{
	if (pair->vanished) /* The next cycle deals with that, but a promotion has none. */
		return !p->cycle->frozen;
	return pair->settled && (p->goal == EITHER_SIDE || pair->primary == p->goal);
}

/* A top becomes a replica beside members that are primaries at both sites only by a resync. */
static void plan_visit(const struct pass *p, struct cfs_pair *pair)
{
	const struct cfs_tree_item *ends = pair->ends;
	const struct cfs_pair *before = p->cycle->pairs ?
						bsearch(pair, p->cycle->pairs, p->cycle->n_pairs,
							sizeof(*pair), cfs_pair_compare) :
						NULL;
	const bool unfinished = (ends[0].flags | ends[1].flags) & CFS_TREE_UNFINISHED;

	pair->began = before && before->began;
	pair->current = (is_at_rest(p, pair) && p->cycle->flushed) ||
			(before && !pair->touched && (before->current || is_settled(p, before)));
	pair->visits = !is_at_rest(p, pair) && (!pair->current || unfinished || p->is_full);
	pair->due = !(pair->began && unfinished);
	if (ends[0].role != CFS_MIRROR_REPLICA && ends[1].role != CFS_MIRROR_REPLICA)
		pair->orders[!p->source] = CFS_ORDER_RESYNC;
	else if (p->goal != EITHER_SIDE && ends[!p->goal].role != CFS_MIRROR_REPLICA)
		pair->orders[p->goal] = CFS_ORDER_PROMOTE;
}

/* Otherwise an error that takes long to recur would never be reported. */
static void report_last_error(struct pass *p, const struct cfs_pair *pair)
{
	const struct cfs_site member = { p->top->site.fs, pair->ends[0].root, pair->id };
	struct cfs_site_record record;

	if (pair->ends[0].flags & CFS_TREE_FAILED && !cfs_site_read(&member, &record) &&
	    record.error[0])
		cfs_problems_add(&p->arrangement.problems, pair->path.text, "%s", record.error);
}

/* Volumes come and go in a nesting member until it is a replica, so a later survey must see them. */
static bool may_hide_volumes(const struct pass *p, const struct cfs_pair *pair)
{
	const struct cfs_tree_item *source = &pair->ends[p->source];

	return p->cycle->frozen && source->orders & CFS_ORDER_NESTING &&
	       source->role != CFS_MIRROR_REPLICA;
}

static int visit_members(struct pass *p)
{
	struct cfs_arrangement *a = &p->arrangement;
	const unsigned problems = a->problems.n;
	unsigned unsettled = 0, failed;

	for (size_t i = 0; i < a->n; i++)
		plan_visit(p, &a->pairs[i]);
	if (cfs_lanes_run(p->tree->lanes, p->top, p->cycle->start_ms, a, &p->link_bytes))
		return -ECANCELED;
	failed = a->problems.n - problems;
	p->is_current = !a->unfinished && !a->postponed;
	for (struct cfs_pair *pair = a->pairs; pair < a->pairs + a->n; pair++) {
		pair->current |= is_settled(p, pair);
		p->is_current &= pair->current && !(pair->straggles && p->cycle->frozen);
		if (may_hide_volumes(p, pair)) {
			p->is_current = false;
			p->again |= !pair->straggles;
		}
		p->waits |= pair->straggles;
		p->has_resynced |= pair->orders[!p->source] == CFS_ORDER_RESYNC && pair->began;
		unsettled += pair->visits && !is_settled(p, pair);
		if (pair->straggles)
			report_last_error(p, pair);
	}
	p->again |= a->unfinished || unsettled > failed ||
		    (a->postponed && !a->problems.n && !p->waits);
	p->is_exact = p->cycle->frozen && p->is_current && !a->problems.n;
	if (p->is_exact && a->lingers) {
		p->is_current = false;
		p->again = true;
	}
	return 0;
}

/* A round that begins while the top is frozen is its final one, after which it hands over. */
static int carry_top(struct pass *p, struct cfs_agent_step round)
{
	struct cfs_cycle *cycle = p->cycle;

	if (cycle->frozen && (!p->is_current || p->arrangement.problems.n))
		return 0;
	if (!cycle->frozen && !p->arrangement.touched &&
	    is_in_step(top_item(p, 0), top_item(p, 1))) {
		cycle->top_current |= cycle->flushed;
		return 0;
	}
	if (cfs_task_send(p->top, &(struct cfs_tree_task){ .head.kind = CFS_TASK_ROUND }) ||
	    cfs_step_carry(p->top, round))
		return -ECANCELED;
	cycle->top_began |= !round.serial;
	cycle->top_current |= cycle->top_began && !p->top->suspended;
	p->again |= p->top->suspended || !cycle->top_current;
	return 0;
}

static int carry_settings(const struct pass *p)
{
	const struct cfs_tree_task task = { .head = { .kind = CFS_TASK_SETTINGS,
						      .flags = !p->arrangement.problems.n } };

	if (!cfs_settings_travel(p->top) || (!p->is_full && !p->is_current))
		return 0;
	return cfs_task_send(p->top, &task) ?:
		       cfs_settings_exchange(p->top, &p->tree->surveys, task.head.flags != 0);
}

/* A sync also waits until the replicas of removed members are gone, but not for later removals. */
static bool completes_syncs(const struct pass *p)
{
	const struct cfs_mirror *own = &p->top->own.mirror, *peer = &p->top->peer.mirror;
	const bool is_asked =
		own->syncs_asked > own->syncs_done || peer->syncs_asked > peer->syncs_done;

	if (is_asked && p->arrangement.lingers && p->tree->sync_cycles++ < LINGERING_CYCLES)
		return false;
	p->tree->sync_cycles = 0;
	return true;
}

/*
 * A volume that changes during the survey can look like a problem, and the top's round can free a name.
 * So only the second pass in a row reports them.
 */
static void describe_problems(struct pass *p, char ret_text[CFS_MIRROR_ERROR_MAX])
{
	const struct cfs_problems *problems = &p->arrangement.problems;
	const bool retries =
		problems->n && !p->cycle->frozen &&
		((!p->tree->has_retried && !cfs_mirror_error_stops_rounds(p->top->record.error)) ||
		 (p->has_resynced && p->arrangement.postponed));
	const int len = problems->n > 1 ?
				snprintf(ret_text, CFS_MIRROR_ERROR_MAX,
					 "%u volumes are not up to date, such as ", problems->n) :
				snprintf(ret_text, CFS_MIRROR_ERROR_MAX, "volume ");

	snprintf(ret_text + len, CFS_MIRROR_ERROR_MAX - (size_t)len, "%s", problems->first);
	if (!problems->n || retries)
		*ret_text = '\0';
	p->tree->has_retried = problems->n && !p->has_resynced;
	p->again = retries || (p->again && !(problems->n && p->cycle->frozen));
}

/* @complete_ms is the start of the last complete cycle. */
static uint64_t idle_lag_ms(const struct pass *p, uint64_t now_ms, uint64_t complete_ms)
{
	struct cfs_tree *tree = p->tree;

	if (p->is_full && !p->waits && !p->arrangement.has_unreachable)
		tree->idle_ms = tree->flush_ms;
	return cfs_min(now_ms - complete_ms, tree->idle_ms ? now_ms - tree->idle_ms : UINT64_MAX);
}

static int finish(struct pass *p)
{
	struct cfs_end *top = p->top;
	struct cfs_cycle *cycle = p->cycle;
	const bool is_complete = p->is_current && cycle->top_current && !p->arrangement.problems.n;
	const bool only_waits = p->waits && !p->again && !is_complete;
	const bool syncs = is_complete && completes_syncs(p);
	const uint64_t now_ms = cfs_agent_now_ms();
	struct cfs_tree_task task = { .head.kind = CFS_TASK_CONCLUDE };
	bool retries;

	p->again |= only_waits;
	describe_problems(p, task.text);
	retries = p->arrangement.problems.n && !*task.text;
	if (p->is_full)
		p->tree->full_ms = p->start_ms;
	task.head.flags = (is_complete ? CFS_PASS_COMPLETE : 0) |
			  (cycle->marked ? CFS_PASS_MARKED : 0) | (p->again ? PASS_AGAIN : 0) |
			  (p->is_exact ? PASS_EXACT : 0);
	task.head.cycle_ms = now_ms - cycle->start_ms;
	task.head.pass_ms = idle_lag_ms(p, now_ms, is_complete ? cycle->start_ms : top->round_ms);
	task.head.link_bytes = p->link_bytes;
	task.head.syncs_done = syncs ? cycle->syncs[1] : 0;
	if (cfs_task_send(top, &task))
		return -ECANCELED;
	task.head.syncs_done = syncs ? cycle->syncs[0] : 0;
	if (is_complete)
		end_cycle(cycle);
	if (conclude(top, p->tree, &task))
		return -ECANCELED;
	if (retries || only_waits)
		cfs_agent_sleep(top->tunnel.stop_fd, retries ? RETRY_MS : WAIT_MS);
	return is_complete || p->again ? 0 : cfs_tunnel_fail(&top->tunnel, "%s", task.text);
}

static int lead(struct cfs_end *top, struct cfs_tree *tree, struct cfs_agent_step round)
{
	struct pass p = { .top = top,
			  .tree = tree,
			  .cycle = &tree->cycle,
			  .start_ms = cfs_agent_now_ms(),
			  .source = round.kind == CFS_STEP_RECEIVE };
	/* Until a top has had a round, it cannot be promoted. Later its failures must not stop the members. */
	const bool top_first = !cfs_end_side(top, p.source)->mirror.base.serial;
	int rc;

	if (!tree->lanes && !(tree->lanes = cfs_lanes_new(tree->surveys.flusher.agent)))
		return cfs_end_check(top, -ENOMEM, "start a pass");
	begin(&p);
	cfs_lanes_collect(tree->lanes, p.cycle->start_ms, p.cycle->pairs, p.cycle->n_pairs);
	rc = survey(&p);
	if (!rc)
		rc = cfs_arrange(top, &tree->surveys, p.source, &p.arrangement);
	p.waits = tree->is_flushing;
	p.cycle->flushed |= !tree->is_flushing && !p.arrangement.has_unreachable;
	if (!rc && top_first)
		rc = carry_top(&p, round);
	if (!rc && !(p.cycle->frozen && (p.arrangement.problems.n || tree->is_flushing)))
		rc = visit_members(&p);
	free(p.cycle->pairs);
	p.cycle->pairs = p.arrangement.pairs;
	p.cycle->n_pairs = p.arrangement.n;
	if (!rc && !top_first)
		rc = carry_top(&p, round);
	return rc ?: carry_settings(&p) ?: finish(&p);
}

int cfs_pass_run(struct cfs_end *top, struct cfs_tree *tree, struct cfs_agent_step round)
{
	int rc;

	cfs_end_set_in_round(top, true);
	rc = tree->restarts ? cfs_drop_previous(top, &tree->surveys, true) : 0;
	if (!rc)
		rc = top->own.mirror.side ? follow(top, tree, round) : lead(top, tree, round);
	cfs_end_set_in_round(top, false);
	return rc;
}
