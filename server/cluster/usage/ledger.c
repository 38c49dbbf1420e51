// SPDX-License-Identifier: MIT
/*
 * ledger.c - see ledger.h. A report is spread over the periods that it covers. Rates are those of
 * the last period for which all clients have reported, so they do not swing with the heartbeats.
 */
#include "server/cluster/usage/ledger.h"

#include "base/escape.h"
#include "base/htable.h"
#include "base/list.h"

#include <jansson.h>
#include <string.h>

#define PERIODS 3u /* the present one, one that is still being reported, and the one shown */

enum list_id { LIST_CLIENTS, LIST_USERS, LIST_JOBS, LISTS };

struct meter {
	uint64_t totals[CFS_USAGE_KINDS];
	uint64_t period; /* the latest in `recent` */
	float recent[PERIODS][CFS_USAGE_KINDS]; /* by the period, modulo PERIODS */
};

struct entry {
	struct cfs_hnode node;
	struct cfs_list link;
	uint64_t id, heard_ns; /* the id is a session or a user */
	struct meter meter;
	char name[];
};

struct list {
	struct cfs_htable table;
	struct cfs_list by_age;
};

struct cfs_ledger {
	uint64_t period_ns;
	struct meter total;
	struct list lists[LISTS];
};

/* The time that a report covers. */
struct span {
	uint64_t now_ns, period;
	float parts[PERIODS]; /* that lie in this period, and in those before it */
};

/* ---- meters ---- */

/* The offset lets the first periods after a boot have predecessors. */
static uint64_t period_at(const struct cfs_ledger *ledger, uint64_t now_ns)
{
	return now_ns / ledger->period_ns + PERIODS;
}

static struct span span_of(const struct cfs_ledger *ledger, const struct cfs_usage_report *report,
			   uint64_t now_ns)
{
	const uint64_t length_ns =
		cfs_max(cfs_le32_to_cpu(report->interval_ms), 1u) * CFS_NSEC_PER_MSEC;
	struct span span = { .now_ns = now_ns, .period = period_at(ledger, now_ns) };
	uint64_t left_ns = length_ns;

	for (uint32_t age = 0; age < PERIODS; age++) {
		const uint64_t ns =
			cfs_min(left_ns, age ? ledger->period_ns : now_ns % ledger->period_ns);

		span.parts[age] = (float)ns / (float)length_ns;
		left_ns -= ns;
	}
	return span;
}

static void advance(struct meter *m, uint64_t period)
{
	for (uint32_t age = 0; age < PERIODS && period - age > m->period; age++)
		memset(m->recent[(period - age) % PERIODS], 0, sizeof(m->recent[0]));
	m->period = period;
}

static void add(struct meter *m, const struct span *span, const cfs_le64 *counts)
{
	advance(m, span->period);
	for (enum cfs_usage_kind kind = 0; kind < CFS_USAGE_KINDS; kind++) {
		const uint64_t count = cfs_le64_to_cpu(counts[kind]);

		m->totals[kind] += count;
		for (uint32_t age = 0; age < PERIODS; age++)
			m->recent[(span->period - age) % PERIODS][kind] +=
				(float)count * span->parts[age];
	}
}

static const float *shown_counts(const struct meter *m)
{
	return m->recent[(m->period + 1) % PERIODS];
}

/* ---- entries ---- */

static void forget_oldest(struct list *list)
{
	struct entry *e = cfs_list_first(&list->by_age, struct entry, link);

	cfs_htable_del(&list->table, &e->node);
	cfs_list_del(&e->link);
	free(e);
}

static struct entry *find_or_add(struct list *list, uint64_t id, const char *name)
{
	const uint64_t key = cfs_hash64(name, strlen(name), id);
	struct entry *e;

	cfs_htable_for_key(e, &list->table, key, node)
		if (e->id == id && !strcmp(e->name, name))
			return e;
	e = calloc(1, sizeof(*e) + strlen(name) + 1);
	if (!e)
		return NULL;
	e->id = id;
	memcpy(e->name, name, strlen(name) + 1);
	cfs_htable_add(&list->table, &e->node, key);
	cfs_list_add_tail(&list->by_age, &e->link);
	return e;
}

static void charge(struct list *list, uint64_t id, const char *name, const struct span *span,
		   const cfs_le64 *counts)
{
	struct entry *e = find_or_add(list, id, name);

	if (!e)
		return;
	e->heard_ns = span->now_ns;
	cfs_list_del(&e->link);
	cfs_list_add_tail(&list->by_age, &e->link);
	add(&e->meter, span, counts);
	if (list->table.n > CFS_LEDGER_ENTRIES_MAX)
		forget_oldest(list);
}

struct cfs_ledger *cfs_ledger_new(uint64_t period_ns)
{
	struct cfs_ledger *ledger = calloc(1, sizeof(*ledger));

	if (!ledger)
		return NULL;
	ledger->period_ns = period_ns;
	for (enum list_id id = 0; id < LISTS; id++)
		cfs_list_init(&ledger->lists[id].by_age);
	return ledger;
}

void cfs_ledger_free(struct cfs_ledger *ledger)
{
	for (enum list_id id = 0; ledger && id < LISTS; id++) {
		struct entry *e;

		cfs_htable_for_each(e, &ledger->lists[id].table, node)
			free(e);
		cfs_htable_free(&ledger->lists[id].table);
	}
	free(ledger);
}

uint32_t cfs_ledger_take(struct cfs_ledger *ledger, const struct cfs_ledger_source *from,
			 const void *body, uint32_t len)
{
	struct cfs_usage_report report;
	struct span span;

	if (len < CFS_USAGE_REPORT_BYTES(0) || len > sizeof(report))
		return CFS_E_PROTO;
	memcpy(&report, body, len);
	if (len != CFS_USAGE_REPORT_BYTES((uint64_t)cfs_le32_to_cpu(report.n_rows)))
		return CFS_E_PROTO;
	span = span_of(ledger, &report, from->now_ns);
	add(&ledger->total, &span, report.counts);
	charge(&ledger->lists[LIST_CLIENTS], from->session, from->name, &span, report.counts);
	for (uint32_t i = 0; i < cfs_le32_to_cpu(report.n_rows); i++) {
		struct cfs_usage_row *row = &report.rows[i];
		const uint32_t uid = cfs_le32_to_cpu(row->uid);

		row->job[sizeof(row->job) - 1] = 0;
		cfs_make_printable(row->job);
		charge(&ledger->lists[LIST_USERS], uid, "", &span, row->counts);
		charge(&ledger->lists[LIST_JOBS], uid, row->job, &span, row->counts);
	}
	return 0;
}

/* ---- the busiest ---- */

struct ranked {
	const struct entry *entry;
	double weight;
};

/* Among equals, such as idle ones, the most recent comes first. Return: how many there are. */
static uint32_t rank(const struct cfs_ledger *ledger, const struct list *list, uint64_t now_ns,
		     struct ranked top[CFS_LEDGER_SHOWN + 1])
{
	uint32_t count = 0;

	for (struct cfs_list *pos = list->by_age.prev; pos != &list->by_age; pos = pos->prev) {
		struct entry *e = cfs_list_entry(pos, struct entry, link);
		const uint64_t idle_ns = now_ns - e->heard_ns;
		double weight = 0;
		uint32_t at = count;

		if (idle_ns >
		    (count == CFS_LEDGER_SHOWN ? PERIODS * ledger->period_ns : CFS_LEDGER_IDLE_NS))
			break;
		advance(&e->meter, period_at(ledger, now_ns));
		for (enum cfs_usage_kind kind = 0; kind < CFS_USAGE_KINDS; kind++)
			weight += cfs_usage_weight(kind, shown_counts(&e->meter)[kind]);
		for (; at && top[at - 1].weight < weight; at--)
			top[at] = top[at - 1];
		top[at] = (struct ranked){ e, weight };
		count += count < CFS_LEDGER_SHOWN;
	}
	return count;
}

static json_t *describe(const struct cfs_ledger *ledger, const struct meter *m, json_t *row)
{
	static const char *const keys[CFS_USAGE_KINDS][2] = {
		{ "requests", "requests_per_s" },
		{ "creates", "creates_per_s" },
		{ "read_bytes", "read_bytes_per_s" },
		{ "written_bytes", "written_bytes_per_s" },
	};
	const double seconds = (double)ledger->period_ns / CFS_NSEC_PER_SEC;

	for (enum cfs_usage_kind kind = 0; kind < CFS_USAGE_KINDS; kind++) {
		json_object_set_new(row, keys[kind][0],
				    json_integer((json_int_t)(m->totals[kind] & INT64_MAX)));
		json_object_set_new(row, keys[kind][1],
				    json_real((double)shown_counts(m)[kind] / seconds));
	}
	return row;
}

static json_t *identity_json(enum list_id id, const struct entry *e)
{
	char name[CFS_NAME_MAX + 1];

	if (id == LIST_CLIENTS)
		return json_pack("{s:I, s:s}", "id", (json_int_t)e->id, "name",
				 cfs_escape_message(e->name, name, sizeof(name)));
	return json_pack("{s:s*, s:o}", "job", id == LIST_JOBS ? e->name : NULL, "uid",
			 e->id == CFS_USAGE_NO_USER ? json_null() :
						      json_integer((json_int_t)e->id));
}

json_t *cfs_ledger_json(struct cfs_ledger *ledger, uint64_t now_ns)
{
	static const char *const keys[LISTS] = { "clients", "users", "jobs" };
	json_t *doc = json_object();

	advance(&ledger->total, period_at(ledger, now_ns));
	json_object_set_new(doc, "total", describe(ledger, &ledger->total, json_object()));
	for (enum list_id id = 0; id < LISTS; id++) {
		struct ranked top[CFS_LEDGER_SHOWN + 1];
		const uint32_t count = rank(ledger, &ledger->lists[id], now_ns, top);
		json_t *rows = json_array();

		for (const struct ranked *r = top; r < top + count; r++)
			json_array_append_new(rows, describe(ledger, &r->entry->meter,
							     identity_json(id, r->entry)));
		json_object_set_new(doc, keys[id], rows);
	}
	return doc;
}
