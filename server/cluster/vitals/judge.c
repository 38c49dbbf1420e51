// SPDX-License-Identifier: MIT
/* judge.c - the table of nodes, and the verdicts on drives and clocks; see judge.h. */
#include "server/cluster/vitals/judge.h"

#include <stdlib.h>
#include <string.h>

#define SLOW_COST_US 20000u
#define OVERLOAD_LAG_US 200000u /* a client allows a second for the turns of a TLS handshake */
#define STALL_MS 1000u
#define STALLS_MASK 0xffffffu /* 24 reports */
#define STALLS_MIN 5 /* more than one stall below the deadline can cause */
#define STALLS_RATIO 4u

/* ---- nodes ---- */

unsigned cfs_judge_position(const struct cfs_judge *j, uint32_t id)
{
	unsigned low = 0, high = j->n_nodes;

	while (low < high) {
		const unsigned middle = (low + high) / 2;

		if (j->nodes[middle]->id < id)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

struct cfs_judged_node *cfs_judge_node(const struct cfs_judge *j, uint32_t id)
{
	const unsigned at = cfs_judge_position(j, id);

	return at < j->n_nodes && j->nodes[at]->id == id ? j->nodes[at] : NULL;
}

struct cfs_judged_node *cfs_judge_meet(struct cfs_judge *j, const struct cfs_map *map, uint32_t id)
{
	struct cfs_judged_node *n = cfs_judge_node(j, id);
	const unsigned at = cfs_judge_position(j, id);

	if (n || j->n_nodes == CFS_MAP_NODES_MAX || !cfs_map_node(map, id))
		return n;
	n = calloc(1, sizeof(*n));
	if (!n)
		return NULL;
	n->id = id;
	for (unsigned i = j->n_nodes++; i > at; i--)
		j->nodes[i] = j->nodes[i - 1];
	j->nodes[at] = n;
	return n;
}

static void forget_departed(struct cfs_judge *j, const struct cfs_map *map)
{
	unsigned kept = 0;

	for (unsigned i = 0; i < j->n_nodes; i++) {
		if (cfs_map_node(map, j->nodes[i]->id))
			j->nodes[kept++] = j->nodes[i];
		else
			free(j->nodes[i]);
	}
	j->n_nodes = kept;
}

void cfs_judge_clear(struct cfs_judge *j)
{
	while (j->n_nodes)
		free(j->nodes[--j->n_nodes]);
}

bool cfs_judge_is_alive(const struct cfs_judge *j, const struct cfs_judged_node *n)
{
	return n && n->alive_ns && j->now_ns < n->alive_ns + CFS_JUDGE_FRESH_NS;
}

void cfs_judge_note_alive(const struct cfs_judge *j, struct cfs_judged_node *n)
{
	if (!cfs_judge_is_alive(j, n))
		n->alive_since_ns = j->now_ns;
	n->alive_ns = j->now_ns;
}

uint64_t cfs_judged_steady_ns(const struct cfs_judged_node *n)
{
	return cfs_max(n->alive_since_ns, n->overloaded_ns);
}

static bool is_heard(const struct cfs_judge *j, const struct cfs_judged_node *n)
{
	return n->heard_ns && j->now_ns < n->heard_ns + CFS_JUDGE_FRESH_NS;
}

static int ascending(const void *a, const void *b)
{
	const int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;

	return (x > y) - (x < y);
}

int64_t cfs_judge_median(int64_t *values, size_t count)
{
	qsort(values, count, sizeof(*values), ascending);
	return count ? values[(count - 1) / 2] : 0;
}

/* ---- drives ---- */

const struct cfs_judged_drive *cfs_judged_drive(const struct cfs_judged_node *n, uint32_t target)
{
	for (unsigned i = 0; n && i < n->n_drives; i++)
		if (n->drives[i].target == target)
			return &n->drives[i];
	return NULL;
}

enum cfs_impairment cfs_drive_impairment(const struct cfs_judged_drive *d)
{
	if (d && d->hung.raised)
		return CFS_UNUSABLE;
	if (d && (d->slow[CFS_IO_READ].raised || d->slow[CFS_IO_WRITE].raised || d->stalls.raised))
		return CFS_SLOW;
	return CFS_SOUND;
}

static uint32_t count_stalls(const struct cfs_judged_drive *d)
{
	return (uint32_t)__builtin_popcount(d->stalled);
}

/* Between its stalls such a drive is fast, so its mean latency says little. */
static void judge_stalls(const struct cfs_judge *j, struct cfs_judged_drive *d, bool stalled)
{
	d->stalled = d->hung.raised ? 0 : (d->stalled << 1 | stalled) & STALLS_MASK;
	if (stalled && count_stalls(d) >= STALLS_MIN &&
	    count_stalls(d) > STALLS_RATIO * j->usual_stalls)
		cfs_damper_raise(&d->stalls, j->now_ns);
	else
		cfs_damper_note(&d->stalls, d->stalls.raised && count_stalls(d) >= STALLS_MIN / 2,
				j->now_ns, 0);
}

static void take_drive(const struct cfs_judge *j, struct cfs_judged_drive *d,
		       const struct cfs_drive_vitals *vitals)
{
	d->waiting_ms = cfs_le32_to_cpu(vitals->waiting_ms);
	if (vitals->latency_us)
		d->latency_us = cfs_le32_to_cpu(vitals->latency_us);
	if (cfs_le32_to_cpu(vitals->flags) & CFS_DRIVE_HUNG)
		cfs_damper_raise(&d->hung, j->now_ns);
	else
		cfs_damper_note(&d->hung, false, j->now_ns, 0);
	judge_stalls(j, d, d->waiting_ms >= STALL_MS && !vitals->latency_us);
	for (enum cfs_io_class io = 0; io < CFS_IO_CLASSES; io++) {
		const uint32_t cost_us = cfs_le32_to_cpu(vitals->cost_us[io]);
		const bool slow = cost_us > SLOW_COST_US && j->usual_cost_us[io] &&
				  cost_us / CFS_JUDGE_RATIO > j->usual_cost_us[io];

		if (!cost_us)
			continue;
		d->cost_us[io] = cost_us;
		d->slow_us = slow ? cfs_max(d->latency_us, cost_us) : d->slow_us;
		cfs_damper_note(&d->slow[io], slow, j->now_ns, CFS_DAMPER_RAISE_NS);
	}
}

static void take_drives(const struct cfs_judge *j, struct cfs_judged_node *n,
			const struct cfs_vitals_msg *msg)
{
	const unsigned count = cfs_le16_to_cpu(msg->head.n_drives);
	struct cfs_judged_drive drives[CFS_VITALS_DRIVES_MAX];

	for (unsigned i = 0; i < count; i++) {
		const uint32_t target = cfs_le32_to_cpu(msg->drives[i].target);
		const struct cfs_judged_drive *known = cfs_judged_drive(n, target);

		drives[i] = known ? *known : (struct cfs_judged_drive){ .target = target };
		take_drive(j, &drives[i], &msg->drives[i]);
		if (msg->head.challenge)
			drives[i].proved = cfs_le32_to_cpu(msg->drives[i].flags) & CFS_DRIVE_PROVED;
	}
	memcpy(n->drives, drives, count * sizeof(drives[0]));
	n->n_drives = count;
}

static uint32_t usual_cost_us(const struct cfs_judge *j, enum cfs_io_class io)
{
	int64_t costs[CFS_MAP_TARGETS_MAX];
	size_t count = 0;

	for (unsigned i = 0; i < j->n_nodes; i++) {
		const struct cfs_judged_node *n = j->nodes[i];

		for (unsigned k = 0; is_heard(j, n) && k < n->n_drives; k++)
			if (n->drives[k].cost_us[io] && count < CFS_MAP_TARGETS_MAX)
				costs[count++] = n->drives[k].cost_us[io];
	}
	return (uint32_t)cfs_judge_median(costs, count);
}

static uint32_t usual_stalls(const struct cfs_judge *j)
{
	int64_t stalls[CFS_MAP_TARGETS_MAX];
	size_t count = 0;

	for (unsigned i = 0; i < j->n_nodes; i++) {
		const struct cfs_judged_node *n = j->nodes[i];

		for (unsigned k = 0; is_heard(j, n) && k < n->n_drives; k++)
			if (count < CFS_MAP_TARGETS_MAX)
				stalls[count++] = count_stalls(&n->drives[k]);
	}
	return (uint32_t)cfs_judge_median(stalls, count);
}

/* ---- clocks ---- */

static uint64_t distance(int64_t a, int64_t b)
{
	return a > b ? (uint64_t)a - (uint64_t)b : (uint64_t)b - (uint64_t)a;
}

/* A faulty port delays messages, which looks like a clock that is behind. */
static bool tells_time(const struct cfs_judge *j, const struct cfs_judged_node *n)
{
	return is_heard(j, n) && !cfs_judged_port(n);
}

static void judge_clocks(struct cfs_judge *j)
{
	int64_t offsets[CFS_MAP_NODES_MAX];
	size_t count = 0, agreeing = 0;
	bool split;

	for (unsigned i = 0; i < j->n_nodes; i++)
		if (tells_time(j, j->nodes[i]))
			offsets[count++] = j->nodes[i]->offset_ns;
	j->usual_offset_ns = cfs_judge_median(offsets, count);
	j->clock_spread_ns = count ? distance(offsets[0], offsets[count - 1]) : 0;
	for (size_t i = 0; i < count; i++)
		agreeing += distance(offsets[i], j->usual_offset_ns) <= CFS_CLOCK_SKEW_NS;
	split = count && agreeing <= count / 2;
	cfs_damper_note(&j->clock_split, split, j->now_ns, CFS_DAMPER_RAISE_NS);
	for (unsigned i = 0; i < j->n_nodes && !split; i++) {
		struct cfs_judged_node *n = j->nodes[i];

		if (tells_time(j, n))
			cfs_damper_note(&n->clock,
					distance(n->offset_ns, j->usual_offset_ns) >
						CFS_CLOCK_SKEW_NS,
					j->now_ns, CFS_DAMPER_RAISE_NS);
	}
}

/* ---- all of them ---- */

void cfs_judge_take(struct cfs_judge *j, const struct cfs_map *map,
		    const struct cfs_vitals_msg *msg, uint64_t now_ns, uint64_t real_ns)
{
	struct cfs_judged_node *n = cfs_judge_meet(j, map, cfs_le32_to_cpu(msg->head.node));

	j->now_ns = now_ns;
	if (!n)
		return;
	n->heard_ns = now_ns;
	n->traffic = cfs_le64_to_cpu(msg->head.traffic);
	n->lag_us = cfs_le16_to_cpu(msg->head.lag_ms) * 1000u;
	if (n->lag_us >= OVERLOAD_LAG_US)
		n->overloaded_ns = now_ns;
	n->offset_ns = (int64_t)(cfs_le64_to_cpu(msg->head.real_ns) - real_ns);
	cfs_judge_note_alive(j, n);
	take_drives(j, n, msg);
	for (unsigned i = 0; i < cfs_le16_to_cpu(msg->head.n_links); i++)
		cfs_judge_take_link(j, map, n, &msg->links[i]);
	if (!msg->head.challenge)
		return;
	n->challenge = cfs_le32_to_cpu(msg->head.challenge);
	n->n_unreached = cfs_le16_to_cpu(msg->head.n_unreached);
	for (unsigned i = 0; i < n->n_unreached; i++)
		n->unreached[i] = cfs_le32_to_cpu(msg->unreached[i]);
}

void cfs_judge_tick(struct cfs_judge *j, const struct cfs_map *map, uint64_t now_ns)
{
	j->now_ns = now_ns;
	forget_departed(j, map);
	for (enum cfs_io_class io = 0; io < CFS_IO_CLASSES; io++)
		j->usual_cost_us[io] = usual_cost_us(j, io);
	j->usual_stalls = usual_stalls(j);
	cfs_judge_links_tick(j);
	judge_clocks(j);
}

enum cfs_impairment cfs_judge_target(const struct cfs_judge *j, const struct cfs_map *map,
				     const struct cfs_target *t)
{
	const struct cfs_judged_node *n = cfs_judge_node(j, map->nodes[t->node].id);
	const struct cfs_judged_port *port = cfs_judged_port(n);
	const enum cfs_impairment drive = cfs_drive_impairment(cfs_judged_drive(n, t->id));

	if (!port || drive == CFS_UNUSABLE)
		return drive;
	return port->evidence.fault >= CFS_LINK_NO_LARGE ? CFS_UNUSABLE : CFS_SLOW;
}

static bool has_well_linked_server(const struct cfs_judge *j, const struct cfs_map *map)
{
	for (const struct cfs_map_node *node = map->nodes; node < map->nodes + map->n_nodes; node++)
		if (node->metadata && cfs_judge_is_alive(j, cfs_judge_node(j, node->id)) &&
		    !cfs_judge_has_bad_link(j, node->id, NULL))
			return true;
	return false;
}

/* A leader that cannot hear a node takes it for down, so the ends of a faulty link give way. */
bool cfs_judge_shuns(const struct cfs_judge *j, const struct cfs_map *map,
		     const struct cfs_target *t)
{
	const struct cfs_judged_node *n = cfs_judge_node(j, map->nodes[t->node].id);

	return n && (cfs_judge_target(j, map, t) != CFS_SOUND ||
		     (n->clock.raised && !j->clock_split.raised) ||
		     (cfs_judge_has_bad_link(j, n->id, NULL) && has_well_linked_server(j, map)));
}
