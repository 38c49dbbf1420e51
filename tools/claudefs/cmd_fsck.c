/* SPDX-License-Identifier: MIT */
/* cmd_fsck.c - `claudefs fsck --config FILE`: its options and output. Exit codes are fsck(8)'s. */
#include "cmd.h"
#include "access.h"
#include "options.h"
#include "cmd_offline.h"
#include "progress.h"

#include <inttypes.h>
#include <jansson.h>
#include <unistd.h>

#define FSCK_OK 0
#define FSCK_FIXED 1
#define FSCK_ERRORS 4
#define FSCK_OPERATIONAL 8
#define FSCK_USAGE 16

struct output {
	json_t *findings; /* NULL without --json */
	struct progress bar;
};

static void on_finding(void *arg, enum cfs_fsck_finding kind, const char *text)
{
	static const char *const kinds[] = { [CFS_FSCK_ERROR] = "error",
					     [CFS_FSCK_FIXED] = "fixed",
					     [CFS_FSCK_NOTE] = "note" };
	struct output *out = arg;

	progress_hide(&out->bar);
	if (out->findings)
		json_array_append_new(out->findings,
				      json_pack("{s:s, s:s}", "kind", kinds[kind], "text", text));
	else
		printf("%s: %s\n", kinds[kind], text);
}

static void on_progress(void *arg, enum cfs_fsck_stage stage, uint64_t done, uint64_t total)
{
	struct output *out = arg;

	if (out->findings)
		return;
	switch (stage) {
	case CFS_FSCK_SCANNING:
		progress_update(&out->bar, done, total);
		break;
	case CFS_FSCK_SCANNED:
		progress_hide(&out->bar);
		out->bar.start_ns = 0;
		break;
	case CFS_FSCK_DELETING:
		fprintf(stderr, "claudefs fsck: %" PRIu64 " of %" PRIu64 " objects deleted\n", done,
			total);
		break;
	}
}

static void print_totals(const struct cfs_fsck_totals *t, json_t *findings)
{
	const uint64_t *count = t->findings;
	char uuid[37];
	json_t *root;

	cmd_print_uuid(uuid, t->cluster);
	if (!findings) {
		printf("cluster %s: %" PRIu64 " objects, %" PRIu64 " extents: %" PRIu64
		       " errors, %" PRIu64 " fixed\n",
		       uuid, t->objects, t->extents, count[CFS_FSCK_ERROR], count[CFS_FSCK_FIXED]);
		return;
	}
	root = json_pack("{s:i, s:s, s:I, s:I, s:I, s:I, s:I, s:I, s:O}", "schema", 1, "cluster",
			 uuid, "objects", (json_int_t)t->objects, "extents", (json_int_t)t->extents,
			 "errors", (json_int_t)count[CFS_FSCK_ERROR], "fixed",
			 (json_int_t)count[CFS_FSCK_FIXED], "notes",
			 (json_int_t)count[CFS_FSCK_NOTE], "unreferenced_objects",
			 (json_int_t)t->unreferenced_objects, "findings", findings);
	json_dumpf(root, stdout, JSON_INDENT(2) | JSON_PRESERVE_ORDER);
	putchar('\n');
	json_decref(root);
}

static int run(const struct cfs_fsck_params *params, json_t *findings)
{
	struct cfs_fsck_totals totals;
	const int rc = cfs_offline_fsck(params, &totals);

	if (rc && rc != -EUCLEAN)
		return FSCK_OPERATIONAL;
	print_totals(&totals, findings);
	if (rc || totals.findings[CFS_FSCK_ERROR])
		return FSCK_ERRORS;
	return totals.findings[CFS_FSCK_FIXED] ? FSCK_FIXED : FSCK_OK;
}

static const char usage[] =
	"Usage: claudefs fsck [--repair [--accept-rollback]] [--no-s3|--read-s3] [--json]\n"
	"           [--config FILE]\n"
	"Checks the data of a server that is not running.\n"
	"  --config   its configuration (default: " CMD_DEFAULT_CONFIG ")\n"
	"  --repair   fix the errors that have an unambiguous repair\n"
	"  --accept-rollback  use a journal that is older than the other disks or the\n"
	"             state directory of a single server, and delete all data written\n"
	"             since\n"
	"  --no-s3    do not check the blobs in S3\n"
	"  --read-s3  also download all data in S3 and verify its checksums\n"
	"Exits 0 clean, 1 errors corrected, 4 errors left, 8 operational error, 16 usage\n"
	"error.\n";

int cmd_fsck(int argc, char **argv)
{
	struct output out = { .findings = NULL };
	struct cfs_config cfg;
	struct cfs_fsck_params f = { .console = cmd_console("fsck"),
				     .config = &cfg,
				     .finding = on_finding,
				     .progress = on_progress,
				     .arg = &out };
	const char *config = NULL;
	bool json = false;
	const struct cmd_option options[] = {
		{ "config", .letter = 'c', .text = &config },
		{ "repair", .flag = &f.repair },
		{ "accept-rollback", .flag = &f.accept_rollback },
		{ "no-s3", .flag = &f.no_s3 },
		{ "read-s3", .flag = &f.read_s3 },
		{ "json", .flag = &json },
		{ 0 },
	};
	const struct cmd_syntax syntax = { "fsck", usage, options, .usage_status = FSCK_USAGE };
	int rc;

	cmd_parse(argc, argv, &syntax);
	if (f.no_s3 && f.read_s3)
		return cmd_misuse(&syntax, "give either --no-s3 or --read-s3");
	if (f.accept_rollback && !f.repair)
		return cmd_misuse(&syntax, "--accept-rollback needs --repair");
	if (!config && access(CMD_DEFAULT_CONFIG, F_OK) && errno == ENOENT)
		return cmd_misuse(&syntax, "there is no " CMD_DEFAULT_CONFIG ": give --config");
	config = config ?: CMD_DEFAULT_CONFIG;
	cfs_log_init("claudefs fsck", NULL, CFS_LOG_ERR);
	out.findings = json ? json_array() : NULL;
	rc = cmd_load_config_to_write("fsck", config, &cfg) ? FSCK_OPERATIONAL :
							      run(&f, out.findings);
	json_decref(out.findings);
	cfs_config_free(&cfg);
	return rc;
}
