// SPDX-License-Identifier: MIT
/* gray_faults.c - see gray.h. */
#include "gray.h"

#include <jansson.h>

#define SLOW_DISK_FACTOR 2000u /* a request then takes 20 to 400 ms */
#define SLOW_PORT_BYTES_PER_S 250000u
#define LOSS_MIN_PPM 15000u
#define LOSS_MAX_PPM 50000u
#define SMALL_MESSAGE_BYTES 1500u

const char *const gray_names[GRAY_KINDS] = { "hung writes",  "hung disk",  "slow disk",
					     "slow port",    "lossy port", "small MTU",
					     "one-way port", "cut link",   "clock step" };

struct gray_fault gray_choose(void)
{
	struct gray_fault f = { .kind = (enum gray_kind)pick(GRAY_KINDS) };

	f.server = leader() && !pick(3) ? leader() : &world->servers[pick(world->n_servers)];
	f.other = &world->servers[(f.server->index + 1 + pick(world->n_servers - 1)) %
				  world->n_servers];
	f.disk = pick(f.server->n_disks);
	f.loss_ppm = LOSS_MIN_PPM + pick(LOSS_MAX_PPM - LOSS_MIN_PPM);
	f.step_ns = (pick(2) ? 1 : -1) * (int64_t)((10 + pick(1 + pick(3000000))) * SECOND);
	return f;
}

static void refuse_connections(const struct server *s, bool on)
{
	cfs_sim_net_refuse(s->machine, on);
	for_each_server(other)
	{
		if (on && other != s)
			cfs_sim_net_cut(s->machine, other->machine);
	}
}

void gray_set(const struct gray_fault *f, bool on)
{
	const enum gray_kind kind = on ? f->kind : GRAY_KINDS;
	const struct cfs_sim_faults disk = { .writes_hang = kind <= GRAY_HUNG_DISK,
					     .reads_hang = kind == GRAY_HUNG_DISK,
					     .slow = kind == GRAY_SLOW_DISK ? SLOW_DISK_FACTOR :
									      0 };
	const struct cfs_sim_port port = {
		.bytes_per_s = kind == GRAY_SLOW_PORT ? SLOW_PORT_BYTES_PER_S : 0,
		.loss_ppm = kind == GRAY_LOSSY_PORT ? f->loss_ppm : 0,
		.max_bytes = kind == GRAY_NO_LARGE ? SMALL_MESSAGE_BYTES : 0
	};

	trace("%s %s: node %u, disk %u, other node %u", gray_names[f->kind], on ? "begins" : "ends",
	      f->server->index, f->disk, f->other->index);
	cfs_sim_disk_faults(f->server->disks[f->disk], &disk);
	cfs_sim_net_port(f->server->machine, &port);
	if (f->kind == GRAY_ONE_WAY)
		refuse_connections(f->server, on);
	if (f->kind == GRAY_CUT_LINK)
		cfs_sim_net_partition(f->server->machine, f->other->machine, on);
	if (f->kind == GRAY_CLOCK)
		cfs_sim_node_step_clock(f->server->machine, on ? f->step_ns : -f->step_ns);
}

bool gray_impairs(const struct gray_fault *f, uint32_t target)
{
	if (f->kind <= GRAY_SLOW_DISK)
		return target == f->server->index + f->disk * DISK_ID_STEP;
	return f->kind <= GRAY_ONE_WAY && server_of(target) == f->server;
}

static json_t *leader_report(void)
{
	return leader() ? cfs_health_json(leader()->node->cluster.health) : NULL;
}

static json_int_t count_impaired(const json_t *report)
{
	json_t *counts = json_object_get(report, "impaired");
	json_int_t sum = 0;

	for (void *it = json_object_iter(counts); it; it = json_object_iter_next(counts, it))
		sum += json_integer_value(json_object_iter_value(it));
	return sum;
}

/* These lines come first. */
static const char *first_line(const json_t *report, bool warning)
{
	const char *line = json_string_value(
		json_array_get(json_object_get(report, warning ? "warnings" : "problems"), 0));

	return line ? line : "";
}

bool gray_has_alarm(void)
{
	json_t *report = leader_report();
	const bool alarm = count_impaired(report);

	json_decref(report);
	return alarm;
}

const char *gray_report(void)
{
	static char text[512];
	json_t *report = leader_report();

	snprintf(text, sizeof(text), "%s / %s", first_line(report, false),
		 first_line(report, true));
	json_decref(report);
	return text;
}

bool gray_is_named(const struct gray_fault *f)
{
	static const char *const symptoms[GRAY_KINDS] = {
		" hangs",      " hangs",	 " is slow",	      " is slow",
		" loses",      " no large ones", " passes no probes", " passes no probes",
		"the clock of"
	};
	json_t *report = leader_report();
	const char *line = first_line(report, f->kind == GRAY_CLOCK);
	char part[64], other[32];
	bool named;

	if (f->kind <= GRAY_SLOW_DISK)
		snprintf(part, sizeof(part), "target %u of %s ",
			 f->server->index + f->disk * DISK_ID_STEP, f->server->addr);
	else
		snprintf(part, sizeof(part), "server %s ", f->server->addr);
	snprintf(other, sizeof(other), "server %s ", f->other->addr);
	named = count_impaired(report) == 1 && strstr(line, part) &&
		strstr(line, symptoms[f->kind]) &&
		(f->kind != GRAY_CUT_LINK || strstr(line, other));
	json_decref(report);
	return named;
}
