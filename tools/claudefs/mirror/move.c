// SPDX-License-Identifier: MIT
/*
 * move.c - `claudefs volume move`: mirrors a volume to a sibling on another shard, promotes that,
 * exchanges their names, and discards the original.
 *
 * The two ends record how far a move has got, so repeating the command continues it. Side 0 is the
 * original. Only a replica is ever discarded, and only while the other end is the primary.
 */
#include "tools/claudefs/mirror/move.h"

#include "base/escape.h"
#include "base/hash.h"
#include "tools/claudefs/access.h"
#include "tools/claudefs/inode_number.h"
#include "tools/claudefs/mirror/tree.h"
#include "tools/claudefs/nfs/nfs_mark.h"
#include "tools/claudefs/s3/s3_verbs.h"
#include "tools/claudefs/volume/create.h"
#include "tools/claudefs/volume/place.h"
#include "tools/claudefs/volume/report.h"

#include <claudefs/ioctl.h>
#include <claudefs/wire_shard.h>
#include <fcntl.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define INTERVAL_SECONDS 86400u /* the command asks for each round */

struct move {
	const struct args *args;
	const struct place *place;
	uint64_t shard;
	char spare_name[32], spare_path[PATH_MAX];
	/* At the path, and beside it. Their id is 0 unless they are ends. */
	struct end named, spare;
};

static uint64_t root_of(const struct end *end)
{
	struct stat st;

	return inode_stat(end->dir, "", &st, 0) ? 0 : st.st_ino;
}

static int reopen(const struct move *m, const char *name, const char *path, struct end *end)
{
	int err;

	end_close(end);
	*end = (struct end){ .path = path,
			     .dir = openat(m->place->dir, name,
					   O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC) };
	err = end->dir < 0 ? errno : end_query(end);
	return end_fail(end, err == ENOKEY || (err == ENOENT && end == &m->spare) ? 0 : err);
}

static int look(struct move *m)
{
	if (reopen(m, m->place->name, m->args->path, &m->named) ||
	    reopen(m, m->spare_name, m->spare_path, &m->spare))
		return CMD_FAIL;
	if (m->named.state.orders & CFS_ORDER_NESTING)
		return args_fail(m->args->path,
				 "it is mirrored with the volumes in it: only those can move");
	if (end_is_member(&m->named)) { /* it leaves its tree when it becomes the end of a move */
		m->named.config.member = m->named.state.id;
		m->named.state = (struct cfs_mirror){ .id = 0 };
	}
	if (m->named.state.id && !m->named.config.local)
		return args_fail(m->args->path, "it is mirrored: run claudefs mirror remove first");
	if (m->spare.state.id && m->spare.state.id != m->named.state.id)
		return args_fail(
			m->spare_path,
			"it is left from another move: check it, and remove its mirror and itself");
	return CMD_OK;
}

/* ---- starting ---- */

static int check_history(const struct move *m, const struct volume_totals *totals)
{
	const int err = move_check_snapshots(m->named.dir);

	if (err == ENOTEMPTY && totals->junctions)
		return args_fail(
			m->args->path,
			"its snapshots cannot be moved: --force deletes them, also in the volumes below that they cover");
	if (err == ENOTEMPTY || (!err && totals->trash_entries))
		return args_fail(
			m->args->path,
			"its snapshots and trash cannot be moved: --force deletes them afterwards");
	return args_status(m->args->path, err);
}

/* The totals count each clone in full, as the copy will store it. */
static int check_space(const struct move *m, const struct volume_totals *totals)
{
	struct statvfs fs;
	uint64_t free_bytes;

	if (fstatvfs(m->place->dir, &fs))
		return args_status(m->args->path, errno);
	free_bytes = (uint64_t)fs.f_bavail * fs.f_frsize;
	if (totals->bytes <= free_bytes)
		return CMD_OK;
	return args_fail(
		m->args->path,
		"its copy needs %s, since clones no longer share data, but only %s is free",
		cell_bytes(totals->bytes).text, cell_bytes(free_bytes).text);
}

static int check_exports(const struct move *m)
{
	struct nfs_mark mark;
	const int err = nfs_mark_find(m->named.dir, &mark);

	if (err)
		return args_status(m->args->path, err == ENODATA ? 0 : err);
	REPORT_TEXT *path = report_join(m->args->path, mark.dir + (*mark.dir == '/'), "");

	cfs_make_printable(mark.export);
	cfs_make_printable(mark.name);
	return args_fail(
		path,
		"its NFS export %s would become stale: run claudefs nfs unexport there, or if that export is gone, remove the attribute %s here",
		mark.export, mark.name);
}

static int check_volume(const struct move *m)
{
	const char *path = m->args->path;
	struct volume_totals totals;
	int err = volume_totals(m->named.dir, true, &totals);

	if (err)
		return args_status(path, err);
	if (!(totals.flags & CFS_TOTALS_VOLUME))
		return args_fail(path, "not a volume: convert it with claudefs volume create");
	if (totals.volumes > totals.junctions)
		return args_fail(path, "it contains other volumes on its shard: move those first");
	if (place_has_mounts(m->named.dir))
		return args_fail(path, "it contains a mount point: unmount that first");
	err = move_check_settings(m->named.dir);
	if (err == ENAMETOOLONG)
		return args_fail(path,
				 "a directory with a quota, schedule or policy is too deep in it");
	if (err)
		return args_status(path, err);
	return (!m->args->force && check_history(m, &totals)) || check_space(m, &totals);
}

/* Blobs belong to a shard, so the copy cannot refer to them. */
static void announce_fetch(const struct move *m)
{
	const char *path = m->args->path;
	uint64_t bytes;

	if (!cmd_find_cluster("volume", &(struct cmd_access){ 0 }, path) ||
	    !s3_evicted_bytes(path, &bytes))
		puts("Data that is only in S3 is downloaded and uploaded again: see claudefs s3 where.");
	else if (bytes)
		printf("%s are only in S3, and will be downloaded and uploaded again.\n",
		       cell_bytes(bytes).text);
}

static int confirm(const struct move *m)
{
	char answer[8];

	if (!m->args->json) {
		puts("The volume stays in use while it is copied. For the last changes it is read-only, and\n"
		     "writes fail with EROFS. Then its inode numbers change, and these become stale: open files,\n"
		     "locks, working directories, NFS handles, and mounts of the volume or a part of it.\n"
		     "Files lose their reservations and shared data. What is removed meanwhile does not reach\n"
		     "the new trash.");
		if (m->named.config.member)
			puts("It is not mirrored meanwhile, and is then copied to its replica in full.");
		announce_fetch(m);
	}
	fflush(stdout);
	if (m->args->yes)
		return CMD_OK;
	if (m->args->json || !isatty(STDIN_FILENO))
		return args_fail(m->args->path, "nothing was changed: confirm with --yes");
	fputs("Move it? [y/N] ", stdout);
	fflush(stdout);
	return fgets(answer, sizeof(answer), stdin) && (*answer == 'y' || *answer == 'Y') ?
		       CMD_OK :
		       CMD_FAIL;
}

static int add_spare(struct move *m)
{
	const struct volume_request no_default_quota = { .action = CFS_CONTROL_LIMIT_DIR };
	uint32_t layout;
	int err;

	if (volume_create_private(
		    &(struct args){ .path = m->spare_path, .shard = m->args->shard }) ||
	    look(m))
		return CMD_FAIL;
	if (ioctl(m->named.dir, CFS_IOC_GET_LAYOUT, &layout) ||
	    ioctl(m->spare.dir, CFS_IOC_SET_LAYOUT, &layout))
		return args_status(m->spare_path, errno);
	m->spare.config = m->named.config;
	m->spare.state.orders = m->named.state.orders & CFS_ORDER_GUARDED;
	err = volume_control(m->spare.dir, &no_default_quota, NULL);
	if (!err)
		err = end_add(&m->spare, m->named.state.id, 1, INTERVAL_SECONDS);
	return end_fail(&m->spare, err);
}

static int release(struct end *end)
{
	const int err = end->config.member && end->state.role != CFS_MIRROR_REPLICA ?
				tree_rejoin(end) :
				ENOKEY;

	return end_fail(end, err == ENOKEY ? end_undo(end, CFS_MIRROR_REMOVE) : err);
}

/* The first end checks the volume's writers, before anything else can evict a stalled one. */
static int add_ends(struct move *m)
{
	uint32_t waited_us = 0;
	uint64_t id;
	int err;

	m->named.config.local = true;
	err = end_draw_identity(&id, m->named.config.secret);
	if (err)
		return end_fail(&m->named, err);
	do
		err = end_add(&m->named, id, 0, INTERVAL_SECONDS);
	while (err == EBUSY && volume_retry(&waited_us));
	if (err == EBUSY)
		return args_fail(m->args->path,
				 m->named.config.member ?
					 "its mirror is in a round: try again later" :
					 "a clone or removal is running in it: try again later");
	if (err)
		return end_fail(&m->named, err);
	if (!add_spare(m))
		return CMD_OK;
	if (m->spare.dir < 0)
		release(&m->named);
	return CMD_FAIL;
}

/* ---- switching ---- */

/* Both ends are in this cluster, so a restored one cannot reach another's. */
static int lift_fence(struct end *end)
{
	return end->state.orders & CFS_ORDER_RESTORED ?
		       end_fail(end, end_order(end, 0, CFS_ORDER_RESTORED)) :
		       CMD_OK;
}

static int promote_copy(struct move *m)
{
	pid_t agent;
	int err;

	if (lift_fence(&m->named) || lift_fence(&m->spare))
		return CMD_FAIL;
	agent = move_agent_start(m->args->path, m->named.state.id);
	if (agent < 0)
		return CMD_FAIL;
	err = end_change_role(&m->spare, CFS_ORDER_PROMOTE);
	move_agent_stop(agent);
	if (err && !end_query(&m->named) && m->named.state.role == CFS_MIRROR_FROZEN &&
	    end_undo(&m->named, CFS_MIRROR_FORCE))
		args_fail(m->args->path, "the volume stays frozen: repeat the move");
	return end_fail(&m->spare, err);
}

static int exchange(struct move *m)
{
	REPORT_TEXT *names = report_join(m->place->name, m->spare_name, "");
	const struct volume_request request = { .action = CFS_CONTROL_EXCHANGE,
						.name = names,
						.args.exchange.first_root = root_of(&m->named),
						.args.exchange.second_root = root_of(&m->spare) };
	uint32_t waited_us = 0;
	int err;

	if (m->named.state.role != CFS_MIRROR_REPLICA || m->spare.state.role != CFS_MIRROR_PRIMARY)
		return args_fail(
			m->spare_path,
			"it was promoted by hand: choose one copy, and remove both mirrors");
	err = move_settings(m->named.dir, m->spare.dir) ?: move_junctions_under_quotas(&m->spare);
	if (err)
		return args_status(m->args->path, err);
	do
		err = volume_control(m->place->dir, &request, NULL);
	while (err == EBUSY && volume_retry(&waited_us));
	return args_status(m->args->path, err);
}

/* ---- ending ---- */

/*
 * What needs the copy to have the name: a schedule finds the volumes below it by their paths.
 * Repeating it does no harm.
 */
static int take_over(struct move *m)
{
	int err;

	if (!m->named.state.side || m->named.state.role != CFS_MIRROR_PRIMARY)
		return CMD_OK;
	err = move_junctions(&m->named, m->spare_name);
	if (!err && m->spare.state.id)
		err = move_schedules(m->spare.dir, m->named.dir);
	return err ? args_fail(m->args->path, "%s: repeat the move", args_explain(err)) : CMD_OK;
}

/* The trash was empty when the move began, unless --force has given it up. */
static int drop_history(const struct move *m)
{
	const struct end *spare = &m->spare;
	const uint64_t snapshots = volume_count_snapshots(spare->dir);
	struct volume_totals totals;
	int err = m->args->force ? move_delete_snapshots(spare->dir) :
				   move_check_snapshots(spare->dir);

	if (!err && snapshots)
		args_fail(m->args->path, "deleted its %" PRIu64 " snapshots", snapshots);
	if (!err)
		err = volume_totals(spare->dir, false, &totals);
	if (err || !totals.trash_entries)
		return err;
	args_fail(m->args->path, "deleting its %" PRIu64 " trash entries", totals.trash_entries);
	return move_empty_trash(spare->dir);
}

/* It stays read-only until it is empty, so nothing can be written to it and lost. */
static int remove_spare(struct move *m)
{
	struct end *spare = &m->spare;
	uint32_t waited_us = 0;
	int err = 0;

	if (spare->state.id) {
		if (spare->state.role != CFS_MIRROR_REPLICA ||
		    m->named.state.role == CFS_MIRROR_REPLICA)
			return args_fail(
				spare->path,
				"it may have the newest data, and stays: see claudefs mirror status");
		err = drop_history(m);
		if (err == ENOTEMPTY)
			return args_fail(
				spare->path,
				"this former copy has snapshots: repeat the move with --force to delete it");
		if (!err && !(err = end_undo(spare, CFS_MIRROR_DISCARD)))
			err = end_undo(spare, CFS_MIRROR_REMOVE);
	}
	if (err == ENOKEY) /* the last request of a killed move has just completed */
		err = 0;
	if (err || spare->dir < 0)
		return end_fail(spare, err);
	do
		err = unlinkat(m->place->dir, m->spare_name, AT_REMOVEDIR) ? errno : 0;
	while (err == EBUSY && volume_retry(&waited_us));
	return args_status(spare->path, err);
}

/* After the exchange this completes the move, and before it, it cancels it. */
static int conclude(struct move *m)
{
	return take_over(m) || remove_spare(m) || (m->named.state.id && release(&m->named));
}

static int run(struct move *m)
{
	const struct cfs_mirror *named = &m->named.state, *spare = &m->spare.state;

	if (look(m))
		return CMD_FAIL;
	if (cfs_shard_of(root_of(&m->named)) == m->shard && named->role != CFS_MIRROR_REPLICA)
		return conclude(m);
	if (named->side && named->role == CFS_MIRROR_REPLICA && named->orders & CFS_ORDER_RESTORED)
		return end_fail(&m->named, EKEYREVOKED);
	if (named->side && (conclude(m) || look(m)))
		return CMD_FAIL;
	if (spare->id && cfs_shard_of(root_of(&m->spare)) != m->shard)
		return args_fail(m->args->path,
				 "its move to shard %u is unfinished: repeat that first",
				 cfs_shard_of(root_of(&m->spare)));
	if (!spare->id && named->role == CFS_MIRROR_REPLICA)
		return args_fail(
			m->spare_path,
			"this newer copy is missing: restore its name, or run claudefs mirror remove --force");
	if (!spare->id && (check_volume(m) || confirm(m) || check_exports(m) || conclude(m) ||
			   look(m) || add_ends(m)))
		return CMD_FAIL;
	if (spare->role == CFS_MIRROR_REPLICA && promote_copy(m))
		return args_fail(m->args->path,
				 "repeat the command to go on, or cancel the move with --shard %u",
				 cfs_shard_of(root_of(&m->named)));
	return look(m) || exchange(m) || look(m) || conclude(m);
}

int volume_move(const struct args *args)
{
	REPORT_TEXT *parent = place_resolve(args->path);
	PLACE(place);
	struct move m = { .args = args, .place = &place, .named.dir = -1, .spare.dir = -1 };
	const int err = parent ? place_open(parent, &place) : errno;
	int code;

	if (!args->shard)
		return args_misuse("give the destination with --shard N");
	if (!args_number("--shard", args->shard, CFS_SHARDS_MAX - 1, &m.shard))
		return CMD_USAGE;
	if (err == ENOTTY)
		return args_fail(
			args->path,
			"its directory is not on a ClaudeFS mount, so it cannot be moved from here");
	if (err)
		return args_status(args->path, err);
	place_ascend(parent);
	snprintf(m.spare_name, sizeof(m.spare_name), CFS_MIRROR_MOVE_PREFIX "%016" PRIx64,
		 cfs_hash64(place.name, strlen(place.name), 0));
	if (snprintf(m.spare_path, PATH_MAX, "%s/%s", parent, m.spare_name) >= PATH_MAX)
		return args_status(args->path, ENAMETOOLONG);
	code = run(&m);
	end_close(&m.named);
	end_close(&m.spare);
	return code ? CMD_FAIL :
		      report_result(args, json_pack("{s:i}", "shard", (int)m.shard), args->path);
}
