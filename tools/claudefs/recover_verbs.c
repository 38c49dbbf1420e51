// SPDX-License-Identifier: MIT
/*
 * recover_verbs.c - see recover_i.h. All work is done on a copy, and one write to the journal makes
 * it the server's metadata.
 */
#include "recover_i.h"

#include "admin_call.h"
#include "backup_file.h"
#include "base/uuid.h"
#include "lost_files.h"
#include "server/meta/generation.h"
#include "server/meta/history.h"
#include "server/meta/file.h"

#include <inttypes.h>
#include <string.h>
#include <unistd.h>

const char *recover_time_text(uint64_t time_ns, char text[32])
{
	const time_t seconds = (time_t)(time_ns / CFS_NSEC_PER_SEC);
	struct tm tm;

	if (!gmtime_r(&seconds, &tm) || !strftime(text, 32, "%F %T UTC", &tm))
		text[0] = 0;
	return text;
}

static int confirm(const char *verb, bool yes)
{
	char line[16];

	fflush(stdout);
	if (yes)
		return CMD_OK;
	if (!isatty(STDIN_FILENO))
		return cmd_fail(CMD_FAIL, verb, "nothing was changed: add --yes to go on");
	fputs("Type yes to go on: ", stderr);
	if (fgets(line, sizeof(line), stdin) && !strcmp(line, "yes\n"))
		return CMD_OK;
	return cmd_fail(CMD_FAIL, verb, "nothing was changed");
}

static struct cfs_raft_stat log_stat(const struct recover *r)
{
	struct cfs_raft_stat stat;

	cfs_raft_log_stat(r->journal.log, &stat);
	return stat;
}

static bool is_superseded(const struct recover *r)
{
	return r->generation > cfs_generation_of(log_stat(r).last_term);
}

static int replace_shard(struct recover *r, const char *path);

/* ---- cluster recover ---- */

/* By Raft's rule. An older release does not tell its last term. */
static bool has_newer_log(const struct recover_peer *peer, const struct cfs_raft_stat *own)
{
	if (peer->last_term && peer->last_term != own->last_term)
		return peer->last_term > own->last_term;
	return peer->last_index > own->last;
}

static int check_need(const struct recover *r)
{
	const struct cfs_raft_stat own = log_stat(r);
	uint64_t voters[CFS_RAFT_SERVERS_MAX];
	const unsigned n_voters = cfs_raft_log_voters(r->journal.log, voters);
	const struct recover_peer *better = NULL, *older = NULL;
	unsigned present = 0;

	for (unsigned i = 0; i < n_voters; i++)
		present += voters[i] == own.id;
	for (const struct recover_peer *peer = r->peers; peer < r->peers + r->n_peers; peer++) {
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
	if (present > n_voters / 2 && !is_superseded(r) && !recover_is_unused(r) &&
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
	if (older)
		return recover_fail(r, "%s runs an older release, which cannot be fenced: stop it",
				    older->addr);
	return CMD_OK;
}

static void describe_loss(const struct recover *r, const char *what, struct cfs_meta *meta,
			  uint64_t last_index)
{
	char text[32];

	printf("%s ends at log entry %" PRIu64 ", of %s.\n", what, last_index,
	       recover_time_text(cfs_meta_time_ns(meta), text));
	if (!r->shard && r->mark.index > last_index)
		printf("The cluster is known to have gone on until at least %s.\n",
		       recover_time_text(r->mark.time_ns, text));
	puts("All later changes will be lost, even if fsync confirmed them. Clients lose their "
	     "sessions, locks and dirty data.");
	if (!r->shard)
		recover_name_shards(meta);
}

static int recover(struct recover *r)
{
	if (recover_open(r) || recover_open_journal(r))
		return CMD_FAIL;
	if (!log_stat(r).used)
		return recover_fail(r,
				    "%s has no metadata: use another server, or 'claudefs meta "
				    "restore'",
				    r->journal_disk->path);
	if (recover_make_dir(r, &r->stored, "recover"))
		return CMD_FAIL;
	if (journal_io_load(&r->journal, r->stored.dir, &r->stored.meta))
		return recover_fail(r, "%s: %s", r->journal_disk->path, r->journal.why);
	if (recover_examine(r, r->stored.meta) || recover_survey(r) || check_need(r))
		return CMD_FAIL;
	describe_loss(r, "This server's metadata", r->stored.meta, log_stat(r).last);
	puts("This server becomes the only voter. Make sure that the others are really down.");
	if (recover_begin_generation(r, r->stored.meta) ||
	    recover_report_losses(r, r->stored.meta) || confirm(r->verb, r->options->yes))
		return CMD_FAIL;
	return recover_store(r, &r->stored);
}

int cmd_cluster_recover(const struct recover_options *options)
{
	struct recover r = { .verb = "cluster recover",
			     .options = options,
			     .shard = options->shard };
	const int rc = r.shard ? replace_shard(&r, NULL) : recover(&r);

	recover_close(&r);
	return rc;
}

/* ---- cluster rejoin ---- */

/* The server of the newest generation, preferably its leader. NULL: none replaces this log. */
static const struct recover_peer *find_successor(const struct recover *r)
{
	const uint32_t own = cfs_generation_of(log_stat(r).last_term);
	const struct recover_peer *best = NULL;
	uint32_t newest = 0;

	for (const struct recover_peer *peer = r->peers; peer < r->peers + r->n_peers; peer++) {
		const uint32_t theirs = cfs_generation_of(peer->last_term);

		if (theirs <= own && !(theirs && peer->has_leader && recover_is_unused(r)))
			continue;
		if (theirs > newest || (theirs == newest && peer->leads))
			best = peer;
		newest = cfs_max(newest, theirs);
	}
	return best;
}

static int fail_without_successor(const struct recover *r)
{
	const uint32_t own = cfs_generation_of(log_stat(r).last_term);

	for (const struct recover_peer *peer = r->peers; peer < r->peers + r->n_peers; peer++)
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
static int check_later_changes(const struct recover *r, const struct recover_peer *successor)
{
	const uint64_t recovered_ns =
		cfs_meta_founded_ns(r->stored.meta) +
		((uint64_t)cfs_generation_of(successor->last_term) + 1) * CFS_NSEC_PER_SEC;
	uint64_t count = 0;
	char text[32];
	const int rc = cfs_meta_count_changed(r->stored.meta, recovered_ns, &count);

	if (r->options->force || (!rc && !count))
		return CMD_OK;
	if (rc)
		return recover_fail(r, "cannot read the metadata: %s; --force discards it",
				    strerror(-rc));
	return recover_fail(r,
			    "%" PRIu64 " files or directories were changed here after the recovery "
			    "of %s: to keep them, stop the recovered servers and run 'claudefs "
			    "cluster recover' here; --force discards them",
			    count, recover_time_text(recovered_ns, text));
}

static int load_discarded(struct recover *r, const struct recover_peer *successor)
{
	char text[32];

	if (!log_stat(r).used)
		return CMD_OK;
	if (recover_make_dir(r, &r->stored, "recover"))
		return CMD_FAIL;
	if (journal_io_load(&r->journal, r->stored.dir, &r->stored.meta))
		return r->options->force ?
			       CMD_OK :
			       recover_fail(
				       r, "the metadata cannot be saved (%s): --force discards it",
				       r->journal.why);
	printf("This server's metadata ends at log entry %" PRIu64 ", of %s.\n", log_stat(r).last,
	       recover_time_text(cfs_meta_time_ns(r->stored.meta), text));
	return check_later_changes(r, successor);
}

static int save_discarded(const struct recover *r)
{
	char path[PATH_MAX + 64];

	if (!r->stored.meta)
		return CMD_OK;
	snprintf(path, sizeof(path), "%s/discarded-%" PRIu64 ".meta", r->config.state_dir,
		 log_stat(r).last);
	if (backup_save_state(r->verb, r->stored.meta, r->journal_disk->peek.cluster, r->shard,
			      path))
		return r->options->force ? CMD_OK : CMD_FAIL;
	printf("The discarded metadata is saved as %s, for 'claudefs meta restore'.\n", path);
	return CMD_OK;
}

/* The server would take its generation from the map in that state. */
static int discard_working_copy(const struct recover *r)
{
	char dir[PATH_MAX + 16];
	int rc;

	snprintf(dir, sizeof(dir), "%s/shard0", r->config.state_dir);
	rc = cfs_meta_discard(dir);
	return rc ? recover_fail(r, "%s: %s", dir, strerror(-rc)) : CMD_OK;
}

static int rejoin(struct recover *r)
{
	const struct recover_peer *successor;

	if (recover_open(r) || recover_open_journal(r))
		return CMD_FAIL;
	if (!log_stat(r).last) {
		puts("This server has no metadata to discard: start it.");
		return CMD_OK;
	}
	if (recover_survey(r))
		return CMD_FAIL;
	successor = find_successor(r);
	if (!successor)
		return fail_without_successor(r);
	if (load_discarded(r, successor))
		return CMD_FAIL;
	printf("The metadata will be replaced by that of %s, which lacks any change that only this "
	       "server knows. Its file data stays.\n",
	       successor->addr);
	if (confirm(r->verb, r->options->yes) || save_discarded(r) ||
	    (recover_is_unused(r) && discard_working_copy(r)))
		return CMD_FAIL;
	if (journal_io_discard(&r->journal))
		return recover_fail(r, "%s: %s", r->journal_disk->path, r->journal.why);
	puts("Done. Start this server.");
	return CMD_OK;
}

int cmd_cluster_rejoin(const struct recover_options *options)
{
	struct recover r = { .verb = "cluster rejoin", .options = options };
	const int rc = rejoin(&r);

	recover_close(&r);
	return rc;
}

/* ---- cluster accept ---- */

int cmd_cluster_accept(const char *server, const struct recover_options *options)
{
	static const char verb[] = "cluster accept";
	struct cfs_member_req req = { .action = cfs_cpu_to_le32(CFS_MEMBER_ACCEPT),
				      .member = cfs_cpu_to_le64(options->force) };

	if (cmd_admin_call(verb, server, &req, "", NULL))
		return CMD_FAIL;
	puts("All data that the recovered metadata does not refer to will be deleted, also on nodes "
	     "that return later.");
	req.value = cfs_cpu_to_le32(1);
	if (confirm(verb, options->yes) || cmd_admin_call(verb, server, &req, "", NULL))
		return CMD_FAIL;
	puts("The recovery is accepted.");
	return CMD_OK;
}

/* ---- meta restore ---- */

static int load_image(struct recover *r, const char *path)
{
	char theirs[CFS_UUID_TEXT_BYTES], ours[CFS_UUID_TEXT_BYTES];
	struct backup_head head;

	if (recover_make_dir(r, &r->image, "recover-image") ||
	    backup_load(r->verb, path, r->image.dir, &head, &r->image.meta))
		return CMD_FAIL;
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
	return CMD_OK;
}

/* The metadata that is replaced may be unreadable, which can be the reason for the restore. */
static int load_replaced(struct recover *r)
{
	struct cfs_map *map;

	if (!r->journal.log || !log_stat(r).used)
		return CMD_OK;
	if (recover_make_dir(r, &r->stored, "recover"))
		return CMD_FAIL;
	if (journal_io_load(&r->journal, r->stored.dir, &r->stored.meta)) {
		printf("The present metadata cannot be saved: %s\n", r->journal.why);
		return CMD_OK;
	}
	recover_note_mark(r, cfs_meta_applied(r->stored.meta), cfs_meta_time_ns(r->stored.meta), 0);
	if (!cmd_map_of(r->stored.meta, &map)) {
		recover_offer_map(r, map);
		cfs_map_put(map);
	}
	return CMD_OK;
}

static int save_replaced(const struct recover *r)
{
	char path[PATH_MAX + 64];

	if (!r->stored.meta)
		return CMD_OK;
	snprintf(path, sizeof(path), "%s/replaced-%" PRIu32 ".meta", r->config.state_dir,
		 r->shard ? r->generation : cfs_generation_of(r->map->epoch));
	if (r->shard)
		snprintf(path + strlen(path), sizeof(path) - strlen(path), ".shard%" PRIu32,
			 r->shard);
	if (backup_save_state(r->verb, r->stored.meta, r->journal_disk->peek.cluster, r->shard,
			      path))
		return CMD_FAIL;
	printf("The replaced metadata is saved as %s\n", path);
	if (!r->shard && r->map->n_nodes > 1)
		printf("It ends at log entry %" PRIu64 ". Other servers may have later entries, "
		       "which 'claudefs cluster rejoin' saves there.\n",
		       log_stat(r).last);
	return CMD_OK;
}

static int check_stopped(struct recover *r)
{
	if (recover_survey(r))
		return CMD_FAIL;
	return r->n_peers ? recover_fail(r, "%s is running: stop all metadata servers first",
					 r->peers[0].addr) :
			    CMD_OK;
}

static int restore(struct recover *r, const char *path)
{
	uint64_t surveyed_epoch;

	if (recover_open(r) || load_image(r, path) || recover_examine(r, r->image.meta) ||
	    check_stopped(r))
		return CMD_FAIL;
	surveyed_epoch = r->map->epoch;
	if (recover_open_journal(r) || load_replaced(r) ||
	    (r->map->epoch != surveyed_epoch && check_stopped(r)))
		return CMD_FAIL;
	describe_loss(r, "The backup", r->image.meta, cfs_meta_applied(r->image.meta));
	if (recover_begin_generation(r, r->image.meta) || recover_report_losses(r, r->image.meta) ||
	    confirm(r->verb, r->options->yes) || save_replaced(r))
		return CMD_FAIL;
	return recover_store(r, &r->image);
}

/* Restarts an added shard from the backup @path or, if that is NULL, from this node's journal. */
static int replace_shard(struct recover *r, const char *path)
{
	const struct recover_state *state = path ? &r->image : &r->stored;

	if (recover_open(r) || (path && load_image(r, path)) || recover_shard_open(r) ||
	    load_replaced(r))
		return CMD_FAIL;
	if (!state->meta)
		return recover_fail(r,
				    "this node has no metadata of shard %" PRIu32
				    ": use another, or 'claudefs meta restore'",
				    r->shard);
	if (recover_examine(r, state->meta) || recover_survey(r) || recover_shard_check(r))
		return CMD_FAIL;
	describe_loss(r, path ? "The backup" : "This node's metadata", state->meta,
		      cfs_meta_applied(state->meta));
	printf("This node becomes the only member of shard %" PRIu32
	       ". Other shards stay as they are.\n",
	       r->shard);
	if (recover_report_losses(r, state->meta) || confirm(r->verb, r->options->yes) ||
	    recover_begin_generation(r, state->meta) || (path && save_replaced(r)))
		return CMD_FAIL;
	return recover_shard_store(r, state);
}

int cmd_meta_restore(const struct recover_options *options, const char *path)
{
	struct recover r = { .verb = "meta restore",
			     .options = options,
			     .shard = backup_peek_shard(path) };
	const int rc = r.shard ? replace_shard(&r, path) : restore(&r, path);

	recover_close(&r);
	return rc;
}
