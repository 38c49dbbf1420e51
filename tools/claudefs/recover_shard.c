// SPDX-License-Identifier: MIT
/*
 * recover_shard.c - see recover_i.h. The recovered state goes into the journal of a new member, and
 * takes effect with the seed file. So shard 0 need not run, and former members are not listed again.
 */
#include "recover_i.h"

#include "admin_call.h"
#include "server/meta/shards.h"
#include "server/member/seed_file.h"
#include "server/store/journals.h"

#include <inttypes.h>
#include <jansson.h>
#include <string.h>

void recover_name_shards(struct cfs_meta *meta)
{
	struct cfs_shard_table table;
	bool any = false;

	if (cfs_shard_table_read(meta, &table))
		return;
	for (uint32_t i = 1; i < table.n_shards; i++)
		if (cfs_shard_exists(&table.shards[i])) {
			printf("%s %" PRIu32, any ? "," : "This covers only shard 0, not shard", i);
			any = true;
		}
	if (any)
		puts(": for those, use 'cluster recover --shard N' or restore FILE.shardN.");
}

static int open_member(struct recover *r, const struct cfs_disk *disk, uint32_t member)
{
	journal_io_close(&r->journal);
	r->journal_disk = disk;
	r->journal = (struct journal_io){ .loop = r->loop,
					  .store = r->stores[disk - r->disks.items],
					  .address = r->config.advertise,
					  .member = member };
	return journal_io_open(&r->journal) ?
		       recover_fail(r, "%s: %s", disk->path, r->journal.why) :
		       CMD_OK;
}

struct choice {
	const struct cfs_disk *disk;
	struct cfs_raft_stat log; /* zeros: the disk has none */
};

static void consider_disk(struct recover *r, unsigned index, struct choice *best)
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
		if (cfs_member_shard(members[i]) != r->shard || open_member(r, disk, members[i]))
			continue;
		cfs_raft_log_stat(r->journal.log, &log);
		recover_note_mark(r, 0, 0, cfs_generation_of(log.last_term));
		if (log.last_term == best->log.last_term ? log.last > best->log.last :
							   log.last_term > best->log.last_term)
			*best = (struct choice){ disk, log };
	}
	journal_io_close(&r->journal);
}

int recover_shard_open(struct recover *r)
{
	struct choice best = { 0 };
	char why[256] = "";

	if (!r->mark.founded_ns)
		return recover_fail(r, "this node's disks are new: start it in the cluster once");
	for (unsigned i = 0; i < r->disks.count; i++) {
		if (r->disks.items[i].error)
			continue;
		if (recover_open_store(r, i, why, sizeof(why)))
			printf("%s is skipped: %s\n", r->disks.items[i].path, why);
		else
			consider_disk(r, i, &best);
	}
	if (!best.disk)
		return recover_fail(r, "a shard needs a readable target that is not zoned");
	r->journal_disk = best.disk;
	return best.log.id ? open_member(r, best.disk, (uint32_t)best.log.id) : CMD_OK;
}

static uint64_t number(const json_t *row, const char *key)
{
	return (uint64_t)json_integer_value(json_object_get(row, key));
}

static const char *text_of(const json_t *row, const char *key)
{
	const char *text = json_string_value(json_object_get(row, key));

	return text ? text : "";
}

static int check_need(const struct recover *r, const json_t *members)
{
	const char *better = NULL;
	struct cfs_raft_stat log;
	size_t others = 0;

	cfs_raft_log_stat(r->journal.log, &log);
	for (size_t i = 0; i < json_array_size(members); i++) {
		const json_t *m = json_array_get(members, i);
		const char *state = text_of(m, "state");

		if (!strcmp(text_of(m, "address"), r->config.advertise) || !strcmp(state, "down") ||
		    !strcmp(state, "failed"))
			continue;
		others += !strcmp(state, "leader") || !strcmp(state, "follower");
		if (number(m, "applied") > log.last)
			better = text_of(m, "address");
	}
	if (others && others + 1 > json_array_size(members) / 2)
		return recover_fail(r,
				    "shard %" PRIu32
				    " has a quorum with this node: start it instead",
				    r->shard);
	return better ?
		       recover_fail(r, "%s has newer metadata: stop it, and run this command there",
				    better) :
		       CMD_OK;
}

int recover_shard_check(const struct recover *r)
{
	const struct cfs_member_req req = { .action = cfs_cpu_to_le32(CFS_MEMBER_SHARD_LIST) };
	const char *server = NULL;
	const json_t *row = NULL;
	json_t *rows;
	int rc = CMD_OK;

	for (unsigned i = 0; i < r->n_peers; i++)
		if (r->peers[i].has_leader)
			server = r->peers[i].addr;
	if (!server) {
		puts("Shard 0 has no leader to ask. Make sure that no other node has better metadata.");
		return CMD_OK;
	}
	if (cmd_admin_call(r->verb, server, &req, "", &rows))
		return CMD_FAIL;
	for (size_t i = 0; i < json_array_size(rows); i++)
		if (number(json_array_get(rows, i), "id") == r->shard)
			row = json_array_get(rows, i);
	if (!row || number(row, "life") >
			    cfs_meta_shard_life(r->image.meta ? r->image.meta : r->stored.meta))
		rc = recover_fail(r,
				  "this shard %" PRIu32
				  " is no longer part of the cluster: restore shard 0 first",
				  r->shard);
	else if (number(row, "unknown_journals"))
		puts("Shard 0 cannot compare this shard's journals. Make sure that no other node has better metadata.");
	else if (!r->image.meta)
		rc = check_need(r, json_object_get(row, "members"));
	json_decref(rows);
	return rc;
}

int recover_shard_store(struct recover *r, const struct recover_state *state)
{
	struct cfs_clock *clock = cfs_loop_clock(r->loop);
	const struct cfs_raft_seed start = { .term = cfs_generation_start(r->generation) + 1 };
	struct cfs_store_stat store;
	uint32_t member = 0;
	int rc;

	while (member < CFS_SHARDS_MAX || member == r->journal.member)
		member = (uint32_t)clock->ops->random(clock) * CFS_SHARDS_MAX + r->shard;
	if (open_member(r, r->journal_disk, member))
		return CMD_FAIL;
	if (journal_io_seed(&r->journal, state->dir, state->meta, start))
		return recover_fail(r, "%s: %s", r->journal_disk->path, r->journal.why);
	cfs_store_stat(r->journal.store, &store);
	rc = cfs_seed_file_write(r->state_fd,
				 &(struct cfs_shard_seed){ .life = cfs_meta_shard_life(state->meta),
							   .generation = r->generation,
							   .member = member,
							   .target = store.target_id,
							   .incarnation = store.incarnation });
	if (rc)
		return recover_fail(r, "state directory %s: %s", r->config.state_dir,
				    strerror(-rc));
	puts("Done. Start this node. The shard has one member, and deletes no data, until you "
	     "have checked the files and run 'claudefs cluster accept'.");
	return CMD_OK;
}
