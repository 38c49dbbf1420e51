// SPDX-License-Identifier: MIT
/* s3_restore.c - `claudefs s3 restore`: its options and output. */
#include "s3_verbs.h"

#include "tools/claudefs/cmd.h"
#include "tools/claudefs/options.h"
#include "tools/claudefs/cmd_offline.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#define VERB "s3 restore"

struct point_text {
	char id[32], time[32], cluster[37];
};

static const char usage[] =
	"Usage: claudefs s3 restore --config FILE [OPTION]... [--take-over]\n"
	"Rebuilds the file system from its bucket, as a single server on empty targets.\n"
	"  --config FILE  the new server's claudefsd.conf, with the old [s3] section\n"
	"  --take-over    restore, and take the prefix away from the old cluster;\n"
	"                 without it, only say what would be restored\n"
	"  --list         list the recovery points\n"
	"  --point ID     restore this one (default: the newest); one for each shard\n"
	"  --size SIZE    create absent targets as sparse files of this size\n"
	"  --force        overwrite targets and state, and restore even if blobs are\n"
	"                 missing, or this server lacks the encryption that was required\n"
	"  --no-owner-check  do not wait 25 s to see whether the old cluster is running;\n"
	"                 if it is, it loses evicted data that is newer than the point\n"
	"  --json         print the result as JSON\n";

static struct point_text text_of(const struct cfs_restore_point *point)
{
	struct point_text text;
	const int len = point->shard ? sprintf(text.id, "%" PRIu32 ":", point->shard) : 0;

	sprintf(text.id + len, "%016" PRIx64, point->id);
	cfs_offline_time_text(point->time_ms * CFS_NSEC_PER_MSEC, text.time);
	cmd_print_uuid(text.cluster, point->cluster);
	return text;
}

static json_t *json_of(const struct cfs_restore_point *point)
{
	const struct point_text text = text_of(point);

	if (point->error)
		return json_pack("{s:s, s:s}", "id", text.id, "error", point->error);
	return json_pack("{s:s, s:I, s:I, s:s}", "id", text.id, "time_ms",
			 (json_int_t)point->time_ms, "metadata_bytes",
			 (json_int_t)point->metadata_bytes, "cluster", text.cluster);
}

/* Takes @root. */
static void print_json(json_t *root)
{
	json_dumpf(root, stdout, JSON_INDENT(1));
	putchar('\n');
	json_decref(root);
}

/* @rows: a JSON array, or NULL. */
static void list_point(void *rows, const struct cfs_restore_point *point)
{
	const struct point_text text = text_of(point);
	char size[32];

	if (rows)
		json_array_append_new(rows, json_of(point));
	else if (point->error)
		printf("%s  %s\n", text.id, point->error);
	else
		printf("%s  %s  %s of metadata\n", text.id, text.time,
		       cmd_human(point->metadata_bytes, size, sizeof(size)));
}

static int list_points(const struct cfs_restore_params *params, bool json)
{
	json_t *rows = json_array();
	const int rc = cfs_offline_list_points(params, list_point, json ? rows : NULL);

	if (!rc && json)
		print_json(json_pack("{s:i, s:O}", "schema", 1, "points", rows));
	json_decref(rows);
	return cmd_exit_code(rc);
}

/* @uuid: of the new cluster; NULL if nothing was restored. */
static json_t *json_of_result(const struct cfs_restore_result *result, const char *uuid)
{
	json_t *shards = json_array();

	for (unsigned i = 1; i < result->n_points; i++)
		json_array_append_new(shards, json_of(&result->points[i]));
	return json_pack("{s:i, s:b, s:o, s:s?, s:I, s:I, s:o}", "schema", 1, "restored",
			 uuid != NULL, "point", json_of(&result->points[0]), "cluster", uuid,
			 "damaged_files", (json_int_t)result->lost_files, "damaged_bytes",
			 (json_int_t)result->lost_bytes, "shard_points", shards);
}

static void print_result(const struct cfs_restore_result *result, const char *uuid)
{
	const struct point_text root = text_of(&result->points[0]);

	for (unsigned i = 1; i < result->n_points; i++) {
		const struct point_text text = text_of(&result->points[i]);

		printf("restored recovery point %s of %s\n", text.id, text.time);
	}
	if (uuid)
		printf("restored recovery point %s of %s as cluster %s\n"
		       "start claudefsd with this configuration\n",
		       root.id, root.time, uuid);
	else
		printf("would restore recovery point %s of %s, from cluster %s\n", root.id,
		       root.time, root.cluster);
}

static int restore(const struct cfs_restore_params *params, bool json)
{
	struct cfs_restore_result result;
	char uuid[37];
	int rc;

	umask(077);
	rc = cfs_offline_restore(params, &result);
	if (rc)
		return cmd_exit_code(rc);
	cmd_print_uuid(uuid, result.cluster);
	if (json)
		print_json(json_of_result(&result, params->take_over ? uuid : NULL));
	else
		print_result(&result, params->take_over ? uuid : NULL);
	fflush(stdout);
	if (params->take_over)
		return CMD_OK;
	return cmd_fail(CMD_FAIL, VERB,
			"nothing was changed, and its blobs were not checked; with --take-over the "
			"old cluster loses the prefix, and later changes are deleted");
}

static int run(const struct cfs_restore_params *params, const char *path, bool list, bool json)
{
	const struct cfs_config *config = params->config;

	if (!config->s3.enabled)
		return cmd_fail(CMD_FAIL, VERB, "%s has no [s3] section", path);
	if (list)
		return list_points(params, json);
	if (config->n_members || config->n_join || config->storage)
		return cmd_fail(CMD_FAIL, VERB,
				"%s has members or join, but a restore makes a single server: "
				"remove them, and add servers later with claudefs cluster join",
				path);
	return restore(params, json);
}

/* [SHARD:]ID */
static bool parse_point(const char *text, uint64_t ids[CFS_SHARDS_MAX])
{
	const size_t prefix = strspn(text, "0123456789");
	const bool has_shard = prefix && text[prefix] == ':';
	const unsigned long shard = has_shard ? strtoul(text, NULL, 10) : 0;
	const char *id = has_shard ? text + prefix + 1 : text;
	const size_t digits = strspn(id, "0123456789abcdefABCDEF");

	if (shard >= CFS_SHARDS_MAX || digits > 16 || id[digits])
		return false;
	ids[shard] = strtoull(id, NULL, 16);
	return ids[shard];
}

static bool take_point(const char *text, void *ids)
{
	if (parse_point(text, ids))
		return true;
	cmd_fail(CMD_USAGE, VERB, "--point takes an id from --list");
	return false;
}

int s3_restore(int argc, char **argv)
{
	struct cfs_config config;
	struct cfs_restore_params r = { .console = cmd_console(VERB), .config = &config };
	bool list = false, json = false;
	const char *path = NULL;
	const struct cmd_option options[] = {
		{ "config", .letter = 'c', .text = &path },
		{ "point", .parse = take_point, .arg = r.point_ids },
		{ "size", .size = &r.size_bytes },
		{ "list", .flag = &list },
		{ "force", .flag = &r.force },
		{ "json", .flag = &json },
		{ "take-over", .flag = &r.take_over },
		{ "no-owner-check", .flag = &r.no_owner_check },
		{ 0 },
	};
	const struct cmd_syntax syntax = { VERB, usage, options, .operands_max = 0 };
	int rc;

	cmd_parse(argc, argv, &syntax);
	if (!path)
		return cmd_misuse(&syntax, "--config is required");
	if (list && r.take_over)
		return cmd_misuse(&syntax, "give either --list or --take-over");
	cfs_log_init("claudefs " VERB, NULL, CFS_LOG_ERR);
	rc = cmd_load_config_to_write(VERB, path, &config) ? CMD_FAIL : run(&r, path, list, json);
	cfs_config_free(&config);
	return rc;
}
