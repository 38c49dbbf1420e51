// SPDX-License-Identifier: MIT
/* health_latency.c - the health report's tables of the slowest drives and links. */
#include "server/cluster/health/health_i.h"
#include "server/cluster/vitals/judge.h"

#include <jansson.h>

#define ROWS_MAX 16u
#define FAULTY (1ull << 32) /* outranks any latency */

struct table {
	json_t *rows;
	uint64_t ranks[ROWS_MAX + 1]; /* descending */
};

static bool has_room(const struct table *t, uint64_t rank)
{
	return json_array_size(t->rows) < ROWS_MAX || rank > t->ranks[ROWS_MAX - 1];
}

static void insert(struct table *t, uint64_t rank, json_t *row)
{
	size_t at = json_array_size(t->rows);

	for (; at > 0 && t->ranks[at - 1] < rank; at--)
		t->ranks[at] = t->ranks[at - 1];
	t->ranks[at] = rank;
	json_array_insert_new(t->rows, at, row);
	json_array_remove(t->rows, ROWS_MAX);
}

static void add_drive(struct table *t, uint32_t node, const struct cfs_judged_drive *d)
{
	static const char *const states[] = { "ok", "slow", "hung" };
	const enum cfs_impairment impairment = cfs_drive_impairment(d);
	const uint64_t latency_us =
		cfs_max(impairment == CFS_UNUSABLE ? d->waiting_ms * 1000ull : 0, d->latency_us);
	const uint64_t rank = impairment * FAULTY + cfs_min(latency_us, FAULTY - 1);

	if (rank && has_room(t, rank))
		insert(t, rank,
		       json_pack("{s:I, s:I, s:I, s:s}", "node", (json_int_t)node, "target",
				 (json_int_t)d->target, "latency_us", (json_int_t)latency_us,
				 "state", states[impairment]));
}

static void add_link(struct table *t, const struct cfs_link_sample *sample)
{
	static const char *const states[] = { "ok", "slow", "lossy", "no_large", "cut" };
	const struct cfs_link_vitals *v = &sample->vitals;
	const uint64_t rank = sample->fault * FAULTY + cfs_le32_to_cpu(v->large_us);

	if (rank && has_room(t, rank))
		insert(t, rank,
		       json_pack("{s:I, s:I, s:I, s:I, s:s}", "node", (json_int_t)sample->from,
				 "peer", (json_int_t)cfs_le32_to_cpu(v->peer), "small_us",
				 (json_int_t)cfs_le32_to_cpu(v->small_us), "large_us",
				 (json_int_t)cfs_le32_to_cpu(v->large_us), "state",
				 states[sample->fault]));
}

/* A faulty port or link has its own row. */
static bool is_sound(const struct cfs_judge *j, const struct cfs_link_sample *sample)
{
	const uint32_t peer = cfs_le32_to_cpu(sample->vitals.peer);

	return !cfs_judged_port(cfs_judge_node(j, peer)) &&
	       !cfs_judge_has_bad_link(j, sample->from, &peer);
}

json_t *cfs_health_latency(const struct cfs_cluster_node *node)
{
	const struct cfs_judge *j = cfs_vitals_judge(node->vitals);
	struct table drives = { .rows = json_array() }, links = { .rows = json_array() };

	for (unsigned i = 0; i < j->n_nodes; i++) {
		const struct cfs_judged_node *n = j->nodes[i];

		if (!cfs_judge_is_alive(j, n))
			continue;
		for (unsigned k = 0; k < n->n_drives; k++)
			add_drive(&drives, n->id, &n->drives[k]);
		if (cfs_judged_port(n))
			add_link(&links, &cfs_judged_port(n)->evidence);
		else if (is_sound(j, &n->worst))
			add_link(&links, &n->worst);
	}
	for (unsigned i = 0; i < j->n_links; i++)
		if (j->links[i].damper.raised)
			add_link(&links, &j->links[i].evidence);
	return json_pack("{s:o, s:o}", "drives", drives.rows, "links", links.rows);
}
