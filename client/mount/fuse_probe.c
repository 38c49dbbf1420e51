// SPDX-License-Identifier: MIT
/* fuse_probe.c - see fuse_probe.h. */
#include "client/mount/fuse_probe.h"

#include "base/base.h"
#include "client/core/baseline.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fuse.h>
#include <stdio.h>
#include <sys/mount.h>
#include <unistd.h>

#include "base/compat.h"

static int read_init(int context, int device, struct cfs_tier_env *ret_env)
{
	_Alignas(struct fuse_in_header) char request[FUSE_MIN_READ_BUFFER];
	char fd[16];
	const char *const options[][2] = {
		{ "fd", fd }, { "rootmode", "40000" }, { "user_id", "0" }, { "group_id", "0" }
	};
	ssize_t n;

	snprintf(fd, sizeof(fd), "%d", device);
	for (size_t i = 0; i < CFS_ARRAY_SIZE(options); i++)
		if (cfs_fsconfig(context, FSCONFIG_SET_STRING, options[i][0], options[i][1], 0))
			return -errno;
	if (cfs_fsconfig(context, FSCONFIG_CMD_CREATE, NULL, NULL, 0))
		return -errno;
	n = read(device, request, sizeof(request));
	if (n < 0)
		return -errno;
	cfs_baseline_limit_init(request, (size_t)n);
	return cfs_tier_env_parse(request, (size_t)n, ret_env) ? 0 : -EPROTO;
}

int cfs_fuse_probe(struct cfs_tier_env *ret_env)
{
	const int device = open("/dev/fuse", O_RDWR | O_CLOEXEC | O_NONBLOCK);
	int context, rc;

	if (device < 0)
		return -errno;
	context = cfs_fsopen("fuse", FSOPEN_CLOEXEC);
	rc = context < 0 ? -errno : read_init(context, device, ret_env);
	close(device);
	if (context >= 0)
		close(context);
	return rc;
}
