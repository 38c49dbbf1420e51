// SPDX-License-Identifier: MIT
/* clone_leftover.c - see clone_leftover.h. */
#include "tools/claudefs/volume/clone_leftover.h"

#include "tools/claudefs/volume/trash.h"

#include <fcntl.h>
#include <libgen.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define ABANDONED_S 3600 /* without a job or a change; it also allows for a wrong clock */

void clone_discard(const struct tree *copy, const char *name)
{
	REPORT_TEXT *copy_path = report_need(strdup(copy->path));
	REPORT_TEXT *path = report_join(dirname(copy_path), name, "");

	if (!tree_remove(&(struct tree){ copy->parent, name, path }, &(struct volume_size){ 0 }))
		trash_forget(path);
}

static int discard_if_abandoned(void *arg, const struct volume_row *row)
{
	const struct tree *copy = arg;
	struct volume_totals totals;
	struct stat st;

	if (strncmp(row->path, CLONE_VOLUME_PREFIX, strlen(CLONE_VOLUME_PREFIX)) != 0)
		return 0;
	const char *number = row->path + strlen(CLONE_VOLUME_PREFIX);
	VOLUME_FD root =
		openat(copy->parent, row->path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);

	if (strlen(number) == CLONE_NUMBER_DIGITS && !number[strspn(number, "0123456789abcdef")] &&
	    root >= 0 && !fstat(root, &st) && st.st_uid == geteuid() &&
	    st.st_ctime < time(nullptr) - ABANDONED_S && !volume_totals(root, false, &totals) &&
	    !totals.detached_inodes)
		clone_discard(copy, row->path);
	return 0;
}

void clone_discard_abandoned(const struct tree *copy)
{
	const struct volume_request request = { .action = CFS_QUERY_SUBVOLUMES };
	struct tree beside = *copy;

	(void)volume_list(copy->parent, &request, discard_if_abandoned, &beside);
}
