// SPDX-License-Identifier: MIT
/* remount.c - see remount.h. */
#include "remount.h"

#include "tools/claudefs/cmd.h"
#include "dirty_data.h"

#include "client/mount/kernel_mount.h"
#include "client/mount/mount.h"

#include <errno.h>
#include <string.h>
#include <sys/mount.h>

/* mount(8) repeats the options of fstab, so only a different value is an error. */
static bool keeps_client_options(const char *verb, const struct cfs_mount_opts *o,
				 const json_t *status)
{
	const json_t *running = json_object_get(status, "options");
	json_t *wanted = cfs_mount_client_options(o, true), *value;
	const char *name;
	bool same = true;

	json_object_foreach(wanted, name, value)
	{
		const json_t *current = json_object_get(running, name);

		if (same && current && !json_equal(value, current)) {
			cmd_fail(CMD_FAIL, verb,
				 "%s: a remount cannot change option '%s': unmount first",
				 o->mountpoint, name);
			same = false;
		}
	}
	json_decref(wanted);
	return same;
}

static unsigned long merged_flags(const struct cfs_mount_opts *o,
				  const struct cfs_mount_entry *entry)
{
	struct cfs_mount_opts merged;

	cfs_mount_opts_init(&merged);
	cfs_mount_parse_options(&merged, entry->options, true, NULL, 0);
	cfs_mount_copy_given_flags(&merged, o);
	return cfs_mount_flags(&merged);
}

/* Only a read-only superblock keeps writable mappings from a mount that declines opens. */
static unsigned long forced_flags(const json_t *status)
{
	const json_t *snapshot = json_object_get(status, "snapshot");

	return json_is_true(json_object_get(snapshot, "opens_declined")) ? MS_RDONLY : 0;
}

bool cmd_remount(const char *verb, const struct cfs_mount_opts *o, bool merge)
{
	const char *dir = o->mountpoint;
	struct cfs_mount_entry entry;
	json_t *status = NULL;
	unsigned long flags;
	bool drain, allowed;
	int rc;

	if (cfs_mount_find(dir, &entry))
		return !cmd_fail(CMD_FAIL, verb, "%s: no ClaudeFS mount to remount", dir);
	rc = cmd_query_mount(dir, "status", &status);
	if (rc && rc != -ENOTCONN)
		return !cmd_fail(CMD_FAIL, verb, "%s: cannot reach the client: %s", dir,
				 strerror(-rc));
	drain = o->ro && cmd_reports_dirty_data(status);
	allowed = keeps_client_options(verb, o, status);
	flags = forced_flags(status) | (merge ? merged_flags(o, &entry) : cfs_mount_flags(o));
	json_decref(status);
	if (!allowed)
		return false;
	if (drain && !cmd_drain(verb, dir))
		return !cmd_fail(CMD_FAIL, verb, "%s is unchanged, because it has dirty data", dir);
	if (mount(NULL, dir, NULL, MS_REMOUNT | flags, NULL))
		return !cmd_fail(CMD_FAIL, verb, "cannot remount %s: %s", dir,
				 errno == EBUSY ? "files are open for writing" : strerror(errno));
	return !drain || cmd_drain(verb, dir); /* what was written in between */
}
