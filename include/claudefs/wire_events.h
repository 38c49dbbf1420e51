/* SPDX-License-Identifier: MIT */
/*
 * wire_events.h - the event history.
 *
 * Every node sends the events that it has to every metadata server, which keeps the union. The
 * history does not use Raft, so it also records and answers without a quorum. Events are ordered by
 * a logical clock: `order` is above that of every event that the origin knew of, whatever its wall
 * clock shows.
 */
#ifndef CLAUDEFS_WIRE_EVENTS_H
#define CLAUDEFS_WIRE_EVENTS_H

#include <claudefs/wire_map.h>

#define CFS_OP_EVENTS_ADD \
	146 /* body: struct cfs_event, any number; reply: struct cfs_events_cursor */
#define CFS_OP_EVENTS_LIST 147 /* body: struct cfs_events_cursor; reply: JSON text */

#define CFS_EVENTS_OF_KIND_MAX 1000u
#define CFS_EVENTS_PAGE_MAX 64u

enum cfs_event_kind {
	CFS_EVENT_ELECTION,
	CFS_EVENT_FAILURE,
	CFS_EVENT_EVICTION,
	CFS_EVENT_HEALTH,
	CFS_EVENT_COMMAND,
	CFS_EVENT_VOLUME,
	CFS_EVENT_KINDS,
};

/* The file state_dir/events is a sequence of these, too. The texts are NUL-terminated. */
struct cfs_event {
	cfs_le32 crc; /* crc32c of the cluster's UUID and the bytes that follow */
	cfs_le32 kind; /* enum cfs_event_kind */
	cfs_le64 order, life; /* together they identify it; `life` is that of its origin */
	cfs_le64 time_ns; /* the origin's wall clock */
	char addr[CFS_ADDR_BYTES]; /* of the origin */
	char by[160], outcome[160]; /* of a command; otherwise empty */
	char text[360];
};
_Static_assert(sizeof(struct cfs_event) == 768, "cfs_event");

/*
 * `life` identifies one run of a server. In the reply to EVENTS_ADD, `position` is its logical
 * clock. EVENTS_LIST returns the events that it received after `position`, or all of them if `life`
 * is not its own, as {"now_ns": N, "life": N, "position": N, "more": bool, "events": []}.
 */
struct cfs_events_cursor {
	cfs_le64 life, position;
};

#endif
