/* SPDX-License-Identifier: MIT */
/*
 * settings.h - keeps the replica's offers equal to the primary's settings (wire_mirror_settings.h).
 *
 * The replica sends a hash of its offers, and the primary answers with all its settings if they
 * differ. Once the hashes agree, the primary records what it has sent. What a cluster refuses is
 * tried again with the next round, and is only a warning.
 */
#ifndef CFS_MIRROR_SETTINGS_H
#define CFS_MIRROR_SETTINGS_H

#include "tools/mirror-agent/task.h"

static inline bool cfs_settings_travel(const struct cfs_end *end)
{
	return cfs_roles_at_level_6(&end->own.mirror, &end->peer.mirror) && !end->config.local &&
	       !(end->own.mirror.orders & CFS_ORDER_MEMBER);
}

/*
 * Both agents call it after a round or pass. @surveys is NULL for an end by itself. Without
 * @has_all_members, the replica loses no offer. Fails as in end.h.
 */
int cfs_settings_exchange(struct cfs_end *end, struct cfs_surveys *surveys, bool has_all_members);
/* Before rounds: lifts the directory quotas of a replica, except the site's own. */
void cfs_settings_lift(struct cfs_end *end, const struct cfs_surveys *surveys);

#endif
