// SPDX-License-Identifier: MIT
/* recover_generation.c - see recover_i.h. */
#include "server/offline/recover_i.h"

#include "base/escape.h"
#include "server/offline/blob_match.h"
#include "server/cluster/map/map.h"
#include "server/meta/generation.h"
#include "server/meta/history.h"
#include "server/meta/level.h"
#include "server/meta/ops/encryption.h"
#include "server/meta/restore.h"
#include "server/meta/shards.h"
#include "server/meta/tier/tier.h"
#include "server/s3/cluster_key.h"
#include "server/s3/manifest.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define CLOCK_SLACK_S 10u /* that are waited for */
#define JUMP_MIN 1024u /* generations, when the clock cannot be used */
#define JUMP_RANDOM 4096u
#define CLOCK_POLL_US 100000u

static int fail_state(const struct cfs_recover *r, int rc)
{
	return recover_fail(r, "cannot convert the metadata: %s", strerror(-rc));
}

struct examination {
	const struct cfs_recover *recover;
	bool printed;
};

static void print_first_fault(void *arg, const char *finding)
{
	struct examination *e = arg;
	char text[PATH_MAX];

	if (!e->printed)
		recover_say(e->recover, "The metadata is inconsistent: %s",
			    cfs_escape(finding, text, sizeof(text)));
	e->printed = true;
}

int cfs_recover_examine(struct cfs_recover *r, struct cfs_meta *meta)
{
	struct cfs_map *map;
	int rc;

	rc = cfs_meta_check(meta, false, print_first_fault, &(struct examination){ .recover = r });
	if (rc > 0)
		recover_say(r, "It has %d such faults, which a recovery keeps.", rc);
	if (rc >= 0 && r->shard)
		return cfs_meta_shard_life(meta) ?
			       0 :
			       recover_fail(r, "this copy of the shard is empty: use another");
	if (rc >= 0)
		rc = cfs_offline_read_map(meta, &map);
	if (rc)
		return fail_state(r, rc);
	cfs_recover_offer_map(r, map);
	cfs_map_put(map);
	cfs_recover_note_mark(r, 0, cfs_meta_time_ns(meta), 0);
	if (!r->map)
		return recover_fail(r,
				    "in this metadata, target %" PRIu32
				    " does not have the journal of a metadata server: use a server "
				    "that it knows",
				    r->journal_disk->peek.target_id);
	return 0;
}

bool cfs_recover_is_unused(const struct cfs_recover *r)
{
	struct cfs_raft_stat log;

	if (r->is_damaged)
		return false;
	cfs_raft_log_stat(r->journal.log, &log);
	return cfs_generation_is_unused(log.last_term, log.last) &&
	       cfs_raft_log_only_voter(r->journal.log);
}

/* Repeating a recovery must not make it replace a rival that neither run has seen. */
static uint32_t newest_used_generation(const struct cfs_recover *r)
{
	struct cfs_raft_stat log;

	if (!cfs_recover_is_unused(r) || !r->stored.meta)
		return r->generation;
	cfs_raft_log_stat(r->journal.log, &log);
	if (r->generation != cfs_generation_of(log.last_term))
		return r->generation;
	return cfs_max(r->generation_before,
		       cfs_min(r->generation, cfs_meta_replaced_generation(r->stored.meta)));
}

/* Metadata servers take turns, so that no two choose the same number. */
static uint64_t next_turn(const struct cfs_recover *r, uint64_t from)
{
	uint32_t servers = 1, rank = 0;

	for (const struct cfs_map_node *node = r->map->nodes;
	     node < r->map->nodes + r->map->n_nodes; node++) {
		servers += node->metadata && node->id != r->journal_disk->peek.target_id;
		rank += node->metadata && node->id < r->journal_disk->peek.target_id;
	}
	return from + (rank + servers - from % servers) % servers;
}

static uint64_t age_s(struct cfs_meta *meta, uint64_t time_ns)
{
	return (time_ns - cfs_min(time_ns, cfs_meta_founded_ns(meta))) / CFS_NSEC_PER_SEC;
}

/*
 * The command waits for its second, so that any later recovery gets a higher number. If the cluster
 * is far ahead of the clock, either may be wrong, and a random jump keeps clear of unknown numbers.
 */
static int choose_number(const struct cfs_recover *r, struct cfs_meta *meta,
			 struct cfs_generation *g)
{
	struct cfs_clock *clock = cfs_loop_clock(r->loop);
	const uint64_t now_s = age_s(meta, cfs_clock_real_ns(clock));
	const uint64_t seen_s = age_s(meta, r->mark.time_ns);
	uint64_t number = cfs_max((uint64_t)r->generation + 1, cfs_meta_min_generation(meta));
	char text[32];

	number = cfs_max(number, now_s);
	if (cfs_max(number, seen_s) > now_s + CLOCK_SLACK_S ||
	    cfs_clock_real_ns(clock) < cfs_meta_founded_ns(meta)) {
		if (seen_s > now_s + CLOCK_SLACK_S)
			recover_say(
				r,
				"The cluster has seen the time %s, which is ahead of this machine's "
				"clock. If this clock is wrong, correct it first.",
				cfs_offline_time_text(r->mark.time_ns, text));
		number = cfs_max(number, cfs_min(seen_s, (uint64_t)INT32_MAX));
		number = next_turn(r, number + JUMP_MIN + clock->ops->random(clock) % JUMP_RANDOM);
	} else {
		number = next_turn(r, cfs_max(number, seen_s));
		for (uint64_t left_us = (number - now_s) * 1000000;
		     left_us && age_s(meta, cfs_clock_real_ns(clock)) < number;
		     left_us -= CLOCK_POLL_US)
			usleep(CLOCK_POLL_US);
	}
	if (number >= UINT32_MAX)
		return recover_fail(r, "this machine's clock shows %s: correct it",
				    cfs_offline_time_text(cfs_clock_real_ns(clock), text));
	g->number = (uint32_t)number;
	g->time_ns = cfs_max(cfs_clock_real_ns(clock), cfs_meta_time_ns(meta) + 1);
	return 0;
}

/* A shard that is added in this second starts at the next one. */
static int choose_shard_number(struct cfs_recover *r, struct cfs_meta *meta,
			       struct cfs_generation *g)
{
	const uint64_t now_ns = cfs_clock_real_ns(cfs_loop_clock(r->loop));
	uint64_t number;

	g->time_ns = cfs_max(now_ns, cfs_meta_time_ns(meta) + 1);
	number = (cfs_max(g->time_ns, r->mark.time_ns) - r->mark.founded_ns) / CFS_NSEC_PER_SEC + 2;
	number = cfs_max(number, (uint64_t)cfs_meta_min_generation(meta));
	number = cfs_max(number, (uint64_t)r->generation + 1);
	if (number >= UINT32_MAX)
		return recover_fail(r, "this machine's clock is wrong: correct it");
	r->generation = g->number = (uint32_t)number;
	return 0;
}

/* Any group may have changed in the part of the history that is lost. */
static int renew_map(struct cfs_recover *r, uint32_t generation)
{
	struct cfs_map *map = cfs_map_copy(r->map);

	if (!map)
		return recover_fail(r, "out of memory");
	map->epoch = cfs_generation_start(generation) + 1;
	cfs_map_dirty_targets(map, NULL);
	for (uint32_t i = 0; i < map->n_nodes; i++)
		if (map->nodes[i].id == r->journal_disk->peek.target_id)
			map->nodes[i].leaving = false;
	cfs_map_put(r->map);
	r->map = map;
	return 0;
}

/* Objects may have been uploaded or repacked since. Newest first: the last upload was committed. */
static int match_blobs(const struct cfs_recover *r, const struct cfs_blob_match *match)
{
	int rc = cfs_blob_mark_missing(match);

	if (rc)
		return fail_state(r, rc);
	for (size_t i = match->blobs->count; !rc && i-- > 0;)
		rc = cfs_blob_adopt(match, &match->blobs->keys[i]);
	return rc;
}

/* Whether this cluster has used the prefix after the server's own metadata ends, in @known_epoch. */
static bool is_later_prefix(const struct cfs_recover *r, const struct cfs_blob_match *match,
			    uint64_t known_epoch)
{
	uint8_t owner[CFS_S3_OWNER_BYTES + 1];
	struct cfs_bucket_req req = { .verb = CFS_BUCKET_GET,
				      .key = CFS_S3_OWNER_KEY,
				      .get = { .buf = owner, .len = sizeof(owner) } };
	char why[CFS_BUCKET_WHY_MAX];

	return cfs_blob_last_epoch(match->blobs) > known_epoch &&
	       !cfs_s3_bucket_call(match->bucket, &req) &&
	       cfs_s3_owner_is(owner, req.get.size, r->journal_disk->peek.cluster, why);
}

/* The state adopts the prefix's blobs, so it must record their key, and not an abandoned one. */
static int match_data_key(const struct cfs_recover *r, const struct cfs_blob_match *match,
			  uint64_t known_epoch)
{
	struct cfs_envelope envelope;
	const uint64_t found = cfs_prefix_key_tag(match->bucket->client, &envelope);
	const uint64_t recorded = cfs_cluster_key_tag(match->meta);
	const uint64_t latest =
		r->stored.meta ? cfs_cluster_key_tag(r->stored.meta) : CFS_KEY_TAG_NONE;
	/* Without key_file, an unused prefix looks like a plain one. */
	const bool is_unused =
		!found || (found == CFS_KEY_TAG_PLAIN && !match->blobs->count && latest != found);
	int rc;

	if (is_unused || !recorded || found == recorded)
		return 0;
	if (latest && latest != found && !is_later_prefix(r, match, known_epoch))
		return recover_fail(r, "the prefix has another data key than this cluster's blobs: "
				       "check the prefix; --no-s3 goes on without the bucket");
	recover_say(r,
		    "This metadata has an earlier data key than the bucket. The cluster keeps that "
		    "of the bucket.");
	rc = cfs_meta_restore_data_key(match->meta, &envelope);
	return rc ? fail_state(r, rc) : 0;
}

/* A cluster requires encryption for good, but @meta may be from before that. */
static int keep_requirement(const struct cfs_recover *r, struct cfs_meta *meta)
{
	const bool is_required = cfs_meta_requires_encryption(meta) ||
				 (r->stored.meta && cfs_meta_requires_encryption(r->stored.meta));
	const bool has_level = cfs_meta_level(meta) >= CFS_LEVEL_5;
	int rc;

	if (is_required && !r->config->luks_required)
		return recover_fail(r,
				    "the cluster forbids plain data: put this server's targets and "
				    "state directory on LUKS2, and set encryption = required");
	if (is_required && has_level) {
		rc = cfs_meta_restore_requirement(meta);
		return rc ? fail_state(r, rc) : 0;
	}
	if (r->config->luks_required)
		recover_say(
			r,
			"This metadata does not require encryption of every node. To require it, "
			"run 'claudefs cluster enable encryption' afterwards.");
	return 0;
}

static int begin(struct cfs_recover *r, const struct cfs_blob_match *match)
{
	struct cfs_generation g = { .tier_epoch = cfs_blob_last_epoch(match->blobs) +
						  CFS_BLOB_EPOCH_MARGIN };
	const uint32_t replaced = r->shard ? 0 : newest_used_generation(r);
	const uint64_t known_epoch = r->stored.meta ? cfs_meta_tier(r->stored.meta)->epoch : 0;
	int rc;

	if (g.tier_epoch > UINT32_MAX / 2)
		return recover_fail(r, "the bucket has a key whose id no cluster can have given");
	if (r->shard ? choose_shard_number(r, match->meta, &g) :
		       choose_number(r, match->meta, &g) || renew_map(r, g.number))
		return CFS_OFFLINE_FAILED;
	g.map = r->shard ? NULL : r->map;
	g.replaced = replaced;
	rc = cfs_meta_begin_generation(match->meta, &g);
	if (rc)
		return fail_state(r, rc);
	if (!r->shard && (keep_requirement(r, match->meta) ||
			  (match->bucket && match_data_key(r, match, known_epoch))))
		return CFS_OFFLINE_FAILED;
	return match->bucket ? match_blobs(r, match) : 0;
}

int cfs_recover_begin_generation(struct cfs_recover *r, struct cfs_meta *meta)
{
	struct cfs_s3_listing blobs = { 0 };
	struct cfs_s3_bucket bucket = { 0 }, scoped = { 0 };
	struct cfs_scoped_bucket scope;
	struct cfs_blob_match match = {
		.console = r->params->console, .meta = meta, .blobs = &blobs, .keep_flash = true
	};
	int rc;

	if (!cfs_meta_tier(meta)->epoch || !r->config->s3.enabled || r->params->no_s3)
		return begin(r, &match);
	match.bucket = &bucket;
	rc = cfs_s3_bucket_open(&bucket, r->config);
	if (!rc && r->shard) {
		scope = cfs_s3_shard_bucket(bucket.client,
					    (struct cfs_shard_ref){ r->shard,
								    cfs_meta_shard_life(meta) });
		scoped.client = &scope.bucket;
		match.bucket = &scoped;
	}
	if (rc || cfs_s3_bucket_list(match.bucket, CFS_S3_BLOB, &blobs))
		rc = recover_fail(r, "%s; --no-s3 goes on without the bucket", match.bucket->why);
	else
		rc = begin(r, &match);
	cfs_s3_bucket_close(&bucket);
	free(blobs.keys);
	return rc;
}

/* The other metadata servers become learners, so that they can return under their old ids. */
int cfs_recover_store(struct cfs_recover *r, const struct cfs_recover_state *state)
{
	struct cfs_raft_member learners[CFS_RAFT_SERVERS_MAX - 1];
	struct cfs_raft_seed seed = {
		.term = cfs_generation_start(cfs_generation_of(r->map->epoch)) + 1,
		.learners = learners,
	};

	for (const struct cfs_map_node *node = r->map->nodes;
	     node < r->map->nodes + r->map->n_nodes; node++)
		if (node->metadata && node->id != r->journal_disk->peek.target_id &&
		    strcmp(node->addr, r->config->advertise) != 0 &&
		    seed.n_learners < CFS_ARRAY_SIZE(learners))
			learners[seed.n_learners++] =
				(struct cfs_raft_member){ (uint64_t)node->id + 1, node->addr };
	if (cfs_recover_empty_damaged(r))
		return CFS_OFFLINE_FAILED;
	if (cfs_journal_io_seed(&r->journal, state->dir, state->meta, seed))
		return recover_fail(r, "%s: %s", r->journal_disk->path, r->journal.why);
	recover_say(r, "Done. Start this server and the storage nodes.");
	if (seed.n_learners)
		recover_say(
			r,
			"Run 'claudefs cluster rejoin' on each other metadata server that still has "
			"its journal, and start those too.");
	if (r->config->tls)
		recover_say(
			r,
			"This server may have missed a revocation: run 'claudefs cert publish' where the "
			"CA is, as soon as it runs.");
	recover_say(r,
		    "No data is deleted until you have checked the files and run 'claudefs cluster "
		    "accept'.");
	return 0;
}
