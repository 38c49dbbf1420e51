// SPDX-License-Identifier: MIT
/*
 * s3_restore.c - `claudefs s3 restore`: a single server from a recovery point; see restore_i.h.
 *
 * The prefix changes its owner only once the targets are complete. A server that was started on
 * empty targets of the owning cluster would delete every blob as an orphan.
 */
#include "tools/claudefs/restore_i.h"

#include "base/size.h"
#include "server/s3/token.h"

#include <getopt.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

static int usage(int code)
{
	fputs("Usage: claudefs s3 restore --config FILE [OPTION]... [--take-over]\n"
	      "Rebuilds the file system from its bucket, as a single server on empty targets.\n"
	      "  --config FILE  the new server's claudefsd.conf, with the old [s3] section\n"
	      "  --take-over    restore, and take the prefix away from the old cluster;\n"
	      "                 without it, only say what would be restored\n"
	      "  --list         list the recovery points\n"
	      "  --point ID     restore this one (default: the newest); one for each shard\n"
	      "  --size SIZE    create absent targets as sparse files of this size\n"
	      "  --force        overwrite targets and state, and restore even if blobs are missing\n"
	      "  --no-owner-check  do not wait 25 s to see whether the old cluster is running;\n"
	      "                 if it is, it loses evicted data that is newer than the point\n"
	      "  --json         print the result as JSON\n",
	      code == CMD_OK ? stdout : stderr);
	return code;
}

static int take_prefix(struct restore *r)
{
	char text[CFS_S3_OWNER_BYTES + 1];
	const struct iovec body = { text, CFS_S3_OWNER_BYTES };
	struct cfs_bucket_req req = { .verb = CFS_BUCKET_PUT,
				      .key = CFS_S3_OWNER_KEY,
				      .put = { .iov = &body, .iovcnt = 1 } };
	const struct cfs_s3_token token = { .writer = cfs_meta_tier(r->meta)->epoch
						      << CFS_TIER_EPOCH_SHIFT,
					    .cluster = cfs_s3_token_cluster(r->cluster) };

	cfs_s3_owner_text(text, r->cluster);
	if (s3_bucket_call(&r->bucket, &req))
		return restore_fail("%s", r->bucket.why);
	/* With its first_epoch of 0, what was stored after the point counts as orphans. */
	cfs_s3_token_key(req.key, &token);
	return s3_bucket_call(&r->bucket, &req) ? restore_fail("%s", r->bucket.why) : CMD_OK;
}

static int restore(struct restore *r)
{
	int rc;

	umask(077);
	rc = restore_prepare_server(r);
	if (!rc && (restore_download(r) || restore_make_state(r) || restore_make_shards(r) ||
		    restore_check_owner(r) || restore_write_targets(r)))
		rc = CMD_FAIL;
	for (struct restore *s = r; s && !rc; s = s->next)
		rc = take_prefix(s);
	for (struct restore *s = r; s && !rc; s = s->next)
		rc = restore_recheck_blobs(s);
	return restore_finish_server(r, rc);
}

static void print_json(const struct restore *r, const char *uuid)
{
	json_t *root =
		json_pack("{s:i, s:b, s:o, s:s?, s:I, s:I}", "schema", 1, "restored", r->take_over,
			  "point", restore_point_json(r, r->manifest), "cluster",
			  r->take_over ? uuid : NULL, "damaged_files", (json_int_t)r->lost_files,
			  "damaged_bytes", (json_int_t)r->lost_bytes);
	json_t *shards = json_array();

	for (const struct restore *s = r->next; s; s = s->next)
		json_array_append_new(shards, restore_point_json(s, s->manifest));
	json_object_set_new(root, "shard_points", shards);
	json_dumpf(root, stdout, JSON_INDENT(1));
	putchar('\n');
	json_decref(root);
}

static int print_result(const struct restore *r)
{
	const uint64_t id = cfs_le64_to_cpu(r->manifest->id);
	char when[32], uuid[37];

	cmd_print_uuid(uuid, r->take_over ? r->cluster : r->manifest->cluster);
	for (const struct restore *s = r->next; s && !r->json; s = s->next)
		printf("restored recovery point %s" RESTORE_ID " of %s\n", s->label,
		       cfs_le64_to_cpu(s->manifest->id), restore_point_time(s->manifest, when));
	if (r->json)
		print_json(r, uuid);
	else if (r->take_over)
		printf("restored recovery point " RESTORE_ID " of %s as cluster %s\n"
		       "start claudefsd with this configuration\n",
		       id, restore_point_time(r->manifest, when), uuid);
	else
		printf("would restore recovery point " RESTORE_ID " of %s, from cluster %s\n", id,
		       restore_point_time(r->manifest, when), uuid);
	fflush(stdout);
	return r->take_over ?
		       CMD_OK :
		       restore_fail(
			       "nothing was changed, and its blobs were not checked; with --take-over the old cluster "
			       "loses the prefix, and later changes are deleted");
}

static int run(struct restore *r, const char *config)
{
	char why[512];
	int rc;

	if (cfs_config_read(&r->config, config, why, sizeof(why)) ||
	    cfs_config_check(&r->config, why, sizeof(why)))
		return restore_fail("%s", why);
	if (!r->config.s3.enabled)
		return restore_fail("%s has no [s3] section", config);
	if (!r->list && (r->config.n_members || r->config.n_join || r->config.storage))
		return restore_fail("%s has members or join, but a restore makes a single server: "
				    "remove them, and add servers later with claudefs cluster join",
				    config);
	if (s3_bucket_open(&r->bucket, &r->config.s3.store))
		return restore_fail("%s", r->bucket.why);
	if (restore_find_points(r))
		return CMD_FAIL;
	if (!r->points.count)
		return restore_fail("the prefix has no recovery point: check bucket and prefix; "
				    "only mode = cache makes them");
	if (r->list)
		return restore_list_points(r);
	rc = restore_choose_point(r);
	if (!rc && r->take_over)
		rc = restore(r);
	return rc ? rc : print_result(r);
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

int s3_restore(int argc, char **argv)
{
	static const struct option options[] = {
		{ "config", required_argument, NULL, 'c' },
		{ "point", required_argument, NULL, 'p' },
		{ "size", required_argument, NULL, 's' },
		{ "list", no_argument, NULL, 'l' },
		{ "force", no_argument, NULL, 'f' },
		{ "json", no_argument, NULL, 'j' },
		{ "take-over", no_argument, NULL, 'T' },
		{ "no-owner-check", no_argument, NULL, 'N' },
		{ "help", no_argument, NULL, 'h' },
		{ 0 },
	};
	struct restore r = { .root = &r, .state_fd = -1 };
	const char *config = NULL;
	int option, rc;

	while ((option = getopt_long(argc, argv, "c:h", options, NULL)) != -1) {
		if (option == 'h' || option == '?')
			return usage(option == 'h' ? CMD_OK : CMD_USAGE);
		if (option == 'p' && !parse_point(optarg, r.point_ids))
			return cmd_fail(CMD_USAGE, RESTORE_VERB, "--point takes an id from --list");
		if (option == 's' && (cfs_size_parse(optarg, &r.size) || r.size > INT64_MAX))
			return cmd_fail(CMD_USAGE, RESTORE_VERB, "--size takes a size such as 8G");
		config = option == 'c' ? optarg : config;
		r.list |= option == 'l';
		r.force |= option == 'f';
		r.json |= option == 'j';
		r.take_over |= option == 'T';
		r.no_owner_check |= option == 'N';
	}
	if (!config || optind != argc || (r.list && r.take_over))
		return usage(CMD_USAGE);
	cfs_log_init("claudefs " RESTORE_VERB, NULL, CFS_LOG_ERR);
	rc = cfs_config_init(&r.config) ? restore_fail("out of memory") : run(&r, config);
	s3_bucket_close(&r.bucket);
	restore_free_shards(&r);
	restore_free_listings(&r);
	cfs_config_free(&r.config);
	return rc;
}
