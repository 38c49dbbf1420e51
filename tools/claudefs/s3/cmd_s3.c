// SPDX-License-Identifier: MIT
/* cmd_s3.c - `claudefs s3`: its arguments, status and flush. */
#include "s3_verbs.h"

#include "tools/claudefs/admin_call.h"
#include "base/boottime.h"
#include "tools/claudefs/cmd.h"
#include "tools/claudefs/terminal.h"
#include "tools/claudefs/options.h"
#include "tools/claudefs/health_print.h"
#include "s3/status.h"
#include "s3_traffic.h"

#include <inttypes.h>
#include <string.h>
#include <unistd.h>

struct request {
	enum cfs_s3_action action;
	struct cmd_access access;
	bool json, force, abandon_key;
};

static const char usage[] =
	"Usage: claudefs s3 status|flush [OPTION]... [HOST[:PORT]|MOUNT]\n"
	"       claudefs s3 where|evict|pin|unpin [OPTION]... PATH...\n"
	"       claudefs s3 take-over [--force [--abandon-key]] [HOST[:PORT]|MOUNT]\n"
	"       claudefs s3 restore --config FILE [OPTION]...\n"
	"  status   backlog, blobs, errors, requests by purpose, and the recovery point\n"
	"  flush    upload all data; in cache mode, also make a recovery point\n"
	"  where    how much of these files and trees is on flash, and in S3\n"
	"  evict    move them off flash, except for what is pinned\n"
	"  pin      bring them to flash and keep them there; new files inherit the pin\n"
	"  unpin    let them be evicted again\n"
	"  take-over  resume after a rollback, or with an emptied or replaced bucket;\n"
	"           without --force, only say what that means. --abandon-key allows\n"
	"           another data key, and gives up what only the old one can read\n"
	"  restore  rebuild the file system from the bucket; see restore --help\n"
	"  --json   print the result as JSON\n" CMD_ACCESS_HELP
	"Commands wait until the work is done, and give up after 120 s without progress\n"
	"(15 minutes during uploads).\n";

static void print_bytes(const char *title, const json_t *object, const char *key, const char *rest)
{
	char text[32];

	printf("%-9s %s%s\n", title, cmd_human(s3_number(object, key), text, sizeof(text)), rest);
}

static void print_audit(const json_t *audit)
{
	if (!json_is_object(audit)) {
		puts("          according to the metadata; not checked in the bucket");
		return;
	}
	printf("          checked %" PRIu64 " s ago; %" PRIu64 " unknown blobs in quarantine\n",
	       s3_number(audit, "age_seconds"), s3_number(audit, "quarantined_blobs"));
}

static void print_status(const json_t *status)
{
	const json_t *blobs = json_object_get(status, "blobs");
	const json_t *traffic = json_object_get(status, "traffic");
	char text[128];

	health_print_line("mode      ", json_object_get(status, "mode"));
	health_print_line("state     ", json_object_get(status, "state"));
	if (json_is_string(json_object_get(status, "error")))
		health_print_line("! ", json_object_get(status, "error"));
	print_bytes("backlog", status, "backlog_bytes", "");
	print_bytes("data", status, "flash_only_bytes", " only on flash");
	print_bytes("", status, "cached_bytes", " on flash and in S3");
	print_bytes("", status, "evicted_bytes", " only in S3");
	if (s3_number(status, "evicting_bytes"))
		print_bytes("", status, "evicting_bytes", " being deleted from flash");
	print_bytes("pinned", status, "pinned_bytes", "");
	snprintf(text, sizeof(text),
		 " in %" PRIu64 " blobs: %" PRIu64 " sparse, %" PRIu64 " dead, %" PRIu64 " damaged",
		 s3_number(blobs, "count"), s3_number(blobs, "sparse"), s3_number(blobs, "dead"),
		 s3_number(blobs, "damaged"));
	print_bytes("bucket", blobs, "bytes", text);
	print_audit(json_object_get(status, "audit"));
	s3_traffic_print(json_is_object(traffic) ? traffic : json_object_get(status, "activity"));
	health_print_recovery_point("restore   ", status);
}

/* Removes it from @reply. 0: there is none. */
static uint32_t take_next_shard(json_t *reply)
{
	const uint32_t shard = (uint32_t)s3_number(reply, "next_shard");

	json_object_del(reply, "next_shard");
	return shard;
}

static int show_status(const struct s3_cluster *cluster, bool json)
{
	struct cfs_s3_req req = { .action = cfs_cpu_to_le32(CFS_S3_STATUS) };
	json_t *status = NULL;

	if (s3_call(cluster, &req, sizeof(req), &status))
		return CMD_FAIL;
	for (uint32_t shard = take_next_shard(status); shard;) {
		json_t *part = NULL;

		req.shard = cfs_cpu_to_le32(shard);
		if (s3_call(cluster, &req, sizeof(req), &part)) {
			json_decref(status);
			return CMD_FAIL;
		}
		shard = take_next_shard(part);
		cfs_tier_json_merge(status, part);
		json_decref(part);
	}
	json_object_set_new(status, "traffic", s3_traffic_gather(cluster->server) ?: json_null());
	if (json) {
		json_object_set_new(status, "schema", json_integer(1));
		json_dumpf(status, stdout, JSON_INDENT(1));
		putchar('\n');
	} else {
		print_status(status);
	}
	json_decref(status);
	return CMD_OK;
}

struct unreadable_blobs {
	uint64_t damaged, archived;
	bool incomplete; /* some data is in no blob */
};

/* For older commands, an incomplete flush reports one more damaged blob than there is. */
static void add_unreadable(struct unreadable_blobs *blobs, const json_t *reply)
{
	const bool incomplete = json_is_true(json_object_get(reply, "incomplete"));
	const uint64_t damaged = s3_number(reply, "damaged_blobs");

	blobs->archived += s3_number(reply, "archived_blobs");
	blobs->damaged += incomplete && damaged ? damaged - 1 : damaged;
}

/* Repeats a FLUSH or TAKE_OVER until it is done, on one shard after the other. */
static int await(const struct s3_cluster *cluster, enum cfs_s3_action action, bool abandon_key,
		 struct unreadable_blobs *ret_blobs)
{
	struct cfs_s3_req req = { .action = cfs_cpu_to_le32(action),
				  .off = cfs_cpu_to_le64(abandon_key ? CFS_S3_ABANDON_KEY : 0),
				  .index = s3_command_id(0) };
	struct s3_progress progress = { 0 };
	bool done = false, moving = true;
	int rc = CMD_OK;

	while (!rc && !done && moving) {
		json_t *reply = NULL;

		if (req.ticket)
			usleep(S3_POLL_US / 4);
		rc = s3_call(cluster, &req, sizeof(req), &reply);
		req.ticket = cfs_cpu_to_le64(s3_number(reply, "ticket"));
		req.index = cfs_cpu_to_le64(s3_number(reply, "index"));
		done = json_is_true(json_object_get(reply, "done"));
		/* A later leader does not know what this one has omitted. */
		ret_blobs->incomplete |= json_is_true(json_object_get(reply, "incomplete"));
		if (done)
			add_unreadable(ret_blobs, reply);
		if (done && s3_number(reply, "next_shard")) {
			req = (struct cfs_s3_req){ .action = req.action,
						   .off = req.off,
						   .shard = cfs_cpu_to_le32(
							   take_next_shard(reply)) };
			progress.moved_ns = cfs_boot_ns();
			done = false;
		}
		moving = rc || s3_progress(&progress, s3_number(reply, "pending_bytes"),
					   json_is_true(json_object_get(reply, "uploading")));
		json_decref(reply);
	}
	s3_progress_end(&progress);
	if (!rc && !done)
		rc = cmd_fail(CMD_FAIL, "s3", "no progress for %u s: see claudefs health",
			      S3_STALL_SECONDS);
	return rc;
}

static int flush(const struct s3_cluster *cluster)
{
	struct unreadable_blobs blobs = { 0 };

	if (s3_sync(cluster) || await(cluster, CFS_S3_FLUSH, false, &blobs))
		return CMD_FAIL;
	if (blobs.damaged)
		return cmd_fail(CMD_FAIL, "s3",
				"%" PRIu64
				" blobs are missing or corrupt, and their data is not on "
				"flash; the rest is uploaded. claudefs health names the files",
				blobs.damaged);
	if (blobs.incomplete)
		return cmd_fail(CMD_FAIL, "s3",
				"some data cannot be read from flash; the rest is uploaded. "
				"See claudefs health");
	if (blobs.archived)
		return cmd_fail(CMD_FAIL, "s3", "%" PRIu64 " " CFS_S3_TEXT_ARCHIVED,
				blobs.archived);
	return CMD_OK;
}

static int take_over(const struct s3_cluster *cluster, const struct request *request)
{
	struct unreadable_blobs blobs = { 0 };

	if (!request->force)
		return cmd_fail(
			CMD_FAIL, "s3",
			"nothing was changed. With --force, this cluster deletes whatever its "
			"metadata does not know from the prefix, and uploads again what is "
			"missing there and still on flash. First shut down every other copy "
			"of it; to keep that copy's data instead, see claudefs s3 restore");
	if (await(cluster, CFS_S3_TAKE_OVER, request->abandon_key, &blobs))
		return CMD_FAIL;
	if (!request->json)
		printf("this cluster writes to the prefix again; %" PRIu64
		       " blobs are missing there%s\n",
		       blobs.damaged,
		       blobs.damaged ? ": follow their repair with claudefs health" : "");
	return CMD_OK;
}

static int run(const struct request *request, char *const *args)
{
	const enum cfs_s3_action action = request->action;
	const bool on_files = action >= CFS_S3_WHERE && action <= CFS_S3_UNPIN;
	struct s3_cluster cluster;
	const char *server;

	if (!request->json)
		terminal_wrap();
	server = cmd_find_cluster("s3", &request->access, args[0]);
	if (!server)
		return CMD_FAIL;
	if (on_files)
		return s3_files(action, args, request->json);
	if (s3_find_cluster(server, &cluster) || (action == CFS_S3_FLUSH && flush(&cluster)) ||
	    (action == CFS_S3_TAKE_OVER && take_over(&cluster, request)))
		return CMD_FAIL;
	return action == CFS_S3_STATUS || request->json ? show_status(&cluster, request->json) :
							  CMD_OK;
}

int cmd_s3(int argc, char **argv)
{
	/* These are in the order of enum cfs_s3_action. */
	static const struct cmd_action actions[] = {
		{ "status", "", 0, 1 },
		{ "flush", "", 0, 1 },
		{ "where", "", 1, CMD_ANY_NUMBER },
		{ "evict", "", 1, CMD_ANY_NUMBER },
		{ "pin", "", 1, CMD_ANY_NUMBER },
		{ "unpin", "", 1, CMD_ANY_NUMBER },
		{ "take-over", "force abandon-key", 0, 1 },
		{ 0 },
	};
	struct request request = { .action = CFS_S3_STATUS };
	const struct cmd_option options[] = {
		{ "json", .flag = &request.json },
		{ "force", .flag = &request.force },
		{ "abandon-key", .flag = &request.abandon_key },
		CMD_ACCESS_OPTIONS(&request.access),
		{ 0 },
	};
	const struct cmd_syntax syntax = { "s3", usage, options, .actions = actions };
	struct cmd_line line;

	if (argc > 1 && strcmp(argv[1], "restore") == 0)
		return s3_restore(argc - 1, argv + 1);
	line = cmd_parse(argc, argv, &syntax);
	request.action = CFS_S3_STATUS + line.action;
	return run(&request, line.operands);
}
