/* SPDX-License-Identifier: MIT */
/*
 * cmd_umount.c - `claudefs umount DIR`, and the same program as umount.fuse[blk].claudefs, which umount(8) calls with
 * DIR [-flnrv] [-N ns] [-t type]: unmounts, and returns when all that was written is saved.
 *
 * umount(2) cannot report a failed write-back. So the client stores its dirty data first, and the mount stays if it cannot.
 * When the client ends, it reports on what was written in between.
 */
#include "tools/claudefs/cmd.h"
#include "tools/claudefs/options.h"
#include "dirty_data.h"
#include "remount.h"

#include "base/stdnull.h"
#include "client/mount/kernel_mount.h"
#include "client/mount/mount.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/un.h>
#include <unistd.h>

#define UMOUNT_OK 0
#define UMOUNT_USAGE 1
#define UMOUNT_FAIL 32
#define TRIES 10u
#define TRY_MS 100
#define BEGIN_MS 2000 /* after that a mount that still answers is mounted in another place, too */
#define END_MS 120000 /* beyond what the mount takes at most: client/mount/mount.c */

static const char usage[] =
	"Usage: claudefs umount [-f | -l] DIR\n"
	"Stores all dirty data and unmounts DIR. If that fails, names the files, exits 32\n"
	"and leaves DIR mounted.\n"
	"  -f    unmount regardless; data that cannot be stored goes to the recovery\n"
	"        directory\n"
	"  -l    detach it now, finish when nothing uses it any more; does not wait\n"
	"To unmount all: umount -a -t fuse.claudefs,fuseblk.claudefs\n";

/* the process that serves a mount */
struct client {
	int sock; /* receives the final report; -1: no client is known */
	int pidfd; /* -1: not visible from here */
	char control[108]; /* its socket, which it removes when the mount ends */
	bool answers, reports;
};

static struct client client_of(const char *dir)
{
	struct client client = { .sock = -1, .pidfd = -1 };
	struct sockaddr_un sa = { 0 };
	struct ucred cred = { .pid = 0 };
	socklen_t cred_len = sizeof(cred), sa_len = sizeof(sa);
	json_t *status = NULL;
	int rc;

	/* one that was just mounted in the foreground (-f) listens a moment after it is seen */
	for (unsigned i = 0;
	     (rc = cmd_call_mount(dir, "await-exit", &client.sock)) == -ENOTCONN && i < TRIES; i++)
		poll(NULL, 0, TRY_MS);
	if (rc)
		return client;
	if (!getsockopt(client.sock, SOL_SOCKET, SO_PEERCRED, &cred, &cred_len) && cred.pid > 0)
		client.pidfd = (int)syscall(SYS_pidfd_open, cred.pid, 0);
	if (!getpeername(client.sock, (struct sockaddr *)&sa, &sa_len))
		snprintf(client.control, sizeof(client.control), "%s", sa.sun_path);
	/* requests are served in order, so this reply also confirms the first one */
	client.answers = !cmd_query_mount(dir, "status", &status);
	client.reports = cmd_reports_dirty_data(status);
	json_decref(status);
	return client;
}

static int check_report(const struct client *client, const char *dir)
{
	json_t *report = cmd_read_reply(client->sock), *stored = json_object_get(report, "stored");
	const bool lost =
		!json_is_true(stored) || json_integer_value(json_object_get(report, "lost"));
	int rc = UMOUNT_OK;

	cmd_print_unstored("umount", report);
	if (!stored)
		rc = cmd_fail(
			UMOUNT_FAIL, "umount",
			"%s is unmounted, but its client did not confirm the write-back: see its log",
			dir);
	else if (lost && !json_integer_value(json_object_get(report, "saved")))
		rc = cmd_fail(UMOUNT_FAIL, "umount",
			      "%s is unmounted, but data was not stored: see its client's log",
			      dir);
	else if (lost)
		rc = cmd_fail(UMOUNT_FAIL, "umount",
			      "%s is unmounted, but data was not stored: see %s/recovered", dir,
			      json_string_value(json_object_get(report, "cachedir")) ?: "CACHEDIR");
	else if (json_integer_value(json_object_get(report, "operations")))
		rc = UMOUNT_FAIL;
	json_decref(report);
	return rc;
}

static int await_end(const struct client *client, const char *dir)
{
	struct pollfd p = { .fd = client->pidfd >= 0 ? client->pidfd : client->sock,
			    .events = POLLIN };

	if (!client->answers)
		return cmd_fail(
			UMOUNT_FAIL, "umount",
			"%s is unmounted, but its client does not answer and may have dirty data",
			dir);
	if (poll(&p, 1, BEGIN_MS) <= 0 && !access(client->control, F_OK))
		return UMOUNT_OK; /* it serves on: a bind mount, or another namespace */
	if (poll(&p, 1, END_MS) <= 0)
		return cmd_fail(UMOUNT_FAIL, "umount",
				"%s is unmounted, but its process has not ended: see its log", dir);
	return client->reports ? check_report(client, dir) : UMOUNT_OK;
}

static int unmount_failed(const char *dir, int rc)
{
	return cmd_fail(UMOUNT_FAIL, "umount", "%s: %s", dir,
			rc == -EINVAL ? "not mounted" :
			rc == -ENOPKG ? "an ordinary user needs fusermount3, which is not in PATH" :
			rc == -ECANCELED ? "fusermount3 failed" :
					   strerror(-rc));
}

/* The last reference to a fuseblk mount waits for write-back. A child holds it until this process has ended */
static int unmount_lazily(const char *dir, int flags)
{
	int reference = open(dir, O_PATH | O_CLOEXEC), rc = cfs_mount_unmount(dir, flags), alive[2];

	if (!rc && reference >= 0 && !pipe(alive) && !fork()) {
		close(alive[1]);
		cfs_stdnull(STDERR_FILENO);
		poll(&(struct pollfd){ .fd = alive[0] }, 1, -1);
		_exit(0);
	}
	if (reference >= 0)
		close(reference);
	return rc ? unmount_failed(dir, rc) : UMOUNT_OK;
}

static int make_read_only(const char *dir)
{
	struct cfs_mount_opts o;

	cfs_mount_opts_init(&o);
	cfs_mount_parse_options(&o, "ro", false, NULL, 0);
	snprintf(o.mountpoint, sizeof(o.mountpoint), "%s", dir);
	return cmd_remount("umount", &o, true) ?
		       cmd_fail(UMOUNT_OK, "umount", "%s is busy: remounted read-only", dir) :
		       UMOUNT_FAIL;
}

/*
 * Without its control socket, a client can only be reached through the mount. A dead client, or one that does not let this user in or
 * lacks the ioctl, is no reason to keep the mount. Return: 0 or errno.
 */
static int sync_blindly(const char *dir)
{
	struct cfs_mount_entry entry;
	const int err = cfs_mount_find(dir, &entry) ? 0 : cmd_sync_mount(dir);

	return err == ENOTCONN || err == ECONNABORTED || err == EACCES || err == ENOTTY ||
			       err == ENOSYS || err == ESTALE || err == ENOENT ?
		       0 :
		       err;
}

static int unmount(const struct client *client, const char *dir, int flags, bool or_read_only)
{
	int rc;

	if (!(flags & MNT_FORCE) && client->sock >= 0 &&
	    (!client->answers || (client->reports && !cmd_drain("umount", dir))))
		return cmd_fail(
			UMOUNT_FAIL, "umount", "%s stays mounted, because %s: try again, or use -f",
			dir, client->answers ? "it has dirty data" : "its client does not answer");
	rc = flags & MNT_FORCE || client->sock >= 0 ? 0 : sync_blindly(dir);
	if (rc)
		return cmd_fail(
			UMOUNT_FAIL, "umount",
			"%s stays mounted, because write-back failed (%s): try again, or use -f",
			dir, strerror(rc));
	rc = cfs_mount_unmount(dir, flags);
	if (rc)
		return rc == -EBUSY && or_read_only ? make_read_only(dir) : unmount_failed(dir, rc);
	return client->sock >= 0 ? await_end(client, dir) : UMOUNT_OK;
}

static int run(int argc, char **argv, bool helper)
{
	bool force = false, lazy = false, or_read_only = false;
	const char *namespace = NULL, *type;
	const struct cmd_option options[] = {
		{ .letter = 'f', .flag = &force },
		{ .letter = 'l', .flag = &lazy },
		/* The table ends here unless umount(8) is the caller. */
		{ .letter = helper ? 'r' : 0, .flag = &or_read_only },
		{ .letter = 'N', .text = &namespace },
		{ .letter = 't', .text = &type },
		{ .letter = 'n' },
		{ .letter = 'v' },
		{ 0 },
	};
	const struct cmd_syntax syntax = { "umount",	      usage,
					   options,	      .operands_min = 1,
					   .operands_max = 1, .usage_status = UMOUNT_USAGE };
	const char *given = cmd_parse(argc, argv, &syntax).operands[0];
	const int flags = (force ? MNT_FORCE : 0) | (lazy ? MNT_DETACH : 0);
	struct client client;
	char dir[PATH_MAX];
	int rc;

	if (namespace && !cmd_enter_namespace("umount", namespace))
		return UMOUNT_FAIL;
	/* a mount without its process cannot be looked at, but can be unmounted */
	if (!realpath(given, dir))
		snprintf(dir, sizeof(dir), "%s", given);
	if (flags & MNT_DETACH)
		return unmount_lazily(dir, flags);
	client = client_of(dir);
	rc = unmount(&client, dir, flags, or_read_only);
	if (client.sock >= 0)
		close(client.sock);
	if (client.pidfd >= 0)
		close(client.pidfd);
	return rc;
}

int cmd_umount(int argc, char **argv)
{
	return run(argc, argv, false);
}

int cmd_umount_helper(int argc, char **argv)
{
	return run(argc, argv, true);
}
