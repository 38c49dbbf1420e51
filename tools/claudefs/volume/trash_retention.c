// SPDX-License-Identifier: MIT
/*
 * trash_retention.c - a removed volume on another shard has no junction any more, so no setting
 * reaches it by itself. Its entry in the trash leads there.
 */
#include "tools/claudefs/volume/place.h"
#include "tools/claudefs/volume/trash.h"

#include <string.h>

struct passing {
	uint64_t seconds;
	const struct trash_scope *top, *scope;
	json_t *independent; /* Its keys are the paths of volumes with a setting of their own. */
};

/* Nested volumes come first, because a shorter time may take the entries that lead to them. */
static int follow(void *arg, const struct volume_row *row)
{
	const struct passing *p = arg;
	const uint64_t root = row->info.trash_entry.junction_root;
	const struct volume_request nested = {
		.action = CFS_QUERY_REMOVED_TRASH,
		.args.trash_list = { .removed_root = root,
				     .follows_volumes = true,
				     .only_volumes = true },
	};
	const struct volume_request set = {
		.action = CFS_CONTROL_REMOVED_TRASH,
		.args.trash = { .removed_root = root, .keep_s = p->seconds },
	};
	const int err = removed_list(p->scope->top, &nested, follow, arg) ?:
				volume_control(p->scope->top, &set, nullptr);

	return removed_is_unreachable(err) ? 0 : err;
}

static bool is_heir(const struct passing *p, const struct trash_scope *scope)
{
	REPORT_TEXT *path = report_need(strdup(scope->real));

	if (!cfs_is_inherited(scope->totals.flags, CFS_SETTING_TRASH))
		json_object_set_new_nocheck(p->independent, path, json_true());
	while (!json_object_get(p->independent, path))
		if (!place_ascend(path))
			return true;
	return false;
}

static int pass_on(void *arg, const struct trash_scope *scope, const char *)
{
	const struct volume_request request = { .action = CFS_QUERY_TRASH,
						.args.trash_list = { .follows_volumes = true,
								     .only_volumes = true } };
	struct passing *p = arg;

	p->scope = scope;
	if ((scope != p->top && !is_heir(p, scope)) ||
	    !(scope->totals.flags & CFS_TOTALS_MAY_HAVE_REMOVED))
		return EALREADY;
	return volume_list(scope->top, &request, follow, p) ?: EALREADY;
}

int trash_pass_retention(const struct args *args, uint64_t seconds)
{
	json_auto_t *independent = report_need(json_object());
	TRASH_SCOPE(top);
	struct passing p = { seconds, &top, .independent = independent };

	return trash_scope_open(args, &top) ?: trash_scope_visit(args, &top, pass_on, &p);
}
