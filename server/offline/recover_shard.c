// SPDX-License-Identifier: MIT
/*
 * recover_shard.c - see recover_i.h. The recovered state goes into the journal of a new member, and
 * takes effect with the seed file. So shard 0 need not run, and former members are not listed again.
 */
#include "server/offline/recover_i.h"

#include "server/meta/shards.h"
#include "server/member/seed_file.h"
#include "server/store/journals.h"

#include <inttypes.h>
#include <string.h>

void cfs_recover_name_shards(const struct cfs_recover *r, struct cfs_meta *meta)
{
	char list[CFS_SHARDS_MAX * sizeof(", 63")];
	struct cfs_shard_table table;
	size_t len = 0;

	if (cfs_shard_table_read(meta, &table))
		return;
	for (uint32_t i = 1; i < table.n_shards; i++)
		if (cfs_shard_exists(&table.shards[i]))
			len += (size_t)snprintf(list + len, sizeof(list) - len, "%s%" PRIu32,
						len ? ", " : "", i);
	if (len)
		recover_say(
			r,
			"This covers only shard 0, not shard %s: if one of those is lost too, use "
			"'cluster recover --shard N' or restore FILE.shardN.",
			list);
}

static void select_member(struct cfs_recover *r, const struct cfs_disk *disk, uint32_t member)
{
	cfs_journal_io_close(&r->journal);
	r->journal_disk = disk;
	r->journal = (struct cfs_journal_io){ .loop = r->loop,
					      .store = r->stores[disk - r->disks.items],
					      .address = r->config->advertise,
					      .member = member };
}

static int open_member(struct cfs_recover *r, const struct cfs_disk *disk, uint32_t member)
{
	select_member(r, disk, member);
	return cfs_journal_io_open(&r->journal) ?
		       recover_fail(r, "%s: %s", disk->path, r->journal.why) :
		       0;
}

struct choice {
	const struct cfs_disk *disk;
	struct cfs_raft_stat log; /* zeros: the disk has none */
	const struct cfs_disk *damaged_disk; /* with a journal that does not open, or NULL */
	uint32_t damaged_member;
};

static void consider_disk(struct cfs_recover *r, unsigned index, struct choice *best)
{
	const struct cfs_disk *disk = &r->disks.items[index];
	uint32_t members[CFS_DISK_VOTE_GROUPS];
	const unsigned count = cfs_store_journals(r->stores[index], members);
	struct cfs_store_stat store;
	struct cfs_raft_stat log;

	cfs_store_stat(r->stores[index], &store);
	if (!best->disk && !store.zone_bytes)
		best->disk = disk;
	for (unsigned i = 0; i < count; i++) {
		if (cfs_member_shard(members[i]) != r->shard)
			continue;
		if (open_member(r, disk, members[i])) {
			best->damaged_disk = disk;
			best->damaged_member = members[i];
			continue;
		}
		cfs_raft_log_stat(r->journal.log, &log);
		cfs_recover_note_mark(r, 0, 0, cfs_generation_of(log.last_term));
		if (log.last_term == best->log.last_term ? log.last > best->log.last :
							   log.last_term > best->log.last_term) {
			best->disk = disk;
			best->log = log;
		}
	}
	cfs_journal_io_close(&r->journal);
}

int cfs_recover_shard_open(struct cfs_recover *r)
{
	struct choice best = { 0 };
	char why[256] = "";

	if (!r->mark.founded_ns)
		return recover_fail(r, "this node's disks are new: start it in the cluster once");
	for (unsigned i = 0; i < r->disks.count; i++) {
		if (r->disks.items[i].error)
			continue;
		if (cfs_recover_open_store(r, i, why, sizeof(why)))
			recover_say(r, "%s is skipped: %s", r->disks.items[i].path, why);
		else
			consider_disk(r, i, &best);
	}
	if (!best.disk)
		return recover_fail(r, "a shard needs a readable target that is not zoned");
	r->journal_disk = best.disk;
	r->is_damaged = best.damaged_disk && !best.log.id;
	if (r->is_damaged)
		select_member(r, best.damaged_disk, best.damaged_member);
	return best.log.id ? open_member(r, best.disk, (uint32_t)best.log.id) : 0;
}

static int check_need(const struct cfs_recover *r, const struct cfs_shard_survey *shard)
{
	const char *better = NULL;
	struct cfs_raft_stat log = { .last = cfs_meta_applied(r->stored.meta) };
	size_t others = 0;

	if (!r->is_damaged)
		cfs_raft_log_stat(r->journal.log, &log);
	for (unsigned i = 0; i < shard->n_members; i++) {
		const struct cfs_surveyed_member *m = &shard->members[i];

		if (!m->runs || !strcmp(m->addr, r->config->advertise))
			continue;
		others += m->votes;
		if (m->applied > log.last)
			better = m->addr;
	}
	if (others && others + !r->is_damaged > shard->n_members / 2)
		return recover_fail(r,
				    "shard %" PRIu32
				    " has a quorum with this node: start it instead",
				    r->shard);
	return better ?
		       recover_fail(r, "%s has newer metadata: stop it, and run this command there",
				    better) :
		       0;
}

int cfs_recover_shard_check(const struct cfs_recover *r)
{
	struct cfs_shard_survey shard = { .exists = false };
	const char *server = NULL;

	for (unsigned i = 0; i < r->n_peers; i++)
		if (r->peers[i].has_leader)
			server = r->peers[i].addr;
	if (!server) {
		recover_say(
			r,
			"Shard 0 has no leader to ask. Make sure that no other node has better metadata.");
		return 0;
	}
	if (r->params->ask_shard(r->params, server, &shard))
		return CFS_OFFLINE_FAILED;
	if (!shard.exists ||
	    shard.life > cfs_meta_shard_life(r->image.meta ? r->image.meta : r->stored.meta))
		return recover_fail(r,
				    "this shard %" PRIu32
				    " is no longer part of the cluster: restore shard 0 first",
				    r->shard);
	if (!shard.has_unknown_journals)
		return r->image.meta ? 0 : check_need(r, &shard);
	recover_say(
		r,
		"Shard 0 cannot compare this shard's journals. Make sure that no other node has better metadata.");
	return 0;
}

int cfs_recover_shard_store(struct cfs_recover *r, const struct cfs_recover_state *state)
{
	struct cfs_clock *clock = cfs_loop_clock(r->loop);
	const struct cfs_raft_seed start = { .term = cfs_generation_start(r->generation) + 1 };
	struct cfs_store_stat store;
	uint32_t member = 0;
	int rc;

	while (member < CFS_SHARDS_MAX || member == r->journal.member)
		member = (uint32_t)clock->ops->random(clock) * CFS_SHARDS_MAX + r->shard;
	if (open_member(r, r->journal_disk, member))
		return CFS_OFFLINE_FAILED;
	if (cfs_journal_io_seed(&r->journal, state->dir, state->meta, start))
		return recover_fail(r, "%s: %s", r->journal_disk->path, r->journal.why);
	cfs_store_stat(r->journal.store, &store);
	rc = cfs_seed_file_write(r->state_fd,
				 &(struct cfs_shard_seed){ .life = cfs_meta_shard_life(state->meta),
							   .generation = r->generation,
							   .member = member,
							   .target = store.target_id,
							   .incarnation = store.incarnation });
	if (rc)
		return recover_fail(r, "state directory %s: %s", r->config->state_dir,
				    strerror(-rc));
	recover_say(
		r,
		"Done. Start this node. The shard has one member, and deletes no data, until you "
		"have checked the files and run 'claudefs cluster accept'.");
	return 0;
}
