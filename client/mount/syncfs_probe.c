// SPDX-License-Identifier: MIT
/*
 * syncfs_probe.c - see syncfs_probe.h. A child process owns the file system and this one owns
 * /dev/fuse. A process with both could wait forever for its own reply to DESTROY if it was killed.
 */
#include "client/mount/syncfs_probe.h"

#include "base/base.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fuse.h>
#include <poll.h>
#include <stdio.h>
#include <sys/mount.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/compat.h"

enum { POLL_MS = 1 };

/* Exits with an errno. A reconfiguration syncs the file system without opening a file in it. */
static _Noreturn void mount_and_sync(const char *source, int device, const char *device_text)
{
	const char *const options[][2] = { { "source", source },
					   { "fd", device_text },
					   { "rootmode", "40000" },
					   { "user_id", "0" },
					   { "group_id", "0" } };
	const int context = cfs_fsopen("fuseblk", FSOPEN_CLOEXEC);

	if (context < 0)
		_exit(errno);
	for (size_t i = 0; i < CFS_ARRAY_SIZE(options); i++)
		if (cfs_fsconfig(context, FSCONFIG_SET_STRING, options[i][0], options[i][1], 0))
			_exit(errno);
	if (cfs_fsconfig(context, FSCONFIG_CMD_CREATE, NULL, NULL, 0)) {
		const int error = errno;

		close(device);
		_exit(error);
	}
	close(device);
	if (cfs_fsmount(context, FSMOUNT_CLOEXEC, 0) < 0 ||
	    cfs_fsconfig(context, FSCONFIG_CMD_RECONFIGURE, NULL, NULL, 0))
		_exit(errno);
	_exit(0);
}

/* Accepts INIT and refuses all else. SELinux's request for the root's label needs ENODATA. */
static void answer(int device, const struct fuse_in_header *request)
{
	const bool init = request->opcode == FUSE_INIT;
	const int refusal = request->opcode == FUSE_GETXATTR ? -ENODATA : -EOPNOTSUPP;
	const struct {
		struct fuse_out_header header;
		struct fuse_init_out init;
	} reply = {
		.header = { .len = init ? sizeof(reply) : sizeof(reply.header),
			    .error = init ? 0 : refusal,
			    .unique = request->unique },
		.init = { .major = FUSE_KERNEL_VERSION, .minor = FUSE_KERNEL_MINOR_VERSION },
	};

	(void)!write(device, &reply, reply.header.len);
}

/* Until the child has exited, which it does only after the file system has released the source. */
static int serve(int device, pid_t child)
{
	union {
		struct fuse_in_header header;
		char bytes[FUSE_MIN_READ_BUFFER];
	} request;
	bool synced = false;
	pid_t ended;
	int status;

	while (!(ended = waitpid(child, &status, WNOHANG))) {
		if (read(device, &request, sizeof(request)) > 0) {
			synced |= request.header.opcode == FUSE_SYNCFS;
			answer(device, &request.header);
		} else { /* Before and after the mount, the device cannot be polled. */
			poll(&(struct pollfd){ .fd = device, .events = POLLIN }, errno == EAGAIN,
			     POLL_MS);
		}
	}
	if (synced)
		return 1;
	if (ended < 0)
		return -errno;
	return WIFEXITED(status) ? -WEXITSTATUS(status) : -EINTR;
}

int cfs_syncfs_probe(const char *source)
{
	const int device = open("/dev/fuse", O_RDWR | O_CLOEXEC | O_NONBLOCK);
	char device_text[16];
	pid_t child;
	int rc;

	if (device < 0)
		return -errno;
	snprintf(device_text, sizeof(device_text), "%d", device);
	child = fork();
	if (!child)
		mount_and_sync(source, device, device_text);
	rc = child < 0 ? -errno : serve(device, child);
	close(device);
	return rc;
}
