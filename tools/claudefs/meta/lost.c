// SPDX-License-Identifier: MIT
/*
 * lost.c - `claudefs meta lost`. Files change and replicas move while it runs, so it has three steps:
 *
 *   1. It probes the holders for each object in a shard's image. Those not found are suspects.
 *   2. It looks for the suspects of all shards on all targets. It lists the targets twice, because
 *      one listing misses a replica that moves from a later target to an earlier one.
 *   3. It fetches the image again, and names the files that still have a suspect without a copy.
 *
 * So a lost object was needed both before and after the search for it.
 */
#include "tools/claudefs/meta/meta_i.h"

#include <errno.h>
#include <inttypes.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define SHARD_THREADS_MAX 16u
#define LIST_THREADS 32u
#define LISTINGS 2u

struct shard {
	struct search *search;
	pthread_mutex_t lock; /* of `files`, while the targets are listed */
	struct cfs_lost_files files;
	bool has_suspects, has_failed;
	bool is_reported; /* under the search's lock */
};

enum format { FORMAT_TEXT, FORMAT_JSON, FORMAT_NULL };

struct search {
	struct meta_shards set;
	struct cfs_config config; /* with the key, if the images are encrypted */
	struct meta_download first; /* of shard 0, which is opened before the others are known */
	struct meta_targets *targets;
	bool listed[CFS_MAP_TARGETS_MAX], failing[CFS_MAP_TARGETS_MAX];
	bool outsiders;
	struct shard shards[CFS_SHARDS_MAX];

	enum format format;
	pthread_mutex_t lock;
	pthread_cond_t reported;
	uint32_t turn; /* the shard that may print */
	bool has_rows, is_incomplete;
};

static int fail_temporary(int rc)
{
	return cmd_fail(CMD_FAIL, META_LOST, "cannot keep the list of objects in $TMPDIR: %s",
			strerror(-rc));
}

/* Closes the download. */
static int open_state(const struct search *s, struct meta_download *d, struct cfs_meta **ret_meta)
{
	int rc;

	d->source.config = s->set.encrypted ? &s->config : NULL;
	rc = cmd_exit_code(cfs_backup_open(&d->source, ret_meta));
	meta_download_close(d);
	return rc;
}

static int fetch_state(const struct search *s, uint32_t shard, struct cfs_meta **ret_meta)
{
	struct meta_download d;

	return meta_download_open(&d, &s->set, shard, true) ?: open_state(s, &d, ret_meta);
}

static void close_state(struct shard *shard, int rc)
{
	if (rc < 0 && cfs_lost_files_error(&shard->files))
		fail_temporary(rc);
	else if (rc < 0)
		cmd_fail(CMD_FAIL, META_LOST, "%s", strerror(-rc));
	shard->has_failed = rc < 0;
	cfs_backup_close(shard->files.meta);
	shard->files.meta = NULL;
}

/* They answer from their indexes even if the drives are dead, so their replicas prove nothing. */
static int find_failing(struct search *s, const struct cfs_map *map)
{
	const struct cfs_member_req req = { .action = cfs_cpu_to_le32(CFS_MEMBER_TARGET_LIST) };
	json_t *rows;

	if (cmd_admin_call(META_LOST, s->set.server, &req, "", &rows))
		return CMD_FAIL;
	memset(s->failing, 0, sizeof(s->failing));
	for (size_t i = 0; i < json_array_size(rows); i++) {
		const json_t *row = json_array_get(rows, i);
		const struct cfs_target *t = cfs_map_target(
			map, (uint32_t)json_integer_value(json_object_get(row, "id")));

		if (t && json_is_true(json_object_get(row, "failing")))
			s->failing[t - map->targets] = true;
	}
	json_decref(rows);
	return CMD_OK;
}

static int fetch_map(struct search *s)
{
	struct meta_targets *targets;
	struct cfs_map *map;

	if (cmd_try_map(s->set.leaders[0], &map) && cmd_fetch_map(META_LOST, s->set.server, &map))
		return CMD_FAIL;
	if (find_failing(s, map)) {
		cfs_map_put(map);
		return CMD_FAIL;
	}
	targets = meta_targets_new(map);
	if (!targets)
		return cmd_fail(CMD_FAIL, META_LOST, "out of memory");
	meta_targets_free(s->targets);
	s->targets = targets;
	for (uint32_t i = 0; i < map->n_targets; i++)
		s->listed[i] = map->targets[i].up;
	return CMD_OK;
}

/* ---- step 1 ---- */

static void screen_shard(void *arg, uint32_t id)
{
	struct search *s = arg;
	struct shard *shard = &s->shards[id];
	struct cfs_lost_files *files = &shard->files;
	int rc;

	if (!(s->set.all >> id & 1))
		return;
	shard->has_failed =
		id ? fetch_state(s, id, &files->meta) : open_state(s, &s->first, &files->meta);
	if (shard->has_failed)
		return;
	rc = meta_targets_probe(s->targets, s->failing, files) ?:
								 cfs_lost_files_end_screening(files);
	shard->has_suspects = rc > 0;
	close_state(shard, rc);
}

/* ---- step 2 ---- */

struct listing {
	struct search *search;
	bool is_failing;
};

/* An error stays in the shard's sets, and fails its report. */
static int note_replica(void *arg, const struct cfs_oid *stored)
{
	const struct listing *listing = arg;
	struct search *s = listing->search;
	struct shard *shard =
		&s->shards[cfs_shard_of(cfs_le64_to_cpu(stored->owner)) % CFS_SHARDS_MAX];

	if (!shard->has_suspects)
		return 0;
	pthread_mutex_lock(&shard->lock);
	if (listing->is_failing)
		(void)cfs_lost_files_add_doubtful(&shard->files, stored);
	else
		(void)cfs_lost_files_add(&shard->files, stored);
	pthread_mutex_unlock(&shard->lock);
	return 0;
}

static void list_target(void *arg, uint32_t index)
{
	struct search *s = arg;
	struct listing listing = { s, s->failing[index] };

	s->listed[index] = !meta_targets_list(s->targets, index, note_replica, &listing);
}

static int look_for_suspects(struct search *s)
{
	bool any = false;

	for (uint32_t id = 0; id < CFS_SHARDS_MAX; id++)
		any |= s->shards[id].has_suspects;
	for (unsigned i = 0; any && i < LISTINGS; i++) {
		if (fetch_map(s))
			return CMD_FAIL;
		meta_parallel(meta_targets_map(s->targets)->n_targets, LIST_THREADS, list_target,
			      s);
	}
	return CMD_OK;
}

static void name_unlisted(const struct search *s)
{
	const struct cfs_map *map = meta_targets_map(s->targets);

	for (uint32_t i = 0; i < map->n_targets; i++)
		if (!s->listed[i] || s->failing[i])
			cmd_fail(CMD_OK, META_LOST, "target %" PRIu32 " of %s is %s",
				 map->targets[i].id, cfs_map_addr(map, i),
				 s->failing[i] ? "failing, so its copies do not count" :
						 "not available");
}

static int ask_for_outsiders(struct search *s)
{
	const struct cfs_member_req req = { .action = cfs_cpu_to_le32(CFS_MEMBER_OUTSIDERS) };
	json_t *addrs;

	if (cmd_admin_call(META_LOST, s->set.server, &req, "", &addrs))
		return CMD_FAIL;
	s->outsiders = json_array_size(addrs);
	for (size_t i = 0; i < json_array_size(addrs); i++)
		cmd_fail(CMD_OK, META_LOST,
			 "%s " CFS_OUTSIDER_TEXT ": run 'claudefs node add' for it",
			 json_string_value(json_array_get(addrs, i)));
	json_decref(addrs);
	return CMD_OK;
}

/* ---- step 3 ---- */

/* The JSON array is printed row by row, because it may exceed the memory. */
static void print_row(struct search *s, const struct cfs_lost_file *file)
{
	json_t *row = json_pack("{s:I, s:s, s:s?}", "inode", (json_int_t)file->ino, "state",
				file->state, "path", file->path ? file->name : NULL);

	fputs(s->has_rows ? ",\n " : "[\n ", stdout);
	s->has_rows = true;
	s->is_incomplete |= json_dumpf(row, stdout, 0) != 0;
	json_decref(row);
}

/* Shards print in order. The leading slash of a path keeps rsync from taking it for a comment. */
static void print_file(void *arg, const struct cfs_lost_file *file)
{
	const struct shard *shard = arg;
	struct search *s = shard->search;

	pthread_mutex_lock(&s->lock);
	while (s->turn != shard->files.shard)
		pthread_cond_wait(&s->reported, &s->lock);
	pthread_mutex_unlock(&s->lock);
	if (s->format == FORMAT_JSON)
		print_row(s, file);
	else if (s->format == FORMAT_NULL && file->restorable)
		fwrite(file->path, strlen(file->path) + 1, 1, stdout);
	else
		fprintf(s->format == FORMAT_NULL ? stderr : stdout, "%s: %s\n", file->state,
			file->name);
}

static void report_shard(void *arg, uint32_t id)
{
	struct search *s = arg;
	struct shard *shard = &s->shards[id];
	struct cfs_lost_files *files = &shard->files;

	files->map = meta_targets_map(s->targets);
	files->outsiders = s->outsiders;
	memcpy(files->listed, s->listed, sizeof(files->listed));
	if (shard->has_suspects && fetch_state(s, id, &files->meta))
		shard->has_failed = true;
	else if (shard->has_suspects)
		close_state(shard, cfs_lost_files_report(files));
	cfs_lost_files_free(files);
	pthread_mutex_lock(&s->lock);
	shard->is_reported = true;
	while (s->turn < CFS_SHARDS_MAX && s->shards[s->turn].is_reported)
		s->turn++;
	pthread_cond_broadcast(&s->reported);
	pthread_mutex_unlock(&s->lock);
}

/* ---- the command ---- */

static int load_key(struct search *s, const char *config_path)
{
	s->set.encrypted = s->first.key[0];
	if (!s->set.encrypted)
		return CMD_OK;
	if (access(config_path, R_OK))
		return cmd_fail(
			CMD_FAIL, META_LOST,
			"the metadata is encrypted: run this on a server, with its --config");
	return cmd_load_config(META_LOST, config_path, &s->config);
}

/* Each thread has one image, which has free pages too. */
static unsigned count_threads(const struct search *s)
{
	const char *parent = s->set.encrypted ? s->config.state_dir : getenv("TMPDIR");
	struct statvfs space;
	uint64_t images;

	if (statvfs(parent && *parent ? parent : "/var/tmp", &space))
		return 1;
	images = (uint64_t)space.f_bavail * space.f_frsize / (2 * s->set.largest_bytes + 1);
	return (unsigned)cfs_min(images ?: 1, (uint64_t)SHARD_THREADS_MAX);
}

static int conclude(struct search *s)
{
	uint64_t lost = 0, unreachable = 0;
	int rc = CMD_OK;

	for (uint32_t id = 0; id < CFS_SHARDS_MAX; id++) {
		lost += s->shards[id].files.lost;
		unreachable += s->shards[id].files.unreachable;
		if (s->shards[id].has_failed)
			rc = id ? meta_fail_shard(&s->set, id) : CMD_FAIL;
	}
	if (s->format == FORMAT_JSON)
		puts(s->has_rows ? "\n]" : "[]");
	if (s->is_incomplete || fflush(stdout) || ferror(stdout))
		rc = cmd_fail(CMD_FAIL, META_LOST, "cannot write the list, so it is incomplete");
	if (lost && s->shards[0].files.awaits_accept)
		cmd_fail(CMD_OK, META_LOST,
			 "the recovered metadata does not know nodes that joined later: start all "
			 "of them before you delete these files");
	return rc || lost || unreachable ? CMD_FAIL : CMD_OK;
}

static int search(struct search *s, const char *config_path)
{
	unsigned threads;
	int found;

	if (meta_download_open(&s->first, &s->set, 0, true))
		return CMD_FAIL;
	memcpy(s->set.leaders[0], s->first.addr, sizeof(s->first.addr));
	if (load_key(s, config_path) || ask_for_outsiders(s) || fetch_map(s)) {
		meta_download_close(&s->first);
		return CMD_FAIL;
	}
	found = meta_find_shards(&s->set);
	threads = count_threads(s);
	meta_parallel(CFS_SHARDS_MAX, threads, screen_shard, s);
	if (s->shards[0].has_failed || look_for_suspects(s))
		return CMD_FAIL;
	name_unlisted(s);
	meta_parallel(CFS_SHARDS_MAX, threads, report_shard, s);
	return conclude(s) ?: found;
}

int meta_lost(const char *server, const char *config, bool json, bool null)
{
	struct search *s = calloc(1, sizeof(*s));
	int rc;

	if (!s)
		return cmd_fail(CMD_FAIL, META_LOST, "out of memory");
	s->set = (struct meta_shards){
		.verb = META_LOST, .server = server, .console = cmd_console(META_LOST), .all = 1
	};
	s->format = json ? FORMAT_JSON : null ? FORMAT_NULL : FORMAT_TEXT;
	pthread_mutex_init(&s->lock, NULL);
	pthread_cond_init(&s->reported, NULL);
	for (uint32_t id = 0; id < CFS_SHARDS_MAX; id++) {
		struct shard *shard = &s->shards[id];

		shard->search = s;
		pthread_mutex_init(&shard->lock, NULL);
		shard->files.console = s->set.console;
		shard->files.shard = id;
		shard->files.found = print_file;
		shard->files.arg = shard;
	}
	rc = search(s, config ?: CMD_DEFAULT_CONFIG);
	for (uint32_t id = 0; id < CFS_SHARDS_MAX; id++)
		cfs_lost_files_free(&s->shards[id].files);
	meta_targets_free(s->targets);
	cfs_config_free(&s->config);
	free(s);
	return rc;
}
