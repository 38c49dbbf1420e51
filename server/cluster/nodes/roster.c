// SPDX-License-Identifier: MIT
/* roster.c - see roster.h. */
#include "server/cluster/nodes/roster.h"

#include "rpc/codec.h"
#include "server/cluster/map/target_index.h"
#include "server/target/service.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

/* It ends up in the map, in logs and in JSON. */
static bool addr_valid(const char addr[CFS_ADDR_BYTES])
{
	size_t len = 0;

	while (len < CFS_ADDR_BYTES && addr[len] > ' ' && addr[len] <= '~')
		len++;
	return len && len < CFS_ADDR_BYTES && !addr[len];
}

uint32_t cfs_report_encode(const struct cfs_report *report, uint8_t out[sizeof(*report)])
{
	const uint32_t listed = cfs_min(cfs_report_targets(report), CFS_MEMBER_TARGETS_MAX);
	const uint32_t n_extra = cfs_report_targets(report) - listed;
	const size_t facts_bytes = offsetof(struct cfs_node_facts, devices) +
				   listed * sizeof(report->facts.devices[0]);
	struct cfs_node_report head = report->head;
	struct cfs_node_facts facts = report->facts;
	struct cfs_builder b;

	head.n_targets = cfs_cpu_to_le32(listed);
	facts.bytes = cfs_cpu_to_le32((uint32_t)(facts_bytes + n_extra * sizeof(report->extra[0])));
	facts.n_notes = cfs_cpu_to_le16((uint16_t)report->notes.count);
	cfs_builder_init(&b, out, sizeof(*report));
	cfs_put_struct(&b, &head);
	cfs_put(&b, report->targets, listed * sizeof(report->targets[0]), "targets");
	cfs_put(&b, &facts, facts_bytes, "facts");
	cfs_put(&b, report->extra, n_extra * sizeof(report->extra[0]), "extra targets");
	cfs_put(&b, report->notes.items, report->notes.count * sizeof(struct cfs_node_note),
		"notes");
	CFS_ASSERT(cfs_builder_ok(&b) == 0);
	return (uint32_t)b.len;
}

static void take_extra_targets(const uint8_t *records, size_t bytes, struct cfs_report *ret)
{
	const size_t count = cfs_min(bytes / sizeof(ret->extra[0]), (size_t)CFS_EXTRA_TARGETS_MAX);

	memcpy(ret->extra, records, count * sizeof(ret->extra[0]));
	for (size_t i = 0; i < count; i++) {
		ret->extra[i].device[CFS_DEVICE_NAME_BYTES - 1] = 0;
		ret->targets[CFS_MEMBER_TARGETS_MAX + i] = ret->extra[i].report;
	}
	ret->head.n_targets = cfs_cpu_to_le32(CFS_MEMBER_TARGETS_MAX + (uint32_t)count);
}

static void take_facts(struct cfs_cursor *c, struct cfs_report *ret)
{
	const uint8_t *rest;
	uint32_t bytes;

	cfs_take_copy(c, &ret->facts, offsetof(struct cfs_node_facts, mark), "facts");
	bytes = cfs_le32_to_cpu(ret->facts.bytes);
	if (c->err || bytes < offsetof(struct cfs_node_facts, mark) ||
	    cfs_le16_to_cpu(ret->facts.n_notes) > CFS_NODE_NOTES_MAX) {
		cfs_cursor_fail(c, "facts");
		return;
	}
	rest = cfs_take_array(c, bytes - offsetof(struct cfs_node_facts, mark), 1, "facts");
	if (c->err)
		return;
	memcpy((uint8_t *)&ret->facts + offsetof(struct cfs_node_facts, mark), rest,
	       cfs_min((size_t)bytes, sizeof(ret->facts)) - offsetof(struct cfs_node_facts, mark));
	for (unsigned i = 0; i < CFS_MEMBER_TARGETS_MAX; i++)
		ret->facts.devices[i][CFS_DEVICE_NAME_BYTES - 1] = 0;
	if (cfs_report_targets(ret) == CFS_MEMBER_TARGETS_MAX && bytes > sizeof(ret->facts))
		take_extra_targets(rest + sizeof(ret->facts) -
					   offsetof(struct cfs_node_facts, mark),
				   bytes - sizeof(ret->facts), ret);
	ret->notes.count = cfs_le16_to_cpu(ret->facts.n_notes);
	cfs_take_copy(c, ret->notes.items, ret->notes.count * sizeof(struct cfs_node_note),
		      "notes");
	for (uint32_t i = 0; i < ret->notes.count && !c->err; i++)
		if (!cfs_note_valid(&ret->notes.items[i]))
			cfs_cursor_fail(c, "note");
}

int cfs_report_decode(const void *body, uint32_t len, struct cfs_report *ret)
{
	struct cfs_cursor c;

	cfs_cursor_init(&c, body, len);
	cfs_take_struct(&c, &ret->head);
	if (!cfs_report_targets(ret) || cfs_report_targets(ret) > CFS_MEMBER_TARGETS_MAX ||
	    !addr_valid(ret->head.addr) || !cfs_rack_valid(ret->head.rack))
		return -EPROTO;
	cfs_take_copy(&c, ret->targets, cfs_report_targets(ret) * sizeof(ret->targets[0]),
		      "targets");
	ret->facts = (struct cfs_node_facts){ 0 };
	ret->notes.count = 0;
	if (!c.err && c.left)
		take_facts(&c, ret);
	return cfs_cursor_end(&c);
}

const struct cfs_target_report *cfs_report_target(const struct cfs_report *report, uint32_t id)
{
	for (uint32_t i = 0; i < cfs_report_targets(report); i++)
		if (cfs_le32_to_cpu(report->targets[i].id) == id)
			return &report->targets[i];
	return NULL;
}

void cfs_roster_clear(struct cfs_roster *roster)
{
	while (roster->count)
		free(roster->entries[--roster->count]);
}

/* Where the entry with this address is, or belongs. */
static unsigned position(const struct cfs_roster *roster, const char *addr)
{
	unsigned low = 0, high = roster->count;

	while (low < high) {
		const unsigned middle = (low + high) / 2;

		if (strcmp(roster->entries[middle]->report.head.addr, addr) < 0)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

struct cfs_roster_entry *cfs_roster_find(const struct cfs_roster *roster, const char *addr)
{
	const unsigned at = position(roster, addr);

	return at < roster->count && !strcmp(roster->entries[at]->report.head.addr, addr) ?
		       roster->entries[at] :
		       NULL;
}

bool cfs_roster_is_fresh(const struct cfs_roster *roster, const struct cfs_roster_entry *entry)
{
	return entry && cfs_clock_boot_ns(roster->clock) < entry->heard_ns + CFS_NODE_DOWN_NS;
}

/* Takes the entry that has been silent longest out of the roster. NULL if none is silent. */
static struct cfs_roster_entry *evict(struct cfs_roster *roster)
{
	struct cfs_roster_entry *entry;
	unsigned oldest = 0;

	for (unsigned i = 1; i < roster->count; i++)
		if (roster->entries[i]->heard_ns < roster->entries[oldest]->heard_ns)
			oldest = i;
	entry = roster->entries[oldest];
	if (cfs_roster_is_fresh(roster, entry))
		return NULL;
	for (roster->count--; oldest < roster->count; oldest++)
		roster->entries[oldest] = roster->entries[oldest + 1];
	return memset(entry, 0, sizeof(*entry));
}

static struct cfs_roster_entry *new_entry(struct cfs_roster *roster, const char *addr)
{
	struct cfs_roster_entry *entry =
		roster->count < CFS_ROSTER_MAX ? calloc(1, sizeof(*entry)) : evict(roster);
	const unsigned at = position(roster, addr);

	if (!entry)
		return NULL;
	for (unsigned i = roster->count++; i > at; i--)
		roster->entries[i] = roster->entries[i - 1];
	roster->entries[at] = entry;
	return entry;
}

static bool differs(const struct cfs_report *a, const struct cfs_report *b)
{
	if (a->head.flags != b->head.flags || a->head.n_targets != b->head.n_targets)
		return true;
	for (uint32_t i = 0; i < cfs_report_targets(a); i++)
		if (a->targets[i].id != b->targets[i].id ||
		    a->targets[i].flags != b->targets[i].flags ||
		    a->targets[i].incarnation != b->targets[i].incarnation)
			return true;
	return false;
}

bool cfs_roster_note(struct cfs_roster *roster, const struct cfs_report *report)
{
	struct cfs_roster_entry *entry = cfs_roster_find(roster, report->head.addr);
	const bool news = !cfs_roster_is_fresh(roster, entry) || differs(&entry->report, report);

	if (!entry)
		entry = new_entry(roster, report->head.addr);
	if (!entry)
		return false;
	if (!entry->heard_ns || !cfs_roster_is_fresh(roster, entry))
		entry->since_ns = cfs_clock_boot_ns(roster->clock);
	entry->disconnected = false;
	entry->report.head = report->head;
	for (uint32_t i = 0; i < cfs_report_targets(report); i++)
		entry->report.targets[i] = report->targets[i];
	for (uint32_t i = 0; i + CFS_MEMBER_TARGETS_MAX < cfs_report_targets(report); i++)
		entry->report.extra[i] = report->extra[i];
	entry->report.facts = report->facts;
	entry->report.notes.count = report->notes.count;
	memcpy(entry->report.notes.items, report->notes.items,
	       report->notes.count * sizeof(report->notes.items[0]));
	entry->heard_ns = cfs_clock_boot_ns(roster->clock);
	return news;
}

enum cfs_node_liveness cfs_roster_node_live(const struct cfs_roster *roster,
					    const struct cfs_roster_entry *entry)
{
	if (entry && entry->verdict > CFS_VERDICT_ACCEPTED)
		return CFS_LIVE_DOWN;
	if (cfs_roster_is_fresh(roster, entry))
		return cfs_report_has(&entry->report, CFS_REPORT_STOPPING) ? CFS_LIVE_DOWN :
									     CFS_LIVE_UP;
	return cfs_clock_boot_ns(roster->clock) < roster->patient_until_ns ? CFS_LIVE_UNKNOWN :
									     CFS_LIVE_DOWN;
}

enum cfs_node_liveness cfs_roster_target_live(const struct cfs_roster *roster,
					      const struct cfs_roster_entry *entry,
					      const struct cfs_target_report *target)
{
	const enum cfs_node_liveness node = cfs_roster_node_live(roster, entry);

	if (node == CFS_LIVE_UP &&
	    (!(target && cfs_le32_to_cpu(target->flags) & CFS_TARGET_REPORT_UP) ||
	     cfs_roster_withholds(entry, target)))
		return CFS_LIVE_DOWN;
	return node;
}

/* A metadata server is the one with its journal's target. */
static bool speaks_for(const struct cfs_report *report, const struct cfs_map_node *node,
		       uint32_t target)
{
	return node->metadata ? !cfs_report_has(report, CFS_REPORT_STORAGE) && target == node->id :
				cfs_report_has(report, CFS_REPORT_STORAGE);
}

/* A map of version 1 has no incarnations. Nor has a reservation, which is out. */
static bool is_known_disk(const struct cfs_target *t, const struct cfs_target_report *disk)
{
	return t->incarnation ? cfs_same_disk(t->incarnation, cfs_le64_to_cpu(disk->incarnation)) :
				t->state != CFS_TARGET_OUT;
}

bool cfs_report_has_known_disk(const struct cfs_map *map, const struct cfs_report *report)
{
	for (uint32_t i = 0; i < cfs_report_targets(report); i++) {
		const struct cfs_target *t =
			cfs_map_target(map, cfs_le32_to_cpu(report->targets[i].id));

		if (t && is_known_disk(t, &report->targets[i]))
			return true;
	}
	return false;
}

/* The index of the node that the report speaks for, preferring one at its address; or -1. */
static int node_of(const struct cfs_target_index *index, const struct cfs_report *report)
{
	const struct cfs_map *map = index->map;
	int found = -1;

	for (uint32_t i = 0; i < cfs_report_targets(report); i++) {
		const struct cfs_target *t =
			cfs_target_index_find(index, cfs_le32_to_cpu(report->targets[i].id));

		if (!t || !speaks_for(report, &map->nodes[t->node], t->id))
			continue;
		if (!strcmp(map->nodes[t->node].addr, report->head.addr))
			return (int)t->node;
		if (found < 0 &&
		    (cfs_report_is_blank(report) || is_known_disk(t, &report->targets[i]) ||
		     (map->nodes[t->node].metadata && cfs_report_has_known_disk(map, report))))
			found = (int)t->node;
	}
	return found;
}

static unsigned rank(const struct cfs_roster *roster, const struct cfs_roster_entry *entry,
		     const struct cfs_map_node *node)
{
	const bool same_addr = !strcmp(entry->report.head.addr, node->addr);
	const bool up = cfs_roster_node_live(roster, entry) == CFS_LIVE_UP;

	if (same_addr)
		return up ? 3 : 1;
	return up ? 2 : 0;
}

void cfs_roster_survey(const struct cfs_roster *roster, const struct cfs_map *map,
		       struct cfs_survey *ret)
{
	struct cfs_target_index index;

	cfs_target_index_init(&index, map);
	for (uint32_t i = 0; i < map->n_nodes; i++)
		ret->nodes[i] = NULL;
	for (unsigned i = 0; i < roster->count; i++) {
		struct cfs_roster_entry *entry = roster->entries[i];
		const int at = node_of(&index, &entry->report);

		if (at >= 0 &&
		    rank(roster, entry, &map->nodes[at]) >
			    (ret->nodes[at] ? rank(roster, ret->nodes[at], &map->nodes[at]) : 0))
			ret->nodes[at] = entry;
	}
	for (uint32_t i = 0; i < map->n_targets; i++) {
		const struct cfs_roster_entry *entry = ret->nodes[map->targets[i].node];

		ret->targets[i] =
			entry ? cfs_report_target(&entry->report, map->targets[i].id) : NULL;
	}
}
