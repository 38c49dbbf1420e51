// SPDX-License-Identifier: MIT
/* config_luks.c - checks the paths of a configuration with `encryption = required`. */
#include "server/config/config.h"

#include "crypt/luks.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static bool is_absent_device(const char *path)
{
	return !strncmp(path, "/dev/", strlen("/dev/")) && access(path, F_OK);
}

int cfs_config_check_luks(const struct cfs_config *c, char *errbuf, size_t errlen)
{
	if (!c->luks_required)
		return 0;
	if (!cfs_is_on_luks(c->state_dir)) {
		snprintf(errbuf, errlen, "state directory %s " CFS_TEXT_NOT_ON_LUKS, c->state_dir);
		return -EPERM;
	}
	for (unsigned i = 0; i < CFS_NODE_TARGETS_MAX; i++) {
		const char *path = c->targets[i];

		if (path && !is_absent_device(path) && !cfs_is_on_luks(path)) {
			snprintf(errbuf, errlen, "target %s " CFS_TEXT_NOT_ON_LUKS, path);
			return -EPERM;
		}
	}
	return 0;
}
