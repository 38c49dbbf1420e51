// SPDX-License-Identifier: MIT
/* promote.c - `claudefs mirror promote`. */
#include "mirror_config/summary.h"
#include "tools/claudefs/mirror/actions.h"
#include "tools/claudefs/mirror/tree.h"

#include <unistd.h>

struct promotion {
	const struct args *args;
	struct adoption adoption;
	const struct end *listed; /* whose snapshots are being listed */
	json_t *snapshots; /* the previous points, which now have names */
	json_t *empty; /* the paths of the members that have no complete round, or were removed */
};

static int note_previous(void *arg, const struct volume_row *row)
{
	const size_t prefix_len = strlen(CFS_MIRROR_PREVIOUS_PREFIX);
	struct promotion *p = arg;

	if (*row->path || strncmp(row->name, CFS_MIRROR_PREVIOUS_PREFIX, prefix_len) != 0)
		return 0;
	REPORT_TEXT *path = report_join(p->listed->path, CFS_SNAPDIR_NAME, row->name);
	json_t *snapshot = report_need(json_object());

	if (!p->args->json && !json_array_size(p->snapshots))
		puts("A file that was being moved between volumes may be only in these snapshots.\n"
		     "Delete them with rmdir once nobody misses a file:");
	if (!p->args->json)
		report_path(path);
	report_set_name(snapshot, "path", path);
	json_array_append_new(p->snapshots, snapshot);
	return 0;
}

static int list_previous(struct promotion *p, const struct end *end)
{
	p->listed = end;
	return volume_list(end->dir, &(struct volume_request){ .action = CFS_QUERY_SNAPSHOTS },
			   note_previous, p);
}

static int force_member(void *arg, struct end *member)
{
	struct promotion *p = arg;
	const bool was_replica = member->state.role == CFS_MIRROR_REPLICA;
	const int err = end_undo(member, CFS_MIRROR_FORCE);

	if (err && err != ENODATA)
		return err;
	if (was_replica && !member->state.base.serial)
		json_array_append_new(p->empty, json_string_nocheck(member->path));
	return list_previous(p, member);
}

/* It stays if it has snapshots. A replica leaves no record, so the other site keeps its volume. */
static void remove_empty(const char *path)
{
	MIRROR_END(member);

	if (end_open(&member, path))
		return;
	if (member.state.role != CFS_MIRROR_REPLICA) {
		rmdir(path);
		return;
	}
	const bool stays = end_undo(&member, CFS_MIRROR_DISCARD) ||
			   end_undo(&member, CFS_MIRROR_REVERT) || rmdir(path);

	args_fail(path, "warning: it has no complete round, %s",
		  stays ? "and stays an empty replica" : "so only the other site has it");
}

/* A top goes first, so that its agents leave the members alone. */
static int force(struct promotion *p, struct end *end)
{
	const int err = end_undo(end, CFS_MIRROR_FORCE);

	if (err || !end_is_top(end))
		return end_fail(end, err);
	const int code =
		end_fail(end, list_previous(p, end)) | tree_each_member(end, force_member, p);

	for (size_t i = json_array_size(p->empty); i; i--)
		remove_empty(json_string_value(json_array_get(p->empty, i - 1)));
	return code ? args_fail(end->path,
				"some volumes are not promoted yet: repeat the command") :
		      CMD_OK;
}

static int adopt_all(struct promotion *p, struct end *end)
{
	p->adoption.scope = ADOPT_ALL;
	const int code = end_fail(end, mirror_adopt(&p->adoption, end)) |
			 (end_is_top(end) ? tree_each_member(end, mirror_adopt, &p->adoption) : 0);

	if (!code && !p->adoption.has_failed)
		return CMD_OK;
	return args_fail(end->path,
			 "it is promoted, but lacks settings: repeat the command with --force");
}

/* The trash must be on before the first removal, whereas a quota could fail the last round. */
static int run(struct promotion *p, struct end *end)
{
	const bool was_replica = end->state.role == CFS_MIRROR_REPLICA;
	const bool only_adopts = end->state.role == CFS_MIRROR_PRIMARY && !end_is_top(end);
	int code = CMD_OK;

	p->adoption.scope = ADOPT_TRASH;
	if (was_replica)
		mirror_adopt(&p->adoption, end);
	if (!only_adopts)
		code = p->args->force ? force(p, end) :
					end_fail(end, end_change_role(end, CFS_ORDER_PROMOTE));
	if (end->state.role != CFS_MIRROR_PRIMARY)
		return code;
	code |= adopt_all(p, end);
	if (!code && end->state.orders & CFS_ORDER_ADOPT)
		code = end_fail(end, end_order(end, 0, CFS_ORDER_ADOPT));
	else if (only_adopts && !code && !p->adoption.adopted)
		return args_fail(end->path, "it is the primary already, and lacks no setting");
	end_query_status(end);
	if (code || !was_replica || p->args->json)
		return code;
	if (p->args->force)
		printf("Promoted with the data of %s, which is %s old.\n"
		       "When the former primary is back, run claudefs mirror resync there.\n",
		       report_time(end->status.data_ns).text, mirror_lag(end).text);
	puts("Snapshots, trash entries, layouts, pins and reservations stay at the other site.");
	return CMD_OK;
}

int mirror_promote(const struct args *args)
{
	json_auto_t *snapshots = report_need(json_array()), *empty = report_need(json_array());
	json_auto_t *omitted = report_need(json_array());
	struct promotion p = {
		.args = args, .adoption.omitted = omitted, .snapshots = snapshots, .empty = empty
	};
	MIRROR_END(end);
	const int err = end_open_whole(&end, args->path);

	if (err)
		return end_fail(&end, err);
	if (end.state.orders & CFS_ORDER_ADOPT && !args->force)
		return args_fail(end.path, CFS_MIRROR_UNFINISHED_TEXT);
	if (end.state.role == CFS_MIRROR_PRIMARY && !args->force)
		return args_fail(end.path,
				 "it is the primary already: promote applies to the replica");
	if (end.state.role == CFS_MIRROR_FROZEN && !args->force)
		return args_fail(
			end.path,
			"it is about to become the replica: wait, or use --force if the peer is lost");
	if (run(&p, &end))
		return CMD_FAIL;
	json_t *result = mirror_describe_with_flaws(&end);

	json_object_set(result, "snapshots", snapshots);
	json_object_set(result, "omitted_settings", omitted);
	return report_result(args, result, end.path);
}
