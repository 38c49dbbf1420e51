/* SPDX-License-Identifier: MIT */
/*
 * trash_stage.h - restores an entry to another shard than its own. As with mv(1) between volumes,
 * that needs a copy, so the entry first goes to a *stage*: a private volume on its own shard.
 */
#ifndef CFS_TOOLS_VOLUME_TRASH_STAGE_H
#define CFS_TOOLS_VOLUME_TRASH_STAGE_H

#include "tools/claudefs/volume/tree.h"

struct trash_stage {
	const char *purpose; /* It decides the name, so that a repeated command finds the stage. */
	char *path; /* nullptr: there is none */
	int root;
	uint32_t shard;
};

/*
 * Checks that @bytes fit at @to, and provides a stage on @shard. Returns 0 or an errno; EXDEV: the
 * caller can make no volume above @to.
 */
int trash_stage_prepare(struct trash_stage *stage, uint32_t shard, const struct tree *to,
			uint64_t bytes);
/* Changes to the stage in which another command has left the entry @name. False if there is none. */
bool trash_stage_find(struct trash_stage *stage, const char *name);
/* Moves the stage's entry @name to @to. Returns an exit code; after a message, the entry stays. */
int trash_stage_deliver(const struct trash_stage *stage, const char *name, const struct tree *to);
/* Makes the directory @to with the attributes of the stage itself. Returns 0 or an errno. */
int trash_stage_copy_root(const struct trash_stage *stage, const struct tree *to);
/* Removes the stage, if there is an empty one. */
void trash_stage_end(struct trash_stage *stage);

#endif
