// SPDX-License-Identifier: MIT
/* lane: gate,long */
/*
 * Fuzz target: the event history, with a sequence of struct cfs_event as in the file and on the wire.
 * Each is offered as it is, and again with a correct checksum. What the log returns has printable
 * texts, and another node accepts it.
 */
#include "base/crc32c.h"
#include "server/cluster/event_log.h"
#include "server/cluster/events/finding.h"

#include <jansson.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const uint8_t cluster[16] = { 1, 2, 3 };

static void check_text(const char *text, size_t size)
{
	json_auto_t *utf8 = memchr(text, 0, size) ? json_string(text) : NULL;
	char key[CFS_FINDING_KEY_BYTES];

	CFS_ASSERT(utf8 && !strpbrk(text, "\n\r\033"));
	cfs_finding_key(text, key);
	CFS_ASSERT(memchr(key, 0, sizeof(key)));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static struct cfs_event page[CFS_EVENTS_PAGE_MAX];
	struct cfs_event_log *log = cfs_event_log_new(NULL, NULL, 1);
	struct cfs_event_log *other = cfs_event_log_new(NULL, NULL, 2);
	uint64_t position = 0;
	struct cfs_event event;

	for (size_t at = 0; at + sizeof(event) <= size; at += sizeof(event)) {
		cfs_event_log_merge(log, cluster, data + at);
		memcpy(&event, data + at, sizeof(event));
		event.crc = cfs_cpu_to_le32(cfs_crc32c(cfs_crc32c(0, cluster, sizeof(cluster)),
						       data + at + sizeof(event.crc),
						       sizeof(event) - sizeof(event.crc)));
		cfs_event_log_merge(log, cluster, &event);
	}
	for (unsigned count; (count = cfs_event_log_read(log, &position, page));) {
		for (const struct cfs_event *e = page; e < page + count; e++) {
			CFS_ASSERT(cfs_le32_to_cpu(e->kind) < CFS_EVENT_KINDS);
			check_text(e->addr, sizeof(e->addr));
			check_text(e->by, sizeof(e->by));
			check_text(e->outcome, sizeof(e->outcome));
			check_text(e->text, sizeof(e->text));
			CFS_ASSERT(cfs_event_log_merge(other, cluster, e));
		}
	}
	cfs_event_log_free(other);
	cfs_event_log_free(log);
	return 0;
}
