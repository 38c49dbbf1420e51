// SPDX-License-Identifier: MIT
/* clone_leftover.c - see clone_leftover.h. */
#include "tools/claudefs/volume/clone_leftover.h"

#include "base/boottime.h"
#include "base/crc32c.h"
#include "tools/claudefs/volume/trash.h"

#include <fcntl.h>
#include <inttypes.h>
#include <libgen.h>
#include <string.h>
#include <unistd.h>

static struct cell prefix_of(const struct tree *copy)
{
	return cell_format(".clone-%08" PRIx32 "-", cfs_crc32c(0, copy->name, strlen(copy->name)));
}

struct cell clone_volume_name(const struct tree *copy)
{
	return cell_format("%s%" PRIx64, prefix_of(copy).text, cfs_boot_ns());
}

void clone_discard(const struct tree *copy, const char *name)
{
	REPORT_TEXT *copy_path = report_need(strdup(copy->path));
	REPORT_TEXT *path = report_join(dirname(copy_path), name, "");

	if (!tree_remove(&(struct tree){ copy->parent, name, path }, &(struct volume_size){ 0 }))
		trash_forget(path);
}

static int discard_if_attempt(void *arg, const struct volume_row *row)
{
	const struct tree *copy = arg;
	const struct cell prefix = prefix_of(copy);
	struct stat st;

	if (!strncmp(row->path, prefix.text, strlen(prefix.text)) && !strchr(row->path, '/') &&
	    !fstatat(copy->parent, row->path, &st, AT_SYMLINK_NOFOLLOW) &&
	    (st.st_uid == geteuid() || !geteuid()))
		clone_discard(copy, row->path);
	return 0;
}

void clone_discard_attempts(const struct tree *copy)
{
	const struct volume_request request = { .action = CFS_QUERY_SUBVOLUMES };
	struct tree beside = *copy;

	(void)volume_list(copy->parent, &request, discard_if_attempt, &beside);
}
