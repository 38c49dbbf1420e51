/* SPDX-License-Identifier: MIT */
/*
 * rollback.h - makes an existing tree equal to its copy in a snapshot, with a walk and clones. This
 * is for what no server job can do: with --to, and around mount points.
 */
#ifndef CFS_TOOLS_VOLUME_ROLLBACK_H
#define CFS_TOOLS_VOLUME_ROLLBACK_H

#include "tools/claudefs/volume/tree.h"

/*
 * @source and @backup are paths in snapshots; the latter has @tree as it is now. What differs from
 * @backup by the time of its turn is left alone. Adds what it clones to *@size. Returns an exit code,
 * after any messages.
 */
int rollback(const char *source, const struct tree *tree, const char *backup,
	     struct volume_size *size);

/* Gives the open @to the xattrs, owner, mode and times of @from. Returns 0 or an errno. */
int rollback_copy_attributes(int from, int to);

/* Reports the entries of a new clone that have not kept their owners. Returns an exit code. */
int rollback_check_owners(const struct tree *source, const struct tree *clone);

#endif
