// SPDX-License-Identifier: MIT
/* lineage.c - see lineage.h. */
#include "server/cluster/nodes/lineage.h"

#include "server/cluster/nodes/mark_file.h"
#include "server/cluster/cluster.h"
#include "server/cluster/nodes/fence.h"
#include "server/meta/history.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define WARN_EVERY_NS (10 * CFS_NSEC_PER_SEC)
#define FOREIGN_NS (3 * CFS_NSEC_PER_SEC)
#define BARRIERS_MAX 16u /* entries without a time that are skipped in a row */

#define REFUSE(n, ...) (snprintf((n)->host->why, sizeof((n)->host->why), __VA_ARGS__), -EUCLEAN)

static uint64_t now(const struct cfs_cluster_node *n)
{
	return cfs_clock_boot_ns(n->host->p.clock);
}

/* The time of a command in the log; 0 if that is not in memory. */
static uint64_t entry_time_ns(const struct cfs_cluster_node *n, uint64_t index)
{
	struct cfs_log_hdr hdr;

	if (!cfs_raft_log_command(n->root->raft, index, &hdr, sizeof(hdr)))
		return 0;
	return cfs_le64_to_cpu(hdr.time.sec) * CFS_NSEC_PER_SEC + cfs_le32_to_cpu(hdr.time.nsec);
}

/* The same for the last command up to @index. */
static uint64_t time_up_to_ns(const struct cfs_cluster_node *n, uint64_t index)
{
	uint64_t time_ns = 0;

	for (unsigned back = 0; back < BARRIERS_MAX && back < index && !time_ns; back++)
		time_ns = entry_time_ns(n, index - back);
	return time_ns;
}

/* ---- starting ---- */

static void note_mark(struct cfs_lineage *l, const char *path, const struct cfs_mark *mark)
{
	if (!mark->founded_ns || (l->mark.founded_ns && mark->founded_ns != l->mark.founded_ns))
		return;
	if (!l->earlier_life)
		l->earlier_life = path;
	if (!l->mark.founded_ns || mark->index > l->mark.index) {
		l->mark = *mark;
		l->mark_path = path;
	}
}

void cfs_lineage_note_disk(struct cfs_cluster_node *n, const char *path,
			   const struct cfs_store_peek *peek)
{
	const struct cfs_mark *mark = &peek->label.mark;
	struct cfs_lineage *l = &n->lineage;

	note_mark(l, path, mark);
	l->generation = cfs_max(l->generation, peek->label.generation);
	if (mark->index && (!l->oldest.index || mark->index < l->oldest.index)) {
		l->oldest = *mark;
		l->oldest_path = path;
	}
	if (peek->opened && !peek->label.role && !peek->has_journal)
		l->opened_before = path;
}

/* Disks of older releases have no labels. */
static void note_objects(struct cfs_cluster_node *n)
{
	for (unsigned i = 0; i < cfs_service_n_targets(n->host->service); i++) {
		struct cfs_target_status target;

		cfs_service_status(n->host->service, i, &target);
		if (target.store.objects && !n->lineage.earlier_life)
			n->lineage.earlier_life = target.path;
	}
}

static int check_founding(struct cfs_cluster_node *n)
{
	const struct cfs_lineage *l = &n->lineage;
	const char *evidence = l->earlier_life ? l->earlier_life : l->opened_before;

	if (!evidence || cfs_raft_log_last(n->root->raft) || n->host->p.n_members > 1 ||
	    n->host->p.n_join)
		return 0;
	return REFUSE(n,
		      "%s has no journal, but %s shows that this file system exists: put the disk "
		      "with the journal back or, in a cluster, set [cluster] join; to start from "
		      "nothing, format all disks with a new UUID",
		      n->root->journal_target.path, evidence);
}

static int refuse_rollback(struct cfs_cluster_node *n, const char *witness, uint64_t index)
{
	return REFUSE(n,
		      "the journal of %s ends at %" PRIu64 ", but %s has seen entry %" PRIu64
		      ": the journal has lost entries that were acknowledged; put the current disk "
		      "back, or give them up with 'claudefs fsck --repair --accept-rollback'",
		      n->root->journal_target.path, cfs_raft_log_last(n->root->raft), witness,
		      index);
}

/* The only journal has used the index of @mark again, at a later time. */
static bool is_abandoned(const struct cfs_cluster_node *n, const struct cfs_mark *mark)
{
	return cfs_raft_log_only_voter(n->root->raft) &&
	       mark->time_ns < time_up_to_ns(n, mark->index);
}

static int refuse_abandoned(struct cfs_cluster_node *n, const char *path)
{
	return REFUSE(n,
		      "%s has seen metadata that the journal of %s lacks: put the current "
		      "disk back, or give that up with 'claudefs fsck --repair "
		      "--accept-rollback'",
		      path, n->root->journal_target.path);
}

int cfs_lineage_check_log(struct cfs_cluster_node *n)
{
	const struct cfs_mark stored = cfs_mark_file_read(n->host->state_fd, n->host->cluster);
	struct cfs_lineage *l = &n->lineage;

	note_objects(n);
	note_mark(l, n->host->state_dir, &stored);
	l->start_last = cfs_raft_log_last(n->root->raft);
	if (n->host->p.accept_rollback) {
		l->mark.index = l->mark.time_ns = 0;
		l->oldest = (struct cfs_mark){ 0 };
	}
	if (is_abandoned(n, &l->oldest))
		return refuse_abandoned(n, l->oldest_path);
	if (l->mark.index > l->start_last && cfs_raft_log_only_voter(n->root->raft))
		return refuse_rollback(n, l->mark_path, l->mark.index);
	if (is_abandoned(n, &l->mark))
		return refuse_abandoned(n, l->mark_path);
	l->floor = l->mark.index;
	cfs_raft_log_set_floor(n->root->raft, l->floor);
	if (l->mark.index && entry_time_ns(n, l->mark.index) == l->mark.time_ns)
		cfs_raft_log_protect(n->root->raft, l->mark.index);
	return check_founding(n);
}

int cfs_lineage_check_state(struct cfs_cluster_node *n)
{
	const struct cfs_mark state = cfs_lineage_current(n);
	const uint64_t logged_ns = entry_time_ns(n, state.index);
	struct cfs_lineage *l = &n->lineage;

	if (!state.index)
		return 0;
	if (n->host->p.accept_rollback ||
	    (l->mark.founded_ns && state.founded_ns != l->mark.founded_ns) ||
	    (logged_ns && logged_ns != state.time_ns))
		return -ESTALE;
	if (!l->earlier_life)
		l->earlier_life = n->host->state_dir;
	if (state.index > l->start_last && cfs_raft_log_only_voter(n->root->raft))
		return refuse_rollback(n, n->host->state_dir, state.index);
	return check_founding(n);
}

const char *cfs_lineage_earlier_life(const struct cfs_cluster_node *n)
{
	const struct cfs_roster *roster = &n->membership->roster;

	for (unsigned i = 0; i < roster->count && !n->lineage.earlier_life; i++)
		if (roster->entries[i]->report.facts.mark.founded_ns &&
		    cfs_roster_is_fresh(roster, roster->entries[i]))
			return roster->entries[i]->report.head.addr;
	return n->lineage.earlier_life;
}

/* ---- elections ---- */

bool cfs_lineage_is_behind(const struct cfs_cluster_node *n)
{
	return cfs_raft_log_last(n->root->raft) < n->lineage.floor;
}

/* Only current reports count, so that stopping a node that is in the wrong lifts its floor. */
void cfs_lineage_update_floor(struct cfs_cluster_node *n)
{
	const struct cfs_roster *roster = &n->membership->roster;
	struct cfs_lineage *l = &n->lineage;

	l->floor = l->mark.index;
	for (unsigned i = 0; i < roster->count; i++) {
		const struct cfs_report *report = &roster->entries[i]->report;
		const struct cfs_mark mark = cfs_mark_decode(&report->facts.mark);

		if (cfs_roster_node_live(roster, roster->entries[i]) == CFS_LIVE_UP &&
		    (!mark.founded_ns || !l->mark.founded_ns ||
		     mark.founded_ns == l->mark.founded_ns))
			l->floor =
				cfs_max(l->floor,
					cfs_max(mark.index, cfs_le64_to_cpu(report->head.applied)));
	}
	cfs_raft_log_set_floor(n->root->raft, l->floor);
}

static void warn_if_behind(struct cfs_cluster_node *n)
{
	struct cfs_lineage *l = &n->lineage;

	if (!cfs_lineage_is_behind(n) || cfs_health_has_quorum(n->health)) {
		l->floor_warned_ns = now(n);
	} else if (now(n) > cfs_max(l->floor_warned_ns, n->host->serving_ns) + WARN_EVERY_NS) {
		l->floor_warned_ns = now(n);
		cfs_warn("the journal of %s ends at %" PRIu64 ", but entry %" PRIu64
			 " was committed: waiting for a server that has it",
			 n->root->journal_target.path, cfs_raft_log_last(n->root->raft), l->floor);
	}
}

/* ---- marks ---- */

struct cfs_mark cfs_lineage_current(const struct cfs_cluster_node *n)
{
	return (struct cfs_mark){ cfs_meta_founded_ns(n->root->meta),
				  cfs_meta_applied(n->root->meta),
				  cfs_meta_time_ns(n->root->meta) };
}

void cfs_lineage_anchor(struct cfs_cluster_node *n)
{
	if (!n->lineage.anchor.index && cfs_meta_applied(n->root->meta) > n->lineage.start_last)
		n->lineage.anchor = cfs_lineage_current(n);
}

/*
 * Times never fall along one history. After a rollback, indexes are used again at later times, so an
 * abandoned mark is too early for its index, and lies in the gap before the next leader's first entry.
 */
static enum cfs_verdict judge(const struct cfs_cluster_node *n, const struct cfs_mark *mark)
{
	const struct cfs_mark *anchor = &n->lineage.anchor;
	struct cfs_mark current;
	int in_gap;

	if (!mark->founded_ns)
		return CFS_VERDICT_ACCEPTED;
	current = cfs_lineage_current(n);
	if (!current.founded_ns && current.index)
		return CFS_VERDICT_NONE; /* the state cannot be read */
	if (mark->founded_ns != current.founded_ns)
		return CFS_VERDICT_FOREIGN;
	/* A forced recovery adopts the disks of every history before it. */
	if (mark->index < cfs_generation_first_number(cfs_generation_of(n->root->raft_term)))
		return CFS_VERDICT_ACCEPTED;
	/* The others commit, and elect, without a server whose journal drive is behind. */
	if (mark->index > current.index && (mark->index <= cfs_raft_log_last(n->root->raft) ||
					    atomic_load(&n->root->journal_target.drive->stalled)))
		return CFS_VERDICT_NONE;
	if (mark->index > current.index || mark->time_ns > current.time_ns ||
	    (mark->index >= anchor->index && mark->time_ns < anchor->time_ns) ||
	    mark->time_ns < time_up_to_ns(n, mark->index))
		return CFS_VERDICT_DIVERGED;
	in_gap = cfs_meta_in_gap(n->root->meta, mark->time_ns);
	if (in_gap < 0)
		return CFS_VERDICT_NONE;
	return in_gap ? CFS_VERDICT_DIVERGED : CFS_VERDICT_ACCEPTED;
}

enum cfs_verdict cfs_lineage_judge(const struct cfs_cluster_node *n, const struct cfs_mark *newest,
				   const struct cfs_mark *oldest)
{
	const enum cfs_verdict verdict = judge(n, newest);

	return verdict == CFS_VERDICT_ACCEPTED ? judge(n, oldest) : verdict;
}

static void publish(struct cfs_cluster_node *n)
{
	const struct cfs_lineage *l = &n->lineage;
	const bool current = l->accepted_ns && now(n) < l->accepted_ns + CFS_NODE_DOWN_NS;

	cfs_service_set_label(
		n->host->service,
		&(struct cfs_node_label){ .role = n->host->p.storage ? CFS_LABEL_STORAGE :
								       CFS_LABEL_METADATA,
					  .journal_target = n->root->journal_target.id,
					  .mark = l->accepted_ns ? l->mark : (struct cfs_mark){ 0 },
					  .generation = l->generation,
					  .inventory = current ? l->inventory : 0 });
}

const char *cfs_verdict_text(enum cfs_verdict verdict)
{
	switch (verdict) {
	case CFS_VERDICT_FOREIGN:
		return "belongs to another file system with the same UUID: put the right disks "
		       "back, or format this node's targets";
	case CFS_VERDICT_DIVERGED:
		return "has seen metadata that the leader lacks, so the metadata servers were "
		       "rolled back or this is a copy: put their current disks back, or format this "
		       "node's targets and empty its state directory";
	case CFS_VERDICT_FENCED:
		return CFS_FENCE_TEXT;
	case CFS_VERDICT_DUPLICATE:
		return "is a copy of a node that is running: stop it, or format its targets with "
		       "unused ids";
	case CFS_VERDICT_PLAIN:
		return "may store plain data, which the cluster forbids: put its targets and state "
		       "directory on LUKS2, and set encryption = required";
	default:
		return "runs a release that cannot follow the cluster's format level: upgrade it";
	}
}

bool cfs_encryption_demand(struct cfs_cluster_node *n)
{
	struct cfs_host *host = n->host;

	if (host->p.luks_required || host->p.offline)
		return true;
	snprintf(host->why, sizeof(host->why), "this node %s", cfs_verdict_text(CFS_VERDICT_PLAIN));
	cfs_host_fail(host, -ESTALE, host->why);
	return false;
}

/* The verdict may come from a server that has founded alone by mistake, and is about to exit. */
static bool is_confirmed_foreign(struct cfs_cluster_node *n)
{
	struct cfs_lineage *l = &n->lineage;

	if (now(n) > l->foreign_last_ns + CFS_NODE_DOWN_NS || l->accepted_ns > l->foreign_since_ns)
		l->foreign_since_ns = now(n);
	l->foreign_last_ns = now(n);
	return now(n) >= l->foreign_since_ns + FOREIGN_NS;
}

void cfs_lineage_take_verdict(struct cfs_cluster_node *n, const struct cfs_report_reply *reply)
{
	const enum cfs_verdict verdict = (enum cfs_verdict)cfs_le32_to_cpu(reply->verdict);
	const struct cfs_mark mark = cfs_mark_decode(&reply->mark);
	struct cfs_lineage *l = &n->lineage;

	if (verdict == CFS_VERDICT_FOREIGN && n->host->p.storage && !is_confirmed_foreign(n))
		return;
	if (verdict > CFS_VERDICT_ACCEPTED) {
		const bool of_mark = verdict < CFS_VERDICT_DUPLICATE && l->mark_path &&
				     (!l->oldest.index || l->oldest.index == l->mark.index);

		snprintf(n->host->why, sizeof(n->host->why), "%s %s",
			 of_mark ? l->mark_path : "this node", cfs_verdict_text(verdict));
		cfs_host_fail(n->host, -ESTALE, n->host->why);
	}
	if (verdict != CFS_VERDICT_ACCEPTED || !mark.founded_ns || mark.index < l->mark.index)
		return;
	if (n->host->state_fd >= 0 && (mark.index != l->mark.index || !l->accepted_ns))
		cfs_mark_file_write(n->host->state_fd, n->host->cluster, &mark);
	l->mark = mark;
	l->generation = cfs_max(l->generation, cfs_le32_to_cpu(reply->generation));
	l->oldest = (struct cfs_mark){ 0 };
	l->inventory = cfs_le64_to_cpu(reply->inventory);
	l->accepted_ns = now(n);
	publish(n);
}

void cfs_lineage_tick(struct cfs_cluster_node *n)
{
	publish(n);
	if (n->host->p.storage)
		return;
	cfs_fence_tick(n);
	cfs_lineage_update_floor(n);
	warn_if_behind(n);
}
