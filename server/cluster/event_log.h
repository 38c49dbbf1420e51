/* SPDX-License-Identifier: MIT */
/*
 * event_log.h - the events that one node knows of, in memory: the newest CFS_EVENTS_OF_KIND_MAX of
 * each kind. Any thread may call it. events/events.h stores, exchanges and serves them.
 */
#ifndef CFS_SERVER_CLUSTER_EVENT_LOG_H
#define CFS_SERVER_CLUSTER_EVENT_LOG_H

#include "server/member/host.h"

#include <claudefs/wire_events.h>

struct cfs_event_log;
struct cfs_meta;

/* Where an event happens. Nothing is recorded if `log` is NULL. */
struct cfs_event_source {
	struct cfs_event_log *log;
	const struct cfs_host *host; /* of the calling thread */
};

/* An event on the thread of @clock fires @timer at once. NULL if out of memory. */
struct cfs_event_log *cfs_event_log_new(struct cfs_clock *clock, struct cfs_timer *timer,
					uint64_t life);
void cfs_event_log_free(struct cfs_event_log *log);

/* Long texts are cut, and control characters become '?'. */
void cfs_event(struct cfs_event_source source, enum cfs_event_kind kind, const char *format, ...)
	CFS_PRINTF(3, 4);
/* Records @draft, of which `kind` and the texts count. */
void cfs_event_record(struct cfs_event_source source, const struct cfs_event *draft);
/* A draft that names @caller, which may be NULL. @why, if it is empty, follows from @status. */
struct cfs_event cfs_event_of_command(enum cfs_event_kind kind, const struct cfs_caller *caller,
				      uint32_t status, const char *why);
/* Appends the path of @ino to the text, or its number if @meta is NULL or the search is long. */
void cfs_event_add_path(struct cfs_event *draft, struct cfs_meta *meta, uint64_t ino);

/* Takes untrusted bytes of another node or of the file. False if they are no event. */
bool cfs_event_log_merge(struct cfs_event_log *log, const uint8_t cluster[16], const void *bytes);
/* Advances the logical clock to @order at least, and returns it. */
uint64_t cfs_event_log_witness(struct cfs_event_log *log, uint64_t order);
/* Copies up to CFS_EVENTS_PAGE_MAX events that came after @position, and advances that. */
unsigned cfs_event_log_read(struct cfs_event_log *log, uint64_t *position,
			    struct cfs_event ret_events[CFS_EVENTS_PAGE_MAX]);
/* Copies at most @max events of all kinds but @omitted, the newest first. Return: how many. */
unsigned cfs_event_log_newest(struct cfs_event_log *log, enum cfs_event_kind omitted, unsigned max,
			      struct cfs_event *ret_events);

#endif
