// SPDX-License-Identifier: MIT
/* heirs.c - see heirs.h. */
#include "tools/claudefs/volume/heirs.h"

#include "tools/claudefs/volume/parts.h"
#include "tools/claudefs/volume/report.h"

#include <claudefs/wire_pack.h>
#include <string.h>

struct survey {
	const char *path;
	const struct volume_request *request;
};

static void tell(const struct survey *survey, const struct volume_row *row, const char *text)
{
	REPORT_TEXT *path = report_row_path(survey->path, row, false);

	(void)args_fail(path, "%s", text);
}

static bool differs(uint64_t limit, uint64_t wanted)
{
	return wanted != CFS_LIMIT_KEEP && limit != wanted;
}

static bool exceeds(uint64_t usage, uint64_t limit)
{
	return limit && usage > limit;
}

static bool is_subdirectory(const struct volume_row *row)
{
	return *row->path && !strchr(row->path, '/');
}

static bool has_other_limit(const struct survey *survey, const struct cfs_quota_info *quota)
{
	const struct cfs_limit_args *limit = &survey->request->args.limit;

	return differs(quota->limit_bytes, limit->bytes) ||
	       differs(quota->limit_inodes, limit->inodes);
}

static int check_limit(void *arg, const struct volume_row *row)
{
	const struct cfs_quota_info *quota = &row->info.quota;

	if (!is_subdirectory(row))
		return 0;
	if (has_other_limit(arg, quota))
		tell(arg, row, "skipped: it keeps its own quota");
	else if (exceeds(quota->bytes, quota->limit_bytes) ||
		 exceeds(quota->inodes, quota->limit_inodes))
		tell(arg, row, "warning: it is over its new limit, so nothing more fits there");
	return 0;
}

/* Why the volume is worth a line, or NULL. */
static const char *remark_on(const struct survey *survey, const struct volume_row *row)
{
	const union cfs_volume_args *args = &survey->request->args;
	const struct cfs_quota_info *quota = &row->info.quota;

	switch (survey->request->action) {
	case CFS_CONTROL_TRASH:
		return row->info.volume.trash_s == args->trash.keep_s ?
			       nullptr :
			       "skipped: it keeps its own setting of the trash, or that of a volume above";
	case CFS_CONTROL_NOWSYNC:
		if (!(row->flags & CFS_ROW_NOWSYNC) != !args->nowsync.enable)
			return "skipped: it keeps its own setting of nowsync, or that of a volume above";
		return args->nowsync.enable ? "this volume is nowsync too" : nullptr;
	case CFS_CONTROL_PACK:
		return args->pack.enable && !(row->flags & CFS_ROW_PACKED) ?
			       "skipped: packing was turned off there" :
			       nullptr;
	default: /* check_limit() sees those with a limit */
		return is_subdirectory(row) && !quota->limit_bytes && !quota->limit_inodes &&
				       has_other_limit(survey, quota) ?
			       "skipped: it stays without a quota" :
			       nullptr;
	}
}

static int check_volume(void *arg, const struct volume_row *row)
{
	const char *remark = *row->path ? remark_on(arg, row) : nullptr;

	if (remark)
		tell(arg, row, remark);
	return 0;
}

static int check_packed(void *arg, const struct volume_row *row)
{
	if (!cfs_is_inherited(row->flags, CFS_SETTING_PACK))
		tell(arg, row, "skipped: packing was turned on there");
	return 0;
}

int heirs_set(int dir, const char *path, const struct volume_request *request)
{
	struct parts parts = { .top = dir, .path = path };
	struct survey survey = { path, request };
	int err = volume_control(dir, request, nullptr);

	if (err)
		return err;
	if (request->action == CFS_CONTROL_PACK && !request->args.pack.enable)
		err = parts_list(&parts, CFS_QUERY_PACKED, check_packed, &survey);
	else
		err = parts_list(&parts, CFS_QUERY_VOLUMES, check_volume, &survey);
	if (!err && request->action == CFS_CONTROL_LIMIT_DEFAULT)
		err = parts_list(&parts, CFS_QUERY_LIMITS, check_limit, &survey);
	if (err)
		(void)args_fail(path,
				"warning: it is set, but the volumes below cannot be listed: %s",
				args_explain(err));
	return 0;
}
