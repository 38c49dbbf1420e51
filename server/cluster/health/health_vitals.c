// SPDX-License-Identifier: MIT
/* health_vitals.c - the health report's lines on drives, ports, links and clocks that half work. */
#include "base/escape.h"
#include "server/cluster/health/health_i.h"
#include "server/cluster/vitals/complaints.h"
#include "server/cluster/vitals/judge.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <string.h>

#define LISTED_MAX 8u /* lines of each kind; all are counted */
#define NO_LARGE_TEXT \
	"passes small messages but no large ones: check its MTU, speed and error counters"

struct findings {
	const struct cfs_cluster_node *node;
	const struct cfs_map *map;
	const struct cfs_judge *judge;
	uint64_t now_ns;
	json_t *problems, *warnings;
	unsigned hung, slow, ports, links, clocks, client_clocks, complaints;
};

struct text {
	char s[192];
};

static void add_line(json_t *lines, unsigned *count, json_t *line)
{
	if ((*count)++ < LISTED_MAX)
		json_array_append(lines, line);
	json_decref(line);
}

static const char *name_of(const struct findings *f, uint32_t id)
{
	const struct cfs_map_node *node = cfs_map_node(f->map, id);

	return node ? cfs_node_name(f->node, node->addr) : "a removed server";
}

/* With the address, by which a network's administrator knows the port. */
static struct text endpoint_of(const struct findings *f, uint32_t id)
{
	const struct cfs_map_node *node = cfs_map_node(f->map, id);
	const char *name = name_of(f, id);
	struct text text;

	if (node && strcmp(name, node->addr) != 0)
		snprintf(text.s, sizeof(text.s), "%s (%s)", name, node->addr);
	else
		snprintf(text.s, sizeof(text.s), "%s", name);
	return text;
}

static struct text duration(uint64_t ns)
{
	static const struct {
		double seconds;
		const char *name;
	} units[] = { { 86400, "days" }, { 3600, "hours" }, { 60, "minutes" }, { 1, "s" } };
	const double seconds = (double)ns / CFS_NSEC_PER_SEC;
	struct text text;

	snprintf(text.s, sizeof(text.s), "%.*f ms", seconds < 0.01, seconds * 1000);
	for (unsigned i = CFS_ARRAY_SIZE(units); i-- > 0 && seconds >= 1.5 * units[i].seconds;)
		snprintf(text.s, sizeof(text.s), "%.0f %s", seconds / units[i].seconds,
			 units[i].name);
	return text;
}

/* ---- drives ---- */

static struct text drive_name(const struct findings *f, const struct cfs_target *t)
{
	const struct cfs_survey *survey = &f->node->membership->survey;
	const struct cfs_target_report *said = survey->targets[t - f->map->targets];
	const struct cfs_report *report = said ? &survey->nodes[t->node]->report : NULL;
	char device[96] = "";
	struct text text;

	if (said)
		cfs_escape(cfs_report_device(report, (size_t)(said - report->targets)), device,
			   sizeof(device));
	snprintf(text.s, sizeof(text.s), "target %" PRIu32 " of %s%s%s%s", t->id,
		 name_of(f, f->map->nodes[t->node].id), *device ? " (" : "", device,
		 *device ? ")" : "");
	return text;
}

static const char *service_text(bool up)
{
	return up ? "it stays in service while data may need it" : "it is out of service";
}

static void add_drive(struct findings *f, const struct cfs_target *t)
{
	const struct cfs_judged_node *n = cfs_judge_node(f->judge, f->map->nodes[t->node].id);
	const struct cfs_judged_drive *d = cfs_judged_drive(n, t->id);
	const enum cfs_impairment impairment =
		cfs_judge_is_alive(f->judge, n) ? cfs_drive_impairment(d) : CFS_SOUND;

	if (impairment == CFS_UNUSABLE && d->hung.run)
		add_line(f->problems, &f->hung,
			 json_sprintf("%s has hung, and is watched before it is trusted again",
				      drive_name(f, t).s));
	else if (impairment == CFS_UNUSABLE)
		add_line(f->problems, &f->hung,
			 json_sprintf("%s hangs: a request has waited %s; %s", drive_name(f, t).s,
				      duration(d->waiting_ms * CFS_NSEC_PER_MSEC).s,
				      service_text(t->up)));
	else if (impairment == CFS_SLOW && d->stalls.raised)
		add_line(f->problems, &f->slow,
			 json_sprintf("%s stalls repeatedly for over a second; %s",
				      drive_name(f, t).s, service_text(t->up)));
	else if (impairment == CFS_SLOW)
		add_line(f->problems, &f->slow,
			 json_sprintf("%s is slow: a request takes %s, over %u times as long as on "
				      "other drives; %s",
				      drive_name(f, t).s, duration(d->slow_us * 1000ull).s,
				      CFS_JUDGE_RATIO, service_text(t->up)));
}

/* ---- ports and links ---- */

static struct text symptom(const struct cfs_link_sample *sample)
{
	const struct text time = duration(cfs_le32_to_cpu(sample->vitals.large_us) * 1000ull);
	const unsigned kib = CFS_PROBE_BYTES >> 10;
	struct text text;

	if (sample->fault == CFS_LINK_SLOW)
		snprintf(text.s, sizeof(text.s), "is slow: a round trip of %u KiB takes %.20s", kib,
			 time.s);
	else if (sample->fault == CFS_LINK_LOSSY)
		snprintf(text.s, sizeof(text.s),
			 "loses %.1f%% of its packets, and a round trip of %u KiB takes %.20s",
			 cfs_le32_to_cpu(sample->vitals.loss_ppm) / 1e4, kib, time.s);
	else
		snprintf(text.s, sizeof(text.s), "%s",
			 sample->fault == CFS_LINK_NO_LARGE ?
				 NO_LARGE_TEXT :
				 "passes no probes: check cables, routes, firewalls and the MTU");
	return text;
}

static bool has_target_up(const struct cfs_map *map, const struct cfs_map_node *node)
{
	for (const struct cfs_target *t = map->targets; t < map->targets + map->n_targets; t++)
		if (&map->nodes[t->node] == node && t->up)
			return true;
	return false;
}

static void add_port(struct findings *f, const struct cfs_map_node *node)
{
	const struct cfs_judged_node *n = cfs_judge_node(f->judge, node->id);
	const struct cfs_judged_port *port = cfs_judged_port(n);
	const char *direction;

	if (!port)
		return;
	if (port->evidence.fault != CFS_LINK_CUT ||
	    (n->ports[CFS_INBOUND].damper.raised && n->ports[CFS_OUTBOUND].damper.raised))
		direction = "of";
	else
		direction = n->ports[CFS_INBOUND].damper.raised ? "to" : "from";
	add_line(f->problems, &f->ports,
		 json_sprintf("the network link %s server %s %s; %s", direction,
			      endpoint_of(f, node->id).s, symptom(&port->evidence).s,
			      has_target_up(f->map, node) ?
				      "its targets stay in service while data may need them" :
				      "its targets are out of service"));
}

static const struct cfs_judged_link *reverse_of(const struct cfs_judge *j,
						const struct cfs_judged_link *link)
{
	for (const struct cfs_judged_link *l = j->links; l < j->links + j->n_links; l++)
		if (l->damper.raised &&
		    l->evidence.from == cfs_le32_to_cpu(link->evidence.vitals.peer) &&
		    link->evidence.from == cfs_le32_to_cpu(l->evidence.vitals.peer))
			return l;
	return NULL;
}

static void add_link(struct findings *f, const struct cfs_judged_link *link)
{
	const struct cfs_judged_link *reverse = reverse_of(f->judge, link);

	if (!link->damper.raised || (reverse && reverse->evidence.from < link->evidence.from))
		return;
	add_line(f->problems, &f->links,
		 json_sprintf("the link %s server %s %s server %s %s", reverse ? "between" : "from",
			      endpoint_of(f, link->evidence.from).s, reverse ? "and" : "to",
			      endpoint_of(f, cfs_le32_to_cpu(link->evidence.vitals.peer)).s,
			      symptom(&link->evidence).s));
}

/* ---- clocks and clients ---- */

static json_t *skew_line(const char *kind, const char *name, int64_t skew_ns)
{
	return json_sprintf("the clock of %s %s is %s %s that of most servers", kind, name,
			    duration(skew_ns < 0 ? -(uint64_t)skew_ns : (uint64_t)skew_ns).s,
			    skew_ns < 0 ? "behind" : "ahead of");
}

static void add_clocks(struct findings *f)
{
	const struct cfs_judge *j = f->judge;

	if (j->clock_split.raised) {
		add_line(f->warnings, &f->clocks,
			 json_sprintf("the servers' clocks differ by %s, and no majority agrees",
				      duration(j->clock_spread_ns).s));
		return;
	}
	for (unsigned i = 0; i < j->n_nodes; i++) {
		const struct cfs_judged_node *n = j->nodes[i];

		if (n->clock.raised && !n->clock.run && cfs_judge_is_alive(j, n))
			add_line(f->warnings, &f->clocks,
				 skew_line("server", name_of(f, n->id),
					   (int64_t)((uint64_t)n->offset_ns -
						     (uint64_t)j->usual_offset_ns)));
	}
}

/* A clock that is years off stops all messages, so its offset cannot be measured. */
static void add_handshakes(const struct findings *f)
{
	unsigned count = 0;

	for (const struct cfs_map_node *n = f->map->nodes; n < f->map->nodes + f->map->n_nodes; n++)
		if (cfs_vitals_has_bad_dates(f->node->vitals, n->id))
			add_line(f->problems, &count,
				 json_sprintf("the TLS handshake with server %s fails for a "
					      "certificate's dates: check that server's clock, and "
					      "whether a certificate has expired",
					      name_of(f, n->id)));
}

/* The clients that have the same trouble. */
struct group {
	unsigned count;
	const char *first;
};

static void join(struct group *g, const struct cfs_complainant *c)
{
	if (!g->count++)
		g->first = c->name;
}

static void add_paths(struct findings *f, const struct cfs_map_node *node,
		      const struct group groups[CFS_PATH_CUT + 1])
{
	static const char *const verbs[] = {
		[CFS_PATH_SLOW] = "get slow answers from",
		[CFS_PATH_NO_LARGE] = "cannot exchange large messages with",
		[CFS_PATH_CUT] = "cannot reach",
	};

	for (enum cfs_path_fault fault = CFS_PATH_SLOW; fault <= CFS_PATH_CUT; fault++)
		if (groups[fault].count)
			add_line(f->warnings, &f->complaints,
				 json_sprintf("%u client(s), among them %s, %s server %s",
					      groups[fault].count, groups[fault].first,
					      verbs[fault], endpoint_of(f, node->id).s));
}

static void add_client(struct findings *f, const struct cfs_complainant *c)
{
	if (c->skewed > 1)
		add_line(f->warnings, &f->client_clocks, skew_line("client", c->name, c->skew_ns));
	if (c->own_link == CFS_PATH_SLOW || c->own_link == CFS_PATH_NO_LARGE)
		add_line(f->warnings, &f->complaints,
			 json_sprintf("the network link of client %s %s", c->name,
				      c->own_link == CFS_PATH_SLOW ? "is slow or full" :
								     NO_LARGE_TEXT));
}

static void add_clients(struct findings *f)
{
	const struct cfs_complaints *all = cfs_vitals_complaints(f->node->vitals);
	struct group groups[CFS_MAP_NODES_MAX][CFS_PATH_CUT + 1] = { 0 };

	for (const struct cfs_complainant *c = all->clients;
	     c < all->clients + CFS_COMPLAINANTS_MAX; c++) {
		if (!cfs_complainant_is_current(c, f->now_ns))
			continue;
		add_client(f, c);
		for (unsigned i = 0; i < c->n_paths; i++) {
			const struct cfs_map_node *node =
				cfs_complaint_node(c, i, f->judge, f->map);

			if (node)
				join(&groups[node - f->map->nodes][c->paths[i].fault], c);
		}
	}
	for (uint32_t i = 0; i < f->map->n_nodes; i++)
		add_paths(f, &f->map->nodes[i], groups[i]);
}

/* ---- the report ---- */

json_t *cfs_health_find_faults(const struct cfs_cluster_node *n, json_t *problems, json_t *warnings)
{
	struct findings f = { .node = n,
			      .map = n->host->map,
			      .judge = cfs_vitals_judge(n->vitals),
			      .now_ns = cfs_clock_boot_ns(n->host->p.clock),
			      .problems = problems,
			      .warnings = warnings };

	cfs_membership_survey(n->membership);
	for (uint32_t i = 0; i < f.map->n_targets; i++)
		add_drive(&f, &f.map->targets[i]);
	for (uint32_t i = 0; i < f.map->n_nodes; i++)
		add_port(&f, &f.map->nodes[i]);
	for (unsigned i = 0; i < f.judge->n_links; i++)
		add_link(&f, &f.judge->links[i]);
	add_clocks(&f);
	add_handshakes(&f);
	add_clients(&f);
	return json_pack("{s:i, s:i, s:i, s:i, s:i, s:i, s:i}", "hung_drives", f.hung,
			 "slow_drives", f.slow, "ports", f.ports, "links", f.links, "server_clocks",
			 f.clocks, "client_clocks", f.client_clocks, "client_paths", f.complaints);
}
