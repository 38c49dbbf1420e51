// SPDX-License-Identifier: MIT
/*
 * fsck_shards.c - finds the members of added shards, and decides whether each may be repaired; see
 * fsck_i.h.
 *
 * That needs the proof that the member itself would need to lead and to delete: this journal is the
 * shard's only current one, and lacks no entry that is known to be committed.
 */
#include "server/offline/fsck_i.h"

#include "server/member/seed_file.h"
#include "server/meta/generation.h"
#include "server/meta/history.h"
#include "server/meta/restore.h"
#include "server/meta/shards.h"
#include "server/store/journals.h"

#include <string.h>

static bool has_unknown_journal(const struct cfs_fsck *f, const struct cfs_shard_table *table,
				uint32_t shard)
{
	for (unsigned t = 0; t < CFS_NODE_TARGETS_MAX; t++) {
		uint32_t members[CFS_DISK_VOTE_GROUPS];
		const unsigned count = f->stores[t] ? cfs_store_journals(f->stores[t], members) : 0;

		for (unsigned i = 0; i < count; i++)
			if (cfs_member_shard(members[i]) == shard &&
			    cfs_journal_standing(table, members[i]) >= CFS_JOURNAL_UNKNOWN)
				return true;
	}
	return table->shards[shard].journals.n_unknown;
}

/* NULL if the journal is the shard's only current one; otherwise why not, and what to do. */
static const char *find_obstacle(struct cfs_fsck_shard *s, const struct cfs_shard_table *table)
{
	const struct cfs_shard_entry *e = &table->shards[s->id];
	struct cfs_store_stat store;

	cfs_store_stat(s->journal.store, &store);
	if (cfs_seed_file_read(s->fsck->config->state_dir, s->id).life)
		return "its recovery has not taken effect: start the server first";
	if (has_unknown_journal(s->fsck, table, s->id))
		return "it has a journal that shard 0 does not list: see 'claudefs health'";
	if (!cfs_shard_may_have_files(e) || e->life != cfs_meta_shard_life(s->meta))
		return "it is being added or removed: start the server first";
	if (e->n_members != 1 || !cfs_raft_log_only_voter(s->journal.log))
		return "it has other members, which would keep their metadata";
	if (e->members[0].target != store.target_id ||
	    !cfs_same_disk(e->members[0].incarnation, store.incarnation))
		return "its journal is not on the disk that shard 0 lists: see 'claudefs health'";
	return NULL;
}

/* Junctions on other shards may name inodes of the lost entries, so no number is used again. */
static int accept_rollback(struct cfs_fsck_shard *s)
{
	struct cfs_fsck *f = s->fsck;
	const uint64_t founded_ns = cfs_meta_founded_ns(f->root.meta);
	const uint64_t now_ns = cfs_max(cfs_clock_real_ns(cfs_loop_clock(f->loop)), founded_ns);
	const uint32_t generation = (uint32_t)((now_ns - founded_ns) / CFS_NSEC_PER_SEC + 2);
	int rc = cfs_fsck_make_private(s);

	if (rc)
		return rc;
	rc = cfs_meta_restore_counters(s->meta, generation);
	if (rc)
		snprintf(s->journal.why, sizeof(s->journal.why), "%s", strerror(-rc));
	return rc ? rc : cfs_fsck_store_state(s);
}

/* Return: whether the journal now counts as the current one. */
static bool check_rollback(struct cfs_fsck_shard *s)
{
	const uint64_t last = cfs_raft_log_last(s->journal.log);
	struct cfs_fsck *f = s->fsck;
	const bool accepts = f->params->accept_rollback;

	if (last >= s->committed)
		return true;
	if (accepts && accept_rollback(s)) {
		f->shards_rc = cfs_fsck_fail_repair(s);
		return false;
	}
	cfs_fsck_report(f, accepts ? CFS_FSCK_FIXED : CFS_FSCK_ERROR,
			"the journal of shard %" PRIu32 " ends at %" PRIu64 ", but entry %" PRIu64
			" was committed: %s",
			s->id, last, s->committed,
			accepts ? "the later entries are given up" :
				  "put the current disk back, or use --repair --accept-rollback");
	return accepts;
}

static bool is_authoritative(struct cfs_fsck_shard *s, const struct cfs_shard_table *table)
{
	const char *obstacle = table ? find_obstacle(s, table) : "the shard table cannot be read";

	if (obstacle && s->fsck->params->repair)
		cfs_fsck_report(s->fsck, CFS_FSCK_NOTE,
				"shard %" PRIu32 " is not repaired, because %s", s->id, obstacle);
	return !obstacle && check_rollback(s);
}

static void report_failure(const struct cfs_fsck_shard *s, const char *why)
{
	cfs_fsck_report(s->fsck, CFS_FSCK_ERROR, "metadata of shard %" PRIu32 ": %s", s->id, why);
}

static void check(struct cfs_fsck_shard *s)
{
	struct cfs_fsck *f = s->fsck;
	const int rc = cfs_fsck_check_shard(s);

	if (rc == CFS_OFFLINE_FAILED)
		f->shards_rc = rc;
	else if (rc)
		report_failure(s, strerror(-rc));
	else if (!f->shards_rc)
		f->shards_rc = cfs_fsck_check_s3(s);
}

/* @table: NULL if there is none here. */
static void visit(struct cfs_fsck *f, const struct cfs_shard_table *table, struct cfs_store *store,
		  uint32_t member)
{
	struct cfs_fsck_shard s = { .fsck = f,
				    .id = cfs_member_shard(member),
				    .journal = { .loop = f->loop,
						 .store = store,
						 .address = f->config->advertise,
						 .member = member } };

	if (s.id && table && cfs_journal_standing(table, member) >= CFS_JOURNAL_UNKNOWN)
		cfs_fsck_report(
			f, CFS_FSCK_NOTE,
			"a journal of shard %" PRIu32
			" is skipped, because shard 0 does not list it: see 'claudefs health'",
			s.id);
	if (!s.id || (table && !cfs_shard_member(&table->shards[s.id], member)))
		return;
	s.committed = table ? table->shards[s.id].floor : 0;
	if (cfs_fsck_open_member(&s)) {
		report_failure(&s, s.journal.why);
	} else {
		s.authoritative = f->root.authoritative && is_authoritative(&s, table);
		check(&s);
	}
	cfs_fsck_close_shard(&s);
}

void cfs_fsck_check_shards(struct cfs_fsck *f)
{
	struct cfs_shard_table table;
	const bool has_table = f->root.meta && !cfs_shard_table_read(f->root.meta, &table);

	for (unsigned t = 0; t < CFS_NODE_TARGETS_MAX; t++) {
		uint32_t members[CFS_DISK_VOTE_GROUPS];
		const unsigned count = f->stores[t] ? cfs_store_journals(f->stores[t], members) : 0;

		for (unsigned i = 0; i < count; i++)
			visit(f, has_table ? &table : NULL, f->stores[t], members[i]);
	}
}
