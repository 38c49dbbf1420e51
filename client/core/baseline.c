// SPDX-License-Identifier: MIT
/* baseline.c - see baseline.h. */
#include "client/core/baseline.h"

#include <linux/fuse.h>
#include <stdlib.h>
#include <string.h>

#include "base/compat.h"

#define BASELINE_MINOR 34u
#define BASELINE_FLAGS (FUSE_INIT_EXT - 1u) /* up to FUSE_SETXATTR_EXT, and no second word */

bool cfs_baseline_forced(void)
{
	const char *version = secure_getenv("CLAUDEFS_TEST_KERNEL");

	return version && !strcmp(version, "5.14");
}

void cfs_baseline_limit_init(void *request, size_t len)
{
	struct fuse_in_header *header = request;
	struct fuse_init_in *init = (void *)(header + 1);

	if (len < sizeof(*header) + offsetof(struct fuse_init_in, flags2) ||
	    header->opcode != FUSE_INIT || !cfs_baseline_forced())
		return;
	if (init->minor > BASELINE_MINOR)
		init->minor = BASELINE_MINOR;
	init->flags &= BASELINE_FLAGS;
}
