// SPDX-License-Identifier: MIT
/* event_log.c - see event_log.h. */
#include "server/cluster/event_log.h"

#include "base/crc32c.h"
#include "base/errname.h"
#include "base/escape.h"
#include "server/meta/path_walk.h"
#include "tls/creds.h"

#include <errno.h>
#include <inttypes.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define ORDER_MAX (1ull << 62)
#define PATH_STEPS_MAX 16u

struct entry {
	struct cfs_list link;
	uint64_t position;
	struct cfs_event event;
};

struct kind {
	unsigned count;
	struct entry *entries[CFS_EVENTS_OF_KIND_MAX]; /* the oldest first */
};

struct cfs_event_log {
	struct cfs_clock *clock;
	struct cfs_timer *timer;
	uint64_t life;
	pthread_mutex_t lock; /* of the rest */
	uint64_t order, position;
	struct cfs_list arrivals;
	struct kind kinds[CFS_EVENT_KINDS];
};

struct cfs_event_log *cfs_event_log_new(struct cfs_clock *clock, struct cfs_timer *timer,
					uint64_t life)
{
	struct cfs_event_log *log = calloc(1, sizeof(*log));

	if (!log)
		return NULL;
	log->clock = clock;
	log->timer = timer;
	log->life = life;
	pthread_mutex_init(&log->lock, NULL);
	cfs_list_init(&log->arrivals);
	return log;
}

void cfs_event_log_free(struct cfs_event_log *log)
{
	if (!log)
		return;
	for (struct kind *kind = log->kinds; kind < log->kinds + CFS_EVENT_KINDS; kind++)
		while (kind->count)
			free(kind->entries[--kind->count]);
	pthread_mutex_destroy(&log->lock);
	free(log);
}

static int compare(const struct cfs_event *a, const struct cfs_event *b)
{
	if (a->order != b->order)
		return cfs_le64_to_cpu(a->order) < cfs_le64_to_cpu(b->order) ? -1 : 1;
	if (a->life != b->life)
		return cfs_le64_to_cpu(a->life) < cfs_le64_to_cpu(b->life) ? -1 : 1;
	return 0;
}

/* What is too old is refused, so that all nodes end up with the same set and nothing circulates. */
static void insert(struct cfs_event_log *log, const struct cfs_event *event)
{
	struct kind *kind = &log->kinds[cfs_le32_to_cpu(event->kind)];
	const bool full = kind->count == CFS_EVENTS_OF_KIND_MAX;
	unsigned at = kind->count;
	struct entry *entry;

	while (at && compare(&kind->entries[at - 1]->event, event) > 0)
		at--;
	if (at ? !compare(&kind->entries[at - 1]->event, event) : full)
		return;
	entry = full ? kind->entries[0] : malloc(sizeof(*entry));
	if (!entry)
		return;
	if (full) {
		cfs_list_del(&entry->link);
		at--;
		for (unsigned i = 0; i < at; i++)
			kind->entries[i] = kind->entries[i + 1];
	} else {
		for (unsigned i = kind->count++; i > at; i--)
			kind->entries[i] = kind->entries[i - 1];
	}
	*entry = (struct entry){ .position = ++log->position, .event = *event };
	kind->entries[at] = entry;
	cfs_list_add_tail(&log->arrivals, &entry->link);
	log->order = cfs_max(log->order, cfs_le64_to_cpu(event->order));
}

static cfs_le32 checksum(const uint8_t cluster[16], const struct cfs_event *event)
{
	return cfs_cpu_to_le32(cfs_crc32c(cfs_crc32c(0, cluster, 16),
					  (const uint8_t *)event + sizeof(event->crc),
					  sizeof(*event) - sizeof(event->crc)));
}

static void clean_texts(struct cfs_event *event)
{
	const struct {
		char *text;
		size_t size;
	} texts[] = { { event->addr, sizeof(event->addr) },
		      { event->by, sizeof(event->by) },
		      { event->outcome, sizeof(event->outcome) },
		      { event->text, sizeof(event->text) } };

	for (size_t i = 0; i < CFS_ARRAY_SIZE(texts); i++) {
		texts[i].text[texts[i].size - 1] = 0;
		cfs_make_printable(texts[i].text);
	}
}

void cfs_event_record(struct cfs_event_source source, const struct cfs_event *draft)
{
	struct cfs_event_log *log = source.log;
	struct cfs_clock *clock = source.host->p.clock;
	struct cfs_event event = *draft;
	uint64_t time_ns;

	if (!log)
		return;
	time_ns = cfs_clock_real_ns(clock);
	event.time_ns = cfs_cpu_to_le64(time_ns);
	event.life = cfs_cpu_to_le64(log->life);
	snprintf(event.addr, sizeof(event.addr), "%s", source.host->advertise);
	clean_texts(&event);
	pthread_mutex_lock(&log->lock);
	event.order = cfs_cpu_to_le64(cfs_max(log->order + 1, time_ns / 1000));
	event.crc = checksum(source.host->cluster, &event);
	insert(log, &event);
	pthread_mutex_unlock(&log->lock);
	if (clock == log->clock && cfs_timer_armed(log->timer))
		cfs_timer_set(clock, log->timer, cfs_clock_boot_ns(clock));
}

void cfs_event(struct cfs_event_source source, enum cfs_event_kind kind, const char *format, ...)
{
	struct cfs_event draft = { .kind = cfs_cpu_to_le32(kind) };
	va_list args;

	va_start(args, format);
	vsnprintf(draft.text, sizeof(draft.text), format, args);
	va_end(args);
	cfs_event_record(source, &draft);
}

struct cfs_event cfs_event_of_command(enum cfs_event_kind kind, const struct cfs_caller *caller,
				      uint32_t status, const char *why)
{
	struct cfs_event draft = { .kind = cfs_cpu_to_le32(kind) };
	const struct cfs_conn *conn = caller ? caller->conn : NULL;

	if (conn) {
		const char *port = strrchr(conn->peer, ':');
		const char *name = conn->who ? conn->who->name : "";

		snprintf(draft.by, sizeof(draft.by), "%.64s%s%.*s", name, *name ? " at " : "",
			 (int)(port ? (size_t)(port - conn->peer) : strlen(conn->peer)),
			 conn->peer);
	}
	if (status)
		snprintf(draft.outcome, sizeof(draft.outcome), "failed: %.150s",
			 *why ? why : cfs_error_name(status));
	else
		snprintf(draft.outcome, sizeof(draft.outcome), "%.150s", *why ? why : "ok");
	return draft;
}

void cfs_event_add_path(struct cfs_event *draft, struct cfs_meta *meta, uint64_t ino)
{
	const size_t len = strlen(draft->text);
	int rc = ino == CFS_INO_ROOT ? 0 : -EAGAIN;
	struct cfs_path_walk walk;
	const char *path = "/";

	cfs_path_walk_init(&walk, ino);
	for (unsigned i = 0; meta && rc == -EAGAIN && i < PATH_STEPS_MAX; i++)
		rc = cfs_path_walk_step(meta, &walk, &path);
	if (rc)
		snprintf(draft->text + len, sizeof(draft->text) - len, " inode %" PRIu64, ino);
	else
		snprintf(draft->text + len, sizeof(draft->text) - len, " %.200s", path);
}

bool cfs_event_log_merge(struct cfs_event_log *log, const uint8_t cluster[16], const void *bytes)
{
	struct cfs_event event;

	memcpy(&event, bytes, sizeof(event));
	clean_texts(&event);
	if (event.crc != checksum(cluster, &event) || cfs_le64_to_cpu(event.order) > ORDER_MAX)
		return false;
	if (cfs_le32_to_cpu(event.kind) >= CFS_EVENT_KINDS)
		return true; /* of a later release */
	pthread_mutex_lock(&log->lock);
	insert(log, &event);
	pthread_mutex_unlock(&log->lock);
	return true;
}

uint64_t cfs_event_log_witness(struct cfs_event_log *log, uint64_t order)
{
	pthread_mutex_lock(&log->lock);
	if (order > log->order && order <= ORDER_MAX)
		log->order = order;
	order = log->order;
	pthread_mutex_unlock(&log->lock);
	return order;
}

unsigned cfs_event_log_read(struct cfs_event_log *log, uint64_t *position,
			    struct cfs_event ret_events[CFS_EVENTS_PAGE_MAX])
{
	struct cfs_list *pos = &log->arrivals;
	unsigned count = 0;

	pthread_mutex_lock(&log->lock);
	while (pos->prev != &log->arrivals &&
	       cfs_list_entry(pos->prev, struct entry, link)->position > *position)
		pos = pos->prev;
	for (; pos != &log->arrivals && count < CFS_EVENTS_PAGE_MAX; pos = pos->next) {
		const struct entry *entry = cfs_list_entry(pos, struct entry, link);

		ret_events[count++] = entry->event;
		*position = entry->position;
	}
	pthread_mutex_unlock(&log->lock);
	return count;
}

unsigned cfs_event_log_newest(struct cfs_event_log *log, enum cfs_event_kind omitted, unsigned max,
			      struct cfs_event *ret_events)
{
	unsigned taken[CFS_EVENT_KINDS] = { 0 }, count = 0;

	pthread_mutex_lock(&log->lock);
	while (count < max) {
		const struct cfs_event *newest = NULL;

		for (unsigned i = 0; i < CFS_EVENT_KINDS; i++) {
			const struct kind *kind = &log->kinds[i];
			const unsigned left = i == omitted ? 0 : kind->count - taken[i];

			if (left &&
			    (!newest || compare(&kind->entries[left - 1]->event, newest) > 0))
				newest = &kind->entries[left - 1]->event;
		}
		if (!newest)
			break;
		taken[cfs_le32_to_cpu(newest->kind)]++;
		ret_events[count++] = *newest;
	}
	pthread_mutex_unlock(&log->lock);
	return count;
}
