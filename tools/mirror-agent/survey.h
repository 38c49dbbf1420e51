/* SPDX-License-Identifier: MIT */
/* survey.h - the volumes of a tree at one site, at the start of a pass. Functions fail as in end.h. */
#ifndef CFS_MIRROR_SURVEY_H
#define CFS_MIRROR_SURVEY_H

#include "tools/mirror-agent/end.h"
#include "tools/mirror-agent/flush.h"

/* Beside enum cfs_tree_flag. */
enum cfs_survey_flag {
	CFS_SURVEY_UNREACHABLE = 256, /* its shard has not answered, so it may be a member */
	CFS_SURVEY_NESTED = 512, /* it is not in the top's root; the name is a path */
	CFS_SURVEY_MARKED = 1024, /* of the top: a silent client may have data for some volume */
	CFS_SURVEY_FLUSHING = 2048, /* of the top: the last flush still waits for a client */
};

struct cfs_surveyed {
	struct cfs_tree_item item; /* its id is 0 for a volume that is no member */
	uint64_t parent; /* the root of the top or nesting member that has the name, or 0 */
	char name[CFS_NAME_MAX + 1]; /* empty if it is not in the directory */
};

static inline bool cfs_surveyed_nests(const struct cfs_surveyed *row)
{
	return row->item.orders & CFS_ORDER_NESTING;
}

/* Whether it is an orphaned replica that has no files left. */
static inline bool cfs_surveyed_is_emptied(const struct cfs_surveyed *row)
{
	return (row->item.flags & (CFS_TREE_ORPHANED | CFS_TREE_UNFINISHED)) == CFS_TREE_ORPHANED &&
	       !row->item.serial;
}

/* Starts as zeros. The top comes first, and the rest is in the order of their ids. */
struct cfs_tree_survey {
	struct cfs_surveyed *rows;
	size_t n, capacity;
};

enum cfs_flush { CFS_FLUSH_NONE, CFS_FLUSH_LIVING, CFS_FLUSH_LOSSLESS };

struct cfs_flusher {
	struct cfs_agent *agent;
	struct cfs_tree_flush *running; /* or NULL; the owner ends it */
	bool lossless; /* that one */
};

/*
 * Replaces @survey. Unless that has CFS_SURVEY_FLUSHING, whatever was written before the last call with
 * a @flush, and could be flushed, counts as a change.
 */
int cfs_survey_take(struct cfs_end *top, struct cfs_flusher *flusher, enum cfs_flush flush,
		    struct cfs_tree_survey *survey);
void cfs_survey_release(struct cfs_tree_survey *survey);
/* That of the member @id, or 0. */
uint64_t cfs_survey_root_of(const struct cfs_tree_survey *survey, uint64_t id);

uint64_t cfs_survey_hash(const struct cfs_tree_survey *survey);
int cfs_survey_send(struct cfs_end *top, const struct cfs_tree_survey *survey);
int cfs_survey_receive(struct cfs_end *top, uint64_t n, struct cfs_tree_survey *survey);

#endif
