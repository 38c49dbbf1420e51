// SPDX-License-Identifier: MIT
/* cmd_mirror.c - `claudefs mirror`: the table of actions, and those that give orders. */
#include "tools/claudefs/mirror/actions.h"
#include "tools/claudefs/mirror/tree.h"

static const char usage[] =
	"Usage: claudefs mirror add --replica --address HOST[:PORT][,...] DIR >TOKENFILE\n"
	"       claudefs mirror add --to TOKENFILE [SETTING]... DIR\n"
	"       claudefs mirror set SETTING... DIR\n"
	"       claudefs mirror ls|status [DIR]\n"
	"       claudefs mirror sync [--restart] DIR\n"
	"       claudefs mirror pause|resync DIR\n"
	"       claudefs mirror promote|remove|resume [--force] DIR\n"
	"Mirrors a volume, or a directory of volumes, to another cluster. Both sites run\n"
	"claudefs-mirror(8).\n"
	"  add      makes an empty replica and prints its token, or mirrors DIR to that\n"
	"           replica\n"
	"  sync     waits for a new round; --restart gives up an unfinished one first\n"
	"  promote  makes the replica the primary, with its settings; --force does not\n"
	"           wait for the latest changes\n"
	"  resync   makes DIR the replica after a conflict, and keeps its files in a\n"
	"           snapshot\n"
	"  remove   makes this end an ordinary volume; a replica needs --force\n"
	"  resume   ends a pause; --force lets a restored cluster take the original's\n"
	"           place\n"
	"All actions take --json. Settings:\n"
	"  --interval TIME                 between rounds (default 1m)\n"
	"  --bandwidth SIZE                per second (default 0: no limit)\n"
	"  --uid-map FILE, --gid-map FILE  lines of: first ID here, first ID there, count\n"
	"  --address HOST[:PORT][,...]     of the second site's agents (default port\n"
	"                                  9530)\n";

struct newest_snapshot {
	uint64_t id;
	bool incomplete;
	char name[CFS_NAME_MAX + 1];
};

/* mirror_describe() has read the mark. */
static void warn_if_incomplete(const struct end *end)
{
	if (end->incomplete)
		args_fail(
			end->path,
			"warning: the last round is incomplete, and may lack writes of a stalled client");
}

json_t *mirror_describe_with_flaws(struct end *end)
{
	json_t *result;

	fflush(stdout);
	result = mirror_describe(end);
	warn_if_incomplete(end);
	mirror_report_flaws(end, FLAWS_WARN, result);
	return result;
}

static int restart_member(void *arg, struct end *member)
{
	(void)arg;
	return member->state.next.serial ? end_order(member, CFS_ORDER_RESTART, 0) : 0;
}

static int sync_now(const struct args *args)
{
	MIRROR_END(end);
	int err = end_open_whole(&end, args->path);

	if (!err && args->restart && end_is_top(&end) &&
	    tree_each_member(&end, restart_member, NULL))
		return CMD_FAIL;
	if (!err)
		err = end_sync(&end, args->restart);
	return err ? end_fail(&end, err) :
		     report_result(args, mirror_describe_with_flaws(&end), end.path);
}

static int pause_end(const struct args *args)
{
	MIRROR_END(end);
	int err = end_open_whole(&end, args->path);

	if (!err)
		err = end_order(&end, CFS_ORDER_PAUSE, CFS_ORDER_PROMOTE | CFS_ORDER_RESYNC);
	return mirror_result(args, &end, err);
}

static int resume_member(void *arg, struct end *member)
{
	(void)arg;
	return member->state.orders & CFS_ORDER_RESTORED ?
		       end_order(member, 0, CFS_ORDER_RESTORED) :
		       0;
}

static int resume_end(const struct args *args)
{
	MIRROR_END(end);
	int err = end_open(&end, args->path);

	if (!err && end.state.orders & CFS_ORDER_RESTORED && (!args->force || end.config.local))
		err = EKEYREVOKED;
	if (!err && args->force && end_is_top(&end) && tree_each_member(&end, resume_member, NULL))
		return CMD_FAIL;
	if (!err)
		err = end_order(&end, 0, CFS_ORDER_PAUSE | CFS_ORDER_RESTORED);
	return mirror_result(args, &end, err);
}

struct removal {
	bool force;
	uint64_t members;
};

static int release(struct end *end)
{
	const int err = end->state.role == CFS_MIRROR_REPLICA ?
				mirror_adopt(&(struct adoption){ .scope = ADOPT_LIFTED }, end) :
				0;

	return err ?: end_undo(end, CFS_MIRROR_REMOVE);
}

static int remove_member(void *arg, struct end *member)
{
	struct removal *removal = arg;

	removal->members++;
	return member->state.role == CFS_MIRROR_REPLICA && !removal->force ? EROFS :
									     release(member);
}

/* A top goes first, which stops its agents. Repeating the command finds the members that are left. */
static int remove_end(const struct args *args)
{
	struct removal removal = { .force = args->force };
	MIRROR_END(end);
	int err = end_open(&end, args->path);

	if (!err && end.state.role == CFS_MIRROR_REPLICA && !args->force)
		return args_fail(
			end.path,
			"a removed replica can never rejoin its mirror: use promote to fail over, or --force");
	removal.force |= !err;
	if (!err)
		err = release(&end);
	if ((err == ENOKEY || (!err && end_is_top(&end))) &&
	    tree_each_member(&end, remove_member, &removal))
		return CMD_FAIL;
	return err && !removal.members ? end_fail(&end, err) :
					 report_result(args, json_object(), end.path);
}

static int note_snapshot(void *arg, const struct volume_row *row)
{
	struct newest_snapshot *newest = arg;

	if (!*row->path && row->info.snapshot.epoch > newest->id &&
	    strncmp(row->name, CFS_MIRROR_RESYNC_PREFIX, strlen(CFS_MIRROR_RESYNC_PREFIX)) == 0) {
		newest->id = row->info.snapshot.epoch;
		newest->incomplete = row->flags & CFS_ROW_INCOMPLETE;
		snprintf(newest->name, sizeof(newest->name), "%s", row->name);
	}
	return 0;
}

static int yield(struct end *end, struct newest_snapshot *saved)
{
	const struct volume_request request = { .action = CFS_QUERY_SNAPSHOTS };
	int err = volume_list(end->dir, &request, note_snapshot, saved);

	saved->name[0] = '\0';
	if (!err)
		err = end_change_role(end, CFS_ORDER_RESYNC);
	return err ? err : volume_list(end->dir, &request, note_snapshot, saved);
}

/* The agents resync the members that are primaries at both sites by themselves. */
static int resync_member(void *arg, struct end *member)
{
	(void)arg;
	return member->state.role == CFS_MIRROR_REPLICA && *member->error ?
		       end_order(member, CFS_ORDER_RESYNC, 0) :
		       0;
}

static int resync(const struct args *args)
{
	struct newest_snapshot saved = { .id = 0 };
	MIRROR_END(end);
	int err = end_open_whole(&end, args->path);
	json_t *result;

	if (!err)
		err = yield(&end, &saved);
	if (*saved.name && !args->json) {
		printf("This end is now the replica. Its divergent changes are in the snapshot ");
		report_path(saved.name);
		fflush(stdout);
	}
	if (*saved.name && saved.incomplete)
		report_incomplete(saved.name);
	if (!err && end_is_top(&end)) {
		if (!args->json)
			puts("Each volume with divergent changes gets a snapshot of its own: see claudefs snapshot ls.");
		tree_each_member(&end, resync_member, NULL);
	}
	if (!err)
		err = end_sync(&end, false);
	if (err)
		return end_fail(&end, err);
	result = mirror_describe(&end);
	warn_if_incomplete(&end);
	report_set_name(result, "snapshot", saved.name);
	return report_result(args, result, end.path);
}

int cmd_mirror(int argc, char **argv)
{
	static const struct action actions[] = {
		{ "add", mirror_add, "replica to address interval bandwidth uid-map gid-map", 1,
		  1 },
		{ "set", mirror_set, "address interval bandwidth uid-map gid-map", 1, 1 },
		{ "ls", mirror_list, "", 0, 1 },
		{ "status", mirror_status, "", 0, 1 },
		{ "sync", sync_now, "restart", 1, 1 },
		{ "pause", pause_end, "", 1, 1 },
		{ "resume", resume_end, "force", 1, 1 },
		{ "remove", remove_end, "force", 1, 1 },
		{ "promote", mirror_promote, "force", 1, 1 },
		{ "resync", resync, "", 1, 1 },
	};

	return args_run(argc, argv, usage, actions, CFS_ARRAY_SIZE(actions));
}
