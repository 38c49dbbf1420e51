// SPDX-License-Identifier: MIT
/*
 * recover_verbs.c - see recover_i.h. All work is done on a copy, and one write to the journal makes
 * it the server's metadata.
 */
#include "server/offline/recover_i.h"

#include "server/offline/backup_file.h"
#include "base/uuid.h"
#include "server/meta/elapsed.h"
#include "server/meta/generation.h"
#include "server/meta/history.h"
#include "server/meta/file.h"

#include <inttypes.h>
#include <string.h>

/* Of a damaged journal, only the end of what has been salvaged is known. */
static struct cfs_raft_stat log_stat(const struct cfs_recover *r)
{
	struct cfs_raft_stat stat = { .last = r->stored.meta ? cfs_meta_applied(r->stored.meta) :
							       0 };

	if (r->journal.log)
		cfs_raft_log_stat(r->journal.log, &stat);
	return stat;
}

static bool is_superseded(const struct cfs_recover *r)
{
	return r->generation > cfs_generation_of(log_stat(r).last_term);
}

/* ---- cluster recover ---- */

/* By Raft's rule. An older release does not tell its last term. */
static bool has_newer_log(const struct cfs_recover_peer *peer, const struct cfs_raft_stat *own)
{
	if (peer->last_term && peer->last_term != own->last_term)
		return peer->last_term > own->last_term;
	return peer->last_index > own->last;
}

static int fail_unfenceable(const struct cfs_recover *r, const struct cfs_recover_peer *peer)
{
	return recover_fail(r, "%s runs an older release, which cannot be fenced: stop it",
			    peer->addr);
}

static int check_need(const struct cfs_recover *r)
{
	const struct cfs_raft_stat own = log_stat(r);
	uint64_t voters[CFS_RAFT_SERVERS_MAX];
	const unsigned n_voters = cfs_raft_log_voters(r->journal.log, voters);
	const struct cfs_recover_peer *better = NULL, *older = NULL;
	unsigned present = 0;

	for (unsigned i = 0; i < n_voters; i++)
		present += voters[i] == own.id;
	for (const struct cfs_recover_peer *peer = r->peers; peer < r->peers + r->n_peers; peer++) {
		if (peer->has_leader)
			return recover_fail(r, "the cluster has a quorum: %s has a leader",
					    peer->addr);
		if (has_newer_log(peer, &own))
			better = peer;
		if (!peer->can_be_fenced)
			older = peer;
		for (unsigned i = 0; i < n_voters; i++)
			present += voters[i] == peer->id && !peer->rejoining;
	}
	/* A majority elects nobody if it is fenced, or if its logs end before a mark. */
	if (present > n_voters / 2 && !is_superseded(r) && !cfs_recover_is_unused(r) &&
	    r->mark.index <= (better ? better->last_index : own.last))
		return recover_fail(r,
				    "%u of %u voters are available, which is a quorum: start this "
				    "server instead",
				    present, n_voters);
	if (better)
		return recover_fail(r,
				    "%s has newer metadata, up to log entry %" PRIu64
				    ": stop it, and run this command there",
				    better->addr, better->last_index);
	return older ? fail_unfenceable(r, older) : 0;
}

static bool peers_may_elect(const struct cfs_recover *r)
{
	unsigned servers = 0;

	for (uint32_t i = 0; i < r->map->n_nodes; i++)
		servers += r->map->nodes[i].metadata;
	return r->n_peers > 1 && 2 * r->n_peers >= servers;
}

/* A damaged journal has no say in a quorum, but it may have more left than an intact one has. */
static int check_need_of_salvage(const struct cfs_recover *r)
{
	const struct cfs_recover_peer *better = NULL, *older = NULL;

	for (const struct cfs_recover_peer *peer = r->peers; peer < r->peers + r->n_peers; peer++) {
		if (peer->has_leader)
			return recover_fail(r,
					    "the cluster has a quorum, as %s has a leader: run "
					    "'claudefs cluster rejoin' instead",
					    peer->addr);
		if (peer->last_index >= log_stat(r).last || peers_may_elect(r))
			better = peer;
		if (!peer->can_be_fenced)
			older = peer;
	}
	if (better)
		return recover_fail(r,
				    "%s has an intact journal: stop it, and run this command there",
				    better->addr);
	return older ? fail_unfenceable(r, older) : 0;
}

/* It outlasts the moment at which the damaged journal is empty. */
static int save_salvaged(const struct cfs_recover *r)
{
	char path[PATH_MAX + 64];

	snprintf(path, sizeof(path), "%s/salvaged.meta", r->config->state_dir);
	if (cfs_backup_save_state(r->params, r->stored.meta, r->journal_disk->peek.cluster,
				  r->shard, path))
		return CFS_OFFLINE_FAILED;
	recover_say(r, "The metadata is also saved as %s: restore that after an interruption.",
		    path);
	return 0;
}

static void describe_loss(const struct cfs_recover *r, const char *what, struct cfs_meta *meta,
			  uint64_t last_index)
{
	char text[32];

	recover_say(r, "%s ends at log entry %" PRIu64 ", of %s.", what, last_index,
		    cfs_offline_time_text(cfs_meta_wall_ns(meta), text));
	if (!r->shard && r->mark.index > last_index)
		recover_say(r, "The cluster is known to have gone on until at least %s.",
			    cfs_offline_time_text(r->mark.time_ns, text));
	recover_say(
		r,
		"All later changes will be lost, even if fsync confirmed them. Clients lose their "
		"sessions, locks and dirty data.");
	if (!r->shard)
		cfs_recover_name_shards(r, meta);
}

static int recover(struct cfs_recover *r)
{
	if (cfs_recover_open(r) || cfs_recover_open_journal(r))
		return CFS_OFFLINE_FAILED;
	if ((log_stat(r).used && cfs_recover_load(r)) || (r->is_damaged && cfs_recover_salvage(r)))
		return CFS_OFFLINE_FAILED;
	if (!r->stored.meta)
		return recover_fail(r,
				    "%s has no metadata: use another server, or 'claudefs meta "
				    "restore'",
				    r->journal_disk->path);
	if (cfs_recover_examine(r, r->stored.meta) || cfs_recover_survey(r) ||
	    (r->is_damaged ? check_need_of_salvage(r) : check_need(r)))
		return CFS_OFFLINE_FAILED;
	describe_loss(r, "This server's metadata", r->stored.meta, log_stat(r).last);
	recover_say(
		r,
		"This server becomes the only voter. Make sure that the others are really down.");
	if (cfs_recover_begin_generation(r, r->stored.meta) ||
	    cfs_recover_report_losses(r, r->stored.meta) || r->params->confirm(r->params) ||
	    (r->is_damaged && save_salvaged(r)))
		return CFS_OFFLINE_FAILED;
	return cfs_recover_store(r, &r->stored);
}

/* ---- cluster rejoin ---- */

/* The server of the newest generation, preferably its leader. NULL: none replaces this log. */
static const struct cfs_recover_peer *find_successor(const struct cfs_recover *r)
{
	const uint32_t own = cfs_generation_of(log_stat(r).last_term);
	const struct cfs_recover_peer *best = NULL;
	uint32_t newest = 0;

	for (const struct cfs_recover_peer *peer = r->peers; peer < r->peers + r->n_peers; peer++) {
		const uint32_t theirs = cfs_generation_of(peer->last_term);

		if (theirs <= own && !(theirs && peer->has_leader && cfs_recover_is_unused(r)))
			continue;
		if (theirs > newest || (theirs == newest && peer->leads))
			best = peer;
		newest = cfs_max(newest, theirs);
	}
	return best;
}

static int fail_without_successor(const struct cfs_recover *r)
{
	const uint32_t own = cfs_generation_of(log_stat(r).last_term);

	for (const struct cfs_recover_peer *peer = r->peers; peer < r->peers + r->n_peers; peer++)
		if (peer->has_leader && cfs_generation_of(peer->last_term) < own)
			return recover_fail(r,
					    "this server has a later recovery than %s, and would "
					    "fence it: to keep that one, stop its servers and run "
					    "'claudefs cluster recover' there first",
					    peer->addr);
	return recover_fail(r, "no recovered server answers: %s",
			    is_superseded(r) ? "start it, and name it in [cluster] join" :
					       "this is only for after a recovery or a restore");
}

/* Nobody has agreed to lose what was acknowledged after the recovery. */
static int check_later_changes(const struct cfs_recover *r,
			       const struct cfs_recover_peer *successor)
{
	const uint64_t recovered_ns =
		cfs_meta_founded_ns(r->stored.meta) +
		((uint64_t)cfs_generation_of(successor->last_term) + 1) * CFS_NSEC_PER_SEC;
	uint64_t count = 0;
	char text[32];
	const int rc = cfs_meta_count_changed(r->stored.meta, recovered_ns, &count);

	if (r->params->force || (!rc && !count))
		return 0;
	if (rc)
		return recover_fail(r, "cannot read the metadata: %s; --force discards it",
				    strerror(-rc));
	return recover_fail(r,
			    "%" PRIu64 " files or directories were changed here after the recovery "
			    "of %s: to keep them, stop the recovered servers and run 'claudefs "
			    "cluster recover' here; --force discards them",
			    count, cfs_offline_time_text(recovered_ns, text));
}

static int review_discarded(const struct cfs_recover *r, const struct cfs_recover_peer *successor)
{
	char text[32];

	recover_say(r, "This server's metadata ends at log entry %" PRIu64 ", of %s.",
		    log_stat(r).last,
		    cfs_offline_time_text(cfs_meta_wall_ns(r->stored.meta), text));
	return check_later_changes(r, successor);
}

static int load_discarded(struct cfs_recover *r, const struct cfs_recover_peer *successor)
{
	if (!log_stat(r).used)
		return 0;
	if (cfs_recover_make_dir(r, &r->stored, "recover"))
		return CFS_OFFLINE_FAILED;
	if (cfs_journal_io_load(&r->journal, r->stored.dir, &r->stored.meta))
		return r->params->force ?
			       0 :
			       recover_fail(
				       r, "the metadata cannot be saved (%s): --force discards it",
				       r->journal.why);
	return review_discarded(r, successor);
}

static int save_discarded(const struct cfs_recover *r)
{
	char path[PATH_MAX + 64];

	if (!r->stored.meta)
		return 0;
	snprintf(path, sizeof(path), "%s/discarded-%" PRIu64 ".meta", r->config->state_dir,
		 log_stat(r).last);
	if (cfs_backup_save_state(r->params, r->stored.meta, r->journal_disk->peek.cluster,
				  r->shard, path))
		return r->params->force ? 0 : CFS_OFFLINE_FAILED;
	recover_say(r, "The discarded metadata is saved as %s, for 'claudefs meta restore'.", path);
	return 0;
}

/* The server would take its generation from the map in that state. */
static int discard_working_copy(const struct cfs_recover *r)
{
	char dir[PATH_MAX + 16];
	int rc;

	snprintf(dir, sizeof(dir), "%s/shard0", r->config->state_dir);
	rc = cfs_meta_discard(dir);
	return rc ? recover_fail(r, "%s: %s", dir, strerror(-rc)) : 0;
}

/* Only a leader proves that the others have every committed entry. */
static const struct cfs_recover_peer *find_quorum(const struct cfs_recover *r)
{
	for (const struct cfs_recover_peer *peer = r->peers; peer < r->peers + r->n_peers; peer++)
		if (peer->has_leader && cfs_generation_of(peer->last_term) >= r->generation)
			return peer;
	return NULL;
}

static bool has_generation(struct cfs_meta *meta, uint32_t generation)
{
	struct cfs_map *map;
	bool has;

	if (cfs_offline_read_map(meta, &map))
		return false;
	has = cfs_generation_of(map->epoch) == generation;
	cfs_map_put(map);
	return has;
}

/* Opens `stored` if the others have been recovered without it, because they may lack its changes. */
static int salvage_discarded(struct cfs_recover *r, const struct cfs_recover_peer *quorum)
{
	const uint32_t generation = cfs_generation_of(quorum->last_term);

	if (!generation)
		return 0;
	if (cfs_recover_salvage(r) && !r->params->force)
		return recover_fail(r, "the metadata cannot be saved: --force discards it");
	if (r->stored.meta && has_generation(r->stored.meta, generation)) {
		cfs_meta_close_unsealed(r->stored.meta);
		r->stored.meta = NULL;
	}
	return r->stored.meta ? review_discarded(r, quorum) : 0;
}

static int rejoin_damaged(struct cfs_recover *r)
{
	const struct cfs_recover_peer *quorum = find_quorum(r);

	if (!quorum)
		return recover_fail(r, "no other metadata server has a leader: start them, or use "
				       "'claudefs cluster recover' or 'claudefs meta restore'");
	if (salvage_discarded(r, quorum))
		return CFS_OFFLINE_FAILED;
	recover_say(r, "The damaged journal will be replaced by that of %s. The file data stays.",
		    quorum->addr);
	if (r->params->confirm(r->params) || save_discarded(r) || discard_working_copy(r) ||
	    cfs_recover_empty_damaged(r))
		return CFS_OFFLINE_FAILED;
	recover_say(r, "Done. Start this server.");
	return 0;
}

static int rejoin(struct cfs_recover *r)
{
	const struct cfs_recover_peer *successor;

	if (cfs_recover_open(r) || cfs_recover_open_journal(r))
		return CFS_OFFLINE_FAILED;
	if (!r->is_damaged && !log_stat(r).last) {
		recover_say(r, "This server has no metadata to discard: start it.");
		return 0;
	}
	if (cfs_recover_survey(r))
		return CFS_OFFLINE_FAILED;
	successor = r->is_damaged ? NULL : find_successor(r);
	if (!successor && !r->is_damaged && find_quorum(r) && cfs_recover_load(r))
		return CFS_OFFLINE_FAILED;
	if (r->is_damaged)
		return rejoin_damaged(r);
	if (!successor)
		return fail_without_successor(r);
	if (load_discarded(r, successor))
		return CFS_OFFLINE_FAILED;
	recover_say(
		r,
		"The metadata will be replaced by that of %s, which lacks any change that only this "
		"server knows. Its file data stays.",
		successor->addr);
	if (r->params->confirm(r->params) || save_discarded(r) ||
	    (cfs_recover_is_unused(r) && discard_working_copy(r)))
		return CFS_OFFLINE_FAILED;
	if (cfs_journal_io_discard(&r->journal))
		return recover_fail(r, "%s: %s", r->journal_disk->path, r->journal.why);
	recover_say(r, "Done. Start this server.");
	return 0;
}

/* ---- meta restore ---- */

static int load_image(struct cfs_recover *r, const char *path)
{
	char theirs[CFS_UUID_TEXT_BYTES], ours[CFS_UUID_TEXT_BYTES];
	struct cfs_backup_head head;

	if (cfs_recover_make_dir(r, &r->image, "recover-image") ||
	    cfs_backup_load(r->params, path, r->image.dir, &head, &r->image.meta))
		return CFS_OFFLINE_FAILED;
	cfs_uuid_text(theirs, head.cluster);
	cfs_uuid_text(ours, r->journal_disk->peek.cluster);
	if (strcmp(theirs, ours) != 0)
		return recover_fail(r, "%s is of cluster %s, but the targets are of cluster %s",
				    path, theirs, ours);
	if (cfs_le32_to_cpu(head.shard) != r->shard)
		return recover_fail(r, "%s is of an added shard, and must be a regular file", path);
	if (!r->shard && r->mark.founded_ns &&
	    r->mark.founded_ns != cfs_le64_to_cpu(head.mark.founded_ns))
		return recover_fail(r, "%s is of another file system with the same UUID", path);
	return 0;
}

/* The metadata that is replaced may be unreadable, which can be the reason for the restore. */
static int load_replaced(struct cfs_recover *r)
{
	struct cfs_map *map;

	if ((log_stat(r).used && cfs_recover_load(r)) || (r->is_damaged && cfs_recover_salvage(r)))
		return CFS_OFFLINE_FAILED;
	if (!r->stored.meta)
		return 0;
	cfs_recover_note_mark(r, cfs_meta_applied(r->stored.meta), cfs_meta_time_ns(r->stored.meta),
			      0);
	if (!cfs_offline_read_map(r->stored.meta, &map)) {
		cfs_recover_offer_map(r, map);
		cfs_map_put(map);
	}
	return 0;
}

static int save_replaced(const struct cfs_recover *r)
{
	char path[PATH_MAX + 64];

	if (!r->stored.meta)
		return 0;
	snprintf(path, sizeof(path), "%s/replaced-%" PRIu32 ".meta", r->config->state_dir,
		 r->shard ? r->generation : cfs_generation_of(r->map->epoch));
	if (r->shard)
		snprintf(path + strlen(path), sizeof(path) - strlen(path), ".shard%" PRIu32,
			 r->shard);
	if (cfs_backup_save_state(r->params, r->stored.meta, r->journal_disk->peek.cluster,
				  r->shard, path))
		return CFS_OFFLINE_FAILED;
	recover_say(r, "The replaced metadata is saved as %s", path);
	if (!r->shard && r->map->n_nodes > 1)
		recover_say(r,
			    "It ends at log entry %" PRIu64
			    ". Other servers may have later entries, "
			    "which 'claudefs cluster rejoin' saves there.",
			    log_stat(r).last);
	return 0;
}

static int check_stopped(struct cfs_recover *r)
{
	if (cfs_recover_survey(r))
		return CFS_OFFLINE_FAILED;
	return r->n_peers ? recover_fail(r, "%s is running: stop all metadata servers first",
					 r->peers[0].addr) :
			    0;
}

static int restore(struct cfs_recover *r, const char *path)
{
	uint64_t surveyed_epoch;

	if (cfs_recover_open(r) || load_image(r, path) || cfs_recover_examine(r, r->image.meta) ||
	    check_stopped(r))
		return CFS_OFFLINE_FAILED;
	surveyed_epoch = r->map->epoch;
	if (cfs_recover_open_journal(r) || load_replaced(r) ||
	    (r->map->epoch != surveyed_epoch && check_stopped(r)))
		return CFS_OFFLINE_FAILED;
	describe_loss(r, "The backup", r->image.meta, cfs_meta_applied(r->image.meta));
	if (cfs_recover_begin_generation(r, r->image.meta) ||
	    cfs_recover_report_losses(r, r->image.meta) || r->params->confirm(r->params) ||
	    save_replaced(r))
		return CFS_OFFLINE_FAILED;
	return cfs_recover_store(r, &r->image);
}

/* Restarts an added shard from the backup @path or, if that is NULL, from this node's journal. */
static int replace_shard(struct cfs_recover *r, const char *path)
{
	const struct cfs_recover_state *state = path ? &r->image : &r->stored;

	if (cfs_recover_open(r) || (path && load_image(r, path)) || cfs_recover_shard_open(r) ||
	    load_replaced(r))
		return CFS_OFFLINE_FAILED;
	if (!state->meta)
		return recover_fail(r,
				    "this node has no metadata of shard %" PRIu32
				    ": use another, or 'claudefs meta restore'",
				    r->shard);
	if (cfs_recover_examine(r, state->meta) || cfs_recover_survey(r) ||
	    cfs_recover_shard_check(r))
		return CFS_OFFLINE_FAILED;
	describe_loss(r, path ? "The backup" : "This node's metadata", state->meta,
		      cfs_meta_applied(state->meta));
	recover_say(r,
		    "This node becomes the only member of shard %" PRIu32
		    ". Other shards stay as they are.",
		    r->shard);
	if (cfs_recover_report_losses(r, state->meta) || r->params->confirm(r->params) ||
	    cfs_recover_begin_generation(r, state->meta) || (path && save_replaced(r)))
		return CFS_OFFLINE_FAILED;
	return cfs_recover_shard_store(r, state);
}

/* ---- entry points ---- */

static struct cfs_recover recovery_of(const struct cfs_recover_params *params)
{
	return (struct cfs_recover){
		.params = params, .config = params->config, .shard = params->shard, .state_fd = -1
	};
}

int cfs_offline_recover(const struct cfs_recover_params *params, const char *backup)
{
	struct cfs_recover r = recovery_of(params);
	int rc;

	if (r.shard)
		rc = replace_shard(&r, backup);
	else
		rc = backup ? restore(&r, backup) : recover(&r);
	cfs_recover_close(&r);
	return rc;
}

int cfs_offline_rejoin(const struct cfs_recover_params *params)
{
	struct cfs_recover r = recovery_of(params);
	const int rc = rejoin(&r);

	cfs_recover_close(&r);
	return rc;
}
