/* SPDX-License-Identifier: MIT */
/*
 * notes.h - problems that only the node itself can see. They travel with its reports, and the
 * leader lists them in the health report under the node's address. Main reactor only.
 */
#ifndef CFS_SERVER_REPLICA_NOTES_H
#define CFS_SERVER_REPLICA_NOTES_H

#include "base/base.h"

#include <claudefs/wire_map.h>

struct cfs_notes {
	uint32_t count;
	struct cfs_node_note items[CFS_NODE_NOTES_MAX];
};

/* Long text is cut, and unprintable bytes become '?'. A full list keeps the most severe notes. */
void cfs_notes_add(struct cfs_notes *notes, enum cfs_note_severity severity, const char *format,
		   ...) CFS_PRINTF(3, 4);
/* Whether untrusted bytes are a note. */
bool cfs_note_valid(const struct cfs_node_note *note);

#endif
