/* SPDX-License-Identifier: MIT */
/*
 * prober.h - measures this node's links to the other nodes of the map. Main reactor only.
 *
 * A probe is a small round trip and then a large one, on a connection of its own. The peers take
 * turns, 4 to 16 a second, so that a round takes at most 20 s with up to 320 nodes. A link whose
 * result has changed, or that loses packets, is probed again each second for a while.
 */
#ifndef CFS_SERVER_CLUSTER_VITALS_PROBER_H
#define CFS_SERVER_CLUSTER_VITALS_PROBER_H

#include "server/cluster/vitals/message.h"
#include "server/member/host.h"

#define CFS_PROBER_TICKS 4u /* each second */

struct cfs_prober;

/* NULL if out of memory. To stop: close, poll until not busy, free; these accept NULL. */
struct cfs_prober *cfs_prober_new(struct cfs_host *host);
void cfs_prober_close(struct cfs_prober *p);
bool cfs_prober_busy(const struct cfs_prober *p);
void cfs_prober_free(struct cfs_prober *p);

/* @self: this node in the host's map. */
void cfs_prober_tick(struct cfs_prober *p, const struct cfs_map_node *self);
/* Whether a probe of @peer that began at or after @since_ns has succeeded. If not, one is started. */
bool cfs_prober_reach(struct cfs_prober *p, const struct cfs_map_node *peer, uint64_t since_ns);
/* Moves the results since the last call into @msg, as far as they fit. */
void cfs_prober_collect(struct cfs_prober *p, struct cfs_vitals_msg *msg);
/* Whether the last probe of @peer failed for the dates of either side's certificate. */
bool cfs_prober_has_bad_dates(const struct cfs_prober *p, uint32_t peer);
/* The last results of the 16 worst links, as an object by address. */
struct json_t *cfs_prober_json(const struct cfs_prober *p);

/* Answers CFS_OP_LINK_PROBE. */
void cfs_prober_serve(struct cfs_caller *caller, const struct cfs_msg *msg);

#endif
