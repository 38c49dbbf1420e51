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

/*
 * Returns the name, which @status owns, of a given option that has another value in the running
 * client; or NULL. mount(8) repeats the options of fstab, so naming an option is no change.
 */
static const char *changed_option(const struct cfs_mount_opts *o, const json_t *status)
{
	json_auto_t *wanted = cfs_mount_client_options(o, true);
	json_t *running = json_object_get(status, "options"), *current;
	const char *name;

	json_object_foreach(running, name, current)
	{
		const json_t *value = json_object_get(wanted, name);

		/* Any other mount can become durable. */
		if (!strcmp(name, "wsync") && !json_is_true(json_object_get(running, "nowsync")))
			continue;
		if (value && !json_equal(value, current))
			return name;
	}
	return NULL;
}

static bool keeps_client_options(const char *verb, const struct cfs_mount_opts *o,
				 const json_t *status)
{
	const char *name = changed_option(o, status);

	if (name)
		cmd_fail(CMD_FAIL, verb, "%s: a remount cannot change option '%s': unmount first",
			 o->mountpoint, name);
	return !name;
}

/* The mount table always has `noatime`, which mount(8) repeats, so a remount ignores these. */
static void warn_of_atimes(const char *verb, const struct cfs_mount_opts *o, const json_t *status)
{
	const json_t *why = json_object_get(json_object_get(status, "atime"), "why");

	if (o->atime >= CFS_MOUNT_RELATIME && json_is_string(why))
		cmd_fail(CMD_OK, verb, "warning: accesses are still not recorded: %s",
			 json_string_value(why));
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

static bool follows_volumes(const json_t *status)
{
	return json_is_true(json_object_get(json_object_get(status, "nowsync"), "by_volume"));
}

/* Makes the mount durable in `nowsync` volumes too. Returns false after a message. */
static bool make_durable(const char *verb, const char *dir)
{
	json_auto_t *reply = NULL;
	const int rc = cmd_query_mount(dir, "wsync", &reply);
	const json_t *pending = json_object_get(reply, "pending");

	if (rc || !pending)
		return !cmd_fail(CMD_FAIL, verb, "%s: the client does not become durable: %s", dir,
				 strerror(rc ? -rc : EPERM));
	return !json_integer_value(pending) || cmd_drain(verb, dir);
}

bool cmd_mount_has_options(const struct cfs_mount_opts *o, const struct cfs_mount_entry *entry)
{
	json_auto_t *status = NULL;
	struct cfs_mount_opts existing;
	unsigned long wanted;

	/* If the client cannot be asked, the kernel's flags decide. */
	(void)cmd_query_mount(o->mountpoint, "status", &status);
	wanted = cfs_mount_flags(o) | forced_flags(status);
	cfs_mount_opts_init(&existing);
	cfs_mount_parse_options(&existing, entry->options, true, NULL, 0);
	if ((existing.ro && !(wanted & MS_RDONLY)) || (o->wsync && follows_volumes(status)))
		return false;
	return !(wanted & ~cfs_mount_flags(&existing)) && !changed_option(o, status);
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
	warn_of_atimes(verb, o, status);
	allowed = keeps_client_options(verb, o, status);
	flags = forced_flags(status) | (merge ? merged_flags(o, &entry) : cfs_mount_flags(o));
	if (allowed && (o->wsync || flags & (MS_SYNCHRONOUS | MS_DIRSYNC)) &&
	    follows_volumes(status))
		allowed = make_durable(verb, dir);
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
