// SPDX-License-Identifier: MIT
/* cmd_quota.c - `claudefs quota`: the limits of directories, users and groups. */
#include "tools/claudefs/inode_number.h"
#include "tools/claudefs/volume/heirs.h"
#include "tools/claudefs/volume/parts.h"
#include "tools/claudefs/volume/place.h"
#include "tools/claudefs/volume/report.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static const char usage[] =
	"Usage: claudefs quota set DIR [WHOSE] [--bytes SIZE] [--inodes N]\n"
	"       claudefs quota get [DIR] [WHOSE]\n"
	"       claudefs quota ls [DIR]\n"
	"  set  limits what is below DIR, or what a user or group owns in the volume DIR.\n"
	"       0 or 'none' removes a limit. Only administrators set limits.\n"
	"  get  shows the usage and limits of DIR and of the limited directories above\n"
	"       it, or those of a user or group in the volume that contains DIR\n"
	"  ls   lists the limited directories at and below DIR, with what their trash\n"
	"       and snapshots hold, and the users and groups of DIR's volume\n"
	"WHOSE is --user USER, --group GROUP, or --default: each subdirectory of DIR\n"
	"that has no limit of its own.\n"
	"All take --json.\n";

enum kind { KIND_DIRECTORY, KIND_USER, KIND_GROUP, KIND_DEFAULT };

static const struct {
	const char *name;
	enum cfs_volume_action query, control;
} kinds[] = {
	[KIND_DIRECTORY] = { "directory", CFS_QUERY_LIMITS, CFS_CONTROL_LIMIT_DIR },
	[KIND_USER] = { "user", CFS_QUERY_USERS, CFS_CONTROL_LIMIT_USER },
	[KIND_GROUP] = { "group", CFS_QUERY_GROUPS, CFS_CONTROL_LIMIT_GROUP },
	[KIND_DEFAULT] = { "default", CFS_QUERY_SETTINGS, CFS_CONTROL_LIMIT_DEFAULT },
};

static bool is_owner(enum kind kind)
{
	return kind == KIND_USER || kind == KIND_GROUP;
}

struct listing {
	struct report report;
	enum kind kind;
	uint32_t id; /* of the user or group on the command line */
	const struct parts_kept *kept; /* for `ls` */
	bool incomplete; /* The usage lacks a volume, which has been reported. */
};

/* False after a message. */
static bool begin(const struct args *args, struct listing *ret_listing)
{
	static const struct table_column columns[] = {
		{ "KIND", 9, TABLE_LEFT },
		{ "SIZE", 10, TABLE_RIGHT },
		{ "LIMIT", 10, TABLE_RIGHT },
		{ "INODES", 10, TABLE_RIGHT },
		{ "LIMIT", 10, TABLE_RIGHT },
		{ "NAME", 0, TABLE_PATH },
		{ 0 },
	};

	*ret_listing = (struct listing){
		.report = { .args = args, .key = "quotas", .columns = columns },
		.kind = args->user	 ? KIND_USER :
			args->group	 ? KIND_GROUP :
			args->is_default ? KIND_DEFAULT :
					   KIND_DIRECTORY,
	};
	if (!!args->user + !!args->group + args->is_default > 1) {
		args_misuse("give either --user or --group or --default");
		return false;
	}
	return !is_owner(ret_listing->kind) ||
	       args_owner(args->user ? args->user : args->group, !args->user, &ret_listing->id);
}

static void print(struct listing *l, const char *path, const struct volume_row *row)
{
	const struct cfs_quota_info *info = &row->info.quota;
	const bool has_kept = l->kept && l->kind == KIND_DIRECTORY;
	const uint64_t trash_bytes =
		has_kept ? info->trash_bytes + parts_sum_at(l->kept->trash_bytes, row->path) : 0;
	const uint64_t snapshot_bytes =
		has_kept ? parts_sum_at(l->kept->snapshot_bytes, row->path) : 0;
	struct cell owner = { "" }, inodes = { "-" };

	if (is_owner(l->kind))
		owner = report_owner((uint32_t)info->id, l->kind == KIND_GROUP);
	if (l->report.args->json) {
		json_t *object =
			json_pack("{s:s,s:I,s:I,s:I,s:I}", "kind", kinds[l->kind].name, "bytes",
				  (json_int_t)info->bytes, "inodes", (json_int_t)info->inodes,
				  "limit_bytes", (json_int_t)info->limit_bytes, "limit_inodes",
				  (json_int_t)info->limit_inodes);

		if (is_owner(l->kind))
			json_object_update_new(object,
					       json_pack("{s:I,s:s}", "id", (json_int_t)info->id,
							 "name", owner.text));
		if (has_kept)
			json_object_update_new(object,
					       json_pack("{s:I,s:I}", "trash_bytes",
							 (json_int_t)trash_bytes, "snapshot_bytes",
							 (json_int_t)snapshot_bytes));
		report_json(&l->report, object, path);
		return;
	}
	if (info->limit_inodes)
		snprintf(inodes.text, sizeof(inodes.text), "%" PRIu64, info->limit_inodes);
	const struct cell trash = has_kept ? cell_bytes(trash_bytes) : (struct cell){ "-" };
	const struct cell snapshots = has_kept ? cell_bytes(snapshot_bytes) : (struct cell){ "-" };

	REPORT_ROW(&l->report, is_owner(l->kind) ? NULL : path, kinds[l->kind].name,
		   cell_bytes(info->bytes).text,
		   info->limit_bytes ? cell_bytes(info->limit_bytes).text : "-",
		   cell_number(info->inodes).text, inodes.text, l->kept ? trash.text : owner.text,
		   snapshots.text, owner.text);
}

static int take_own_usage(void *arg, const struct volume_row *row)
{
	struct cfs_quota_info *info = arg;

	if (*row->path)
		return 0;
	*info = row->info.quota;
	return ECANCELED;
}

/* A quota's shard knows the usage of the whole tree. Without a quota, each part has to be asked. */
static int print_directory(struct listing *l, int dir, const char *path, struct volume_totals t)
{
	const bool is_limited = t.limit_bytes || t.limit_inodes;
	struct volume_request limits = { .action = CFS_QUERY_LIMITS };
	struct parts parts = { .top = dir, .path = path };
	struct volume_row row = { .flags = 0 };
	struct stat st;
	int err = t.junctions && !is_limited ? parts_totals(&parts, &t, NULL) : 0;

	row.info.quota = (struct cfs_quota_info){ .bytes = t.bytes + t.detached_bytes,
						  .inodes = t.files + t.dirs + t.detached_inodes,
						  .limit_bytes = t.limit_bytes,
						  .limit_inodes = t.limit_inodes };
	if (t.junctions && is_limited) {
		limits.args.list.cursor = inode_stat(dir, "", &st, 0) ? 0 : st.st_ino;
		err = volume_list(dir, &limits, take_own_usage, &row.info.quota);
	}
	if (err && err != ECANCELED)
		return err;
	l->incomplete |= parts.incomplete;
	print(l, path, &row);
	return 0;
}

/* Up to the root of the mount. */
static void print_ancestors(struct listing *l, const char *start)
{
	REPORT_TEXT *path = realpath(start, NULL);
	struct stat first, st;

	if (!path || stat(path, &first))
		return;
	while (place_ascend(path)) {
		struct volume_totals totals;
		VOLUME_FD dir = -1;

		if (stat(path, &st) || st.st_dev != first.st_dev)
			return;
		if (!volume_open(path, &dir) && !volume_totals(dir, false, &totals) &&
		    (totals.limit_bytes || totals.limit_inodes))
			l->incomplete |= args_status(path, print_directory(l, dir, path, totals));
	}
}

static int print_row(void *arg, const struct volume_row *row)
{
	struct listing *l = arg;
	REPORT_TEXT *path = report_row_path(l->report.args->path, row, false);

	print(l, path, row);
	return 0;
}

static int print_if_wanted(void *arg, const struct volume_row *row)
{
	const struct listing *l = arg;

	if (row->info.quota.id == l->id)
		print_row(arg, row);
	return ECANCELED;
}

/* The server leaves out both an owner without files, and one that the caller may not see. */
static int print_owner(struct listing *l, int dir)
{
	const struct volume_request request = { .action = kinds[l->kind].query,
						.args.list.cursor = l->id };
	const int err = volume_list(dir, &request, print_if_wanted, l);

	if ((err && err != ECANCELED) || l->report.rows)
		return l->report.rows ? 0 : err;
	if (geteuid() && (l->kind == KIND_USER ? l->id != geteuid() :
						 l->id != getegid() && !group_member(l->id)))
		return EACCES;
	return print_row(
		l, &(const struct volume_row){ .info.quota.id = l->id, .path = "", .name = "" });
}

static int print_if_limited(void *arg, const struct volume_row *row)
{
	const struct cfs_settings_info *settings = &row->info.settings;
	struct volume_row shown = *row;

	shown.info.quota = (struct cfs_quota_info){ .limit_bytes = settings->default_bytes,
						    .limit_inodes = settings->default_inodes };
	return settings->default_bytes || settings->default_inodes ? print_row(arg, &shown) : 0;
}

static int print_default(struct listing *l, int dir)
{
	const struct volume_request request = { .action = CFS_QUERY_SETTINGS,
						.args.settings.only_top = true };

	return volume_list(dir, &request, print_if_limited, l);
}

static int get(const struct args *args)
{
	struct volume_totals totals;
	struct listing l;
	VOLUME_FD dir = -1;
	int err;

	if (!begin(args, &l))
		return CMD_USAGE;
	err = volume_open(args->path, &dir);
	if (!err)
		err = volume_totals(dir, true, &totals);
	if (!err && l.kind != KIND_DIRECTORY)
		err = is_owner(l.kind) ? print_owner(&l, dir) : print_default(&l, dir);
	else if (!err)
		err = print_directory(&l, dir, args->path, totals);
	if (err)
		return args_status(args->path, err);
	if (l.kind == KIND_DIRECTORY)
		print_ancestors(&l, args->path);
	report_end(&l.report);
	return l.incomplete ? CMD_FAIL : CMD_OK;
}

static int list(const struct args *args)
{
	static const struct table_column columns[] = {
		{ "KIND", 9, TABLE_LEFT },
		{ "SIZE", 10, TABLE_RIGHT },
		{ "LIMIT", 10, TABLE_RIGHT },
		{ "INODES", 10, TABLE_RIGHT },
		{ "LIMIT", 10, TABLE_RIGHT },
		{ "TRASH", 10, TABLE_RIGHT | TABLE_OPTIONAL },
		{ "SNAPSHOTS", 10, TABLE_RIGHT | TABLE_OPTIONAL },
		{ "NAME", 0, TABLE_PATH },
		{ 0 },
	};
	struct parts_kept kept = { 0 };
	struct volume_totals totals;
	struct listing l;
	VOLUME_FD dir = -1;
	int err = volume_open(args->path, &dir);
	struct parts parts = { .top = dir, .path = args->path };

	begin(args, &l);
	l.report.columns = columns;
	l.kept = &kept;
	if (!err)
		err = volume_totals(dir, true, &totals);
	if (!err)
		err = parts_kept(&parts, &kept);
	if (!err)
		err = parts_list(&parts, CFS_QUERY_LIMITS, print_row, &l);
	json_decref(kept.snapshot_bytes);
	json_decref(kept.trash_bytes);
	l.kind = KIND_DEFAULT;
	if (!err)
		err = parts_list_defaults(&parts, print_if_limited, &l);
	for (l.kind = KIND_USER; !err && l.kind <= KIND_GROUP; l.kind++)
		err = volume_list(dir,
				  &(const struct volume_request){ .action = kinds[l.kind].query },
				  print_row, &l);
	if (err == EACCES &&
	    l.kind > KIND_USER) /* the client is confined to a part of the volume */
		err = 0;
	if (!err)
		report_end(&l.report);
	return !err && parts.incomplete ? CMD_FAIL : args_status(args->path, err);
}

static bool parse_limits(const struct args *args, struct volume_request *request)
{
	request->args.limit.bytes = args->bytes ? 0 : CFS_LIMIT_KEEP;
	request->args.limit.inodes = args->inodes ? 0 : CFS_LIMIT_KEEP;
	if (!args->bytes && !args->inodes) {
		args_misuse("give --bytes, --inodes or both");
		return false;
	}
	return (!args->bytes || strcmp(args->bytes, "none") == 0 ||
		args_size("--bytes", args->bytes, &request->args.limit.bytes)) &&
	       (!args->inodes || strcmp(args->inodes, "none") == 0 ||
		args_number("--inodes", args->inodes, INT64_MAX, &request->args.limit.inodes));
}

static bool sets_limit(const struct volume_request *request)
{
	const uint64_t bytes = request->args.limit.bytes, inodes = request->args.limit.inodes;

	return (bytes && bytes != CFS_LIMIT_KEEP) || (inodes && inodes != CFS_LIMIT_KEEP);
}

static void warn_of_nested_volumes(int dir, const char *path)
{
	struct volume_totals totals;

	if (!volume_totals(dir, false, &totals) && totals.volumes)
		args_fail(path, "warning: the limit does not cover the volumes below it: "
				"limit each of those");
}

static int set(const struct args *args)
{
	struct volume_request request = { 0 };
	struct listing l;
	VOLUME_FD dir = -1;
	int err;

	if (!begin(args, &l) || !parse_limits(args, &request))
		return CMD_USAGE;
	request.action = kinds[l.kind].control;
	request.args.limit.owner = l.id;
	err = volume_open(args->path, &dir);
	if (!err)
		err = l.kind == KIND_DEFAULT ? heirs_set(dir, args->path, &request) :
					       volume_control(dir, &request, NULL);
	if (err == EINVAL && is_owner(l.kind))
		return args_fail(
			args->path,
			"user and group limits apply to a volume: name its root, or run claudefs volume create");
	if (err == EMLINK)
		return args_fail(args->path, "a volume has at most %u user and group limits",
				 CFS_OWNER_LIMITS_MAX);
	if (err == EBUSY)
		return args_fail(args->path, "it is being converted to a volume: try again later");
	if (!err && is_owner(l.kind) && sets_limit(&request))
		warn_of_nested_volumes(dir, args->path);
	return err || !args->json ? args_admin_status(args->path, err) : get(args);
}

int cmd_quota(int argc, char **argv)
{
	static const struct action actions[] = {
		{ "set", set, "bytes inodes user group default", 1, 1 },
		{ "get", get, "user group default", 0, 1 },
		{ "ls", list, "", 0, 1 },
	};

	return args_run(argc, argv, usage, actions, CFS_ARRAY_SIZE(actions));
}
