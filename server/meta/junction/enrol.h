/* SPDX-License-Identifier: MIT */
/*
 * enrol.h - the messages of quotas that span shards (volume/slices.h), and the record that enrols an
 * anchored volume. All need format level 5. Each begins with a cfs_junction_msg, and its tail
 * consists of little-endian 64-bit words. A *stamp* is the sender's applied log index.
 *
 * kind      to        id     floor  root       request             value            tail
 * ENROL     child     tag    stamp             child's leadership                   items
 * ENROLLED  parent    tag                                          its leadership   verdicts
 * REPORT    home      ask    stamp  directory  the recall, or 0    CFS_REPORT_*     cfs_slice_report
 * GRANT     borrower  ask    stamp  directory                      CFS_GRANT_*      cfs_slice_grant
 * RECALL    borrower  round  stamp  directory                      CFS_RECALL_*
 *
 * An item is a root, the number of its quotas, their directories, and from level 6 on its
 * cfs_heritage. A verdict is a root and an enum cfs_audit_verdict. A report without an ask gets no grant.
 */
#ifndef CFS_SERVER_META_JUNCTION_ENROL_H
#define CFS_SERVER_META_JUNCTION_ENROL_H

#include "server/meta/junction/junction.h"
#include "server/meta/volume/slices.h"

/* Body: a CFS_JUNCTION_ENROL for one `root`, with only its directories as the tail. */
#define CFS_LOG_ENROL 0x1045u

#define CFS_ENROL_ADDS (1ull << 63) /* in an item's number: the volume keeps its other quotas */

#define CFS_ENROL_INHERITS (1ull << 62) /* the item has a heritage */

#define CFS_REPORT_LEFT 1u /* The sender has no volume under the quota. */
#define CFS_REPORT_WANTS_MORE 2u
#define CFS_REPORT_WANTS_VIEW 4u /* The grant is to have the recent usage of the other shards. */
struct cfs_slice_report {
	uint64_t version;
	struct cfs_amount slice, used;
	struct cfs_amount claimed; /* the usage and all holds */
	struct cfs_amount floor; /* what no recall could get back */
	struct cfs_amount need; /* the slice that a waiting request needs, or 0 */
};
_Static_assert(sizeof(struct cfs_slice_report) == 88, "cfs_slice_report");

#define CFS_GRANT_PENDING 1u /* The home waits for other shards, so the ask is to be repeated. */
struct cfs_slice_grant {
	struct cfs_slice slice;
	struct cfs_amount ceiling; /* the limit, less the others' floors since the ask has arrived */
};
_Static_assert(sizeof(struct cfs_slice_grant) == 80, "cfs_slice_grant");

/* Without flags, a recall only asks for a report. */
#define CFS_RECALL_FIRM 1u /* Return all that is not needed. */
#define CFS_RECALL_SURRENDER(measure) (2u << (measure)) /* Return what is in use too. */
#define CFS_RECALL_RENEW \
	(2u << CFS_MEASURES) /* Start a new version, even with nothing to return. */

/* What the parent needs to know about a junction. */
struct cfs_junction_site {
	uint64_t root, life;
	uint64_t ino;
	uint64_t anchored; /* the anchored root above it, or 0 */
	bool moving; /* as in cfs_junction_end */
};
/* The first one from the root @from on, to any shard. Results are as in junction.h. */
int cfs_meta_next_site(struct cfs_meta *m, uint64_t from, struct cfs_junction_site *ret);
/* The anchored root at or above @dir, or 0. */
uint64_t cfs_meta_anchored_root(struct cfs_meta *m, uint64_t dir);
/* 0 if the root has its anchor here, with its junction on @shard. */
int cfs_meta_find_anchor(struct cfs_meta *m, uint64_t shard, uint64_t root);

/* ---- inside the state machine ---- */

struct cfs_tx;

int cfs_ms_op_enrol(struct cfs_tx *t, const uint8_t *body, uint32_t len);
int cfs_ms_fp_enrol(struct cfs_tx *t, const uint8_t *body, uint32_t len, struct cfs_footprint *fp);

#endif
