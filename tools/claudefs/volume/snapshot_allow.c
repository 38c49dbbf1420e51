// SPDX-License-Identifier: MIT
/* snapshot_allow.c - `claudefs snapshot allow`, and the messages on who may protect what. */
#include "tools/claudefs/volume/parts.h"
#include "tools/claudefs/volume/snapshot.h"

#include <inttypes.h>
#include <string.h>
#include <unistd.h>

static const char *const policies[] = {
	[CFS_SNAP_POLICY_INHERIT] = "owners",
	[CFS_SNAP_POLICY_OWNERS] = "owners",
	[CFS_SNAP_POLICY_VOLUME_OWNERS] = "volume-owners",
	[CFS_SNAP_POLICY_ADMIN] = "admin",
};

static enum cfs_snap_policy policy_of(const struct volume_totals *totals)
{
	return (enum cfs_snap_policy)(totals->flags >> CFS_TOTALS_POLICY_SHIFT & 3);
}

int snapdir_refuse_caller(const char *dir, const char *otherwise)
{
	struct volume_totals totals;
	struct stat st;

	if (stat(dir, &st) || (geteuid() && st.st_uid != geteuid()) || snapdir_totals(dir, &totals))
		return args_fail(dir, "only its owner and root may take snapshots of it");
	if (totals.flags & CFS_TOTALS_COVERS)
		return args_fail(dir, "only an administrator may take snapshots of a directory of "
				      "automatic volumes: name your own volume");
	if (policy_of(&totals) == CFS_SNAP_POLICY_ADMIN)
		return args_fail(dir, "only an administrator may take snapshots here: see claudefs "
				      "snapshot allow");
	if (policy_of(&totals) == CFS_SNAP_POLICY_VOLUME_OWNERS &&
	    !(totals.flags & CFS_TOTALS_VOLUME))
		return args_fail(dir,
				 "only an administrator may %s, or take one in a volume that is "
				 "not yours: see claudefs snapshot allow",
				 otherwise);
	return args_fail(dir, "only an administrator may %s", otherwise);
}

void snapdir_warn_of_volumes(const char *dir)
{
	struct volume_totals totals;
	struct stat st;

	/* A caller who is going to be refused gets only that message. */
	if (stat(dir, &st) || (geteuid() && st.st_uid != geteuid()) || snapdir_totals(dir, &totals))
		return;
	if (totals.flags & CFS_TOTALS_SPREAD && !geteuid())
		args_fail(dir, "warning: no snapshot covers this tree at one instant: each volume "
			       "below gets its own, and cannot be removed while it has one");
	if (totals.flags & CFS_TOTALS_COVERS)
		return;
	if (totals.volumes)
		args_fail(dir,
			  "warning: the %" PRIu64 " volumes below it need snapshots of their own",
			  totals.volumes);
}

struct change {
	const char *top;
	struct volume_request request;
	int code;
};

static int set_policy(struct change *change, const char *path)
{
	VOLUME_FD dir = -1;
	int err = volume_open(path, &dir);

	if (!err)
		err = volume_control(dir, &change->request, NULL);
	change->code |= args_admin_status(path, err);
	return err;
}

/* A volume on another shard has a copy of the policy. */
static int set_on_junction(void *arg, const struct volume_row *row)
{
	struct change *change = arg;
	REPORT_TEXT *path = report_row_path(change->top, row, false);

	(void)set_policy(change, path);
	return 0;
}

static int set_below(const char *path, enum cfs_snap_policy policy)
{
	struct change change = { path,
				 { .action = CFS_CONTROL_SNAPSHOT_POLICY,
				   .args.snapshot_policy.policy = policy },
				 CMD_OK };
	struct parts parts = { .path = path };
	VOLUME_FD dir = -1;
	int err;

	if (set_policy(&change, path))
		return CMD_FAIL;
	err = volume_open(path, &dir);
	parts.top = dir;
	if (!err)
		err = parts_list(&parts, CFS_QUERY_JUNCTIONS, set_on_junction, &change);
	return change.code | parts.incomplete | args_status(path, err);
}

int snapshot_allow(const struct args *args)
{
	enum cfs_snap_policy policy = CFS_SNAP_POLICY_OWNERS;
	struct volume_totals totals;
	int err;

	if (args->count > 1) {
		while (policy <= CFS_SNAP_POLICY_ADMIN &&
		       strcmp(args->operands[1], policies[policy]) != 0)
			policy++;
		if (policy > CFS_SNAP_POLICY_ADMIN)
			return args_misuse("give admin, volume-owners or owners");
		err = set_below(args->path, policy);
		if (err || !args->json)
			return err;
	}
	err = snapdir_totals(args->path, &totals);
	if (err)
		return args_status(args->path, err);
	if (!args->json)
		puts(policies[policy_of(&totals)]);
	return report_result(args, json_pack("{s:s}", "allow", policies[policy_of(&totals)]),
			     args->path);
}
