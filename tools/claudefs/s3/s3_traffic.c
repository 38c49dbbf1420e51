// SPDX-License-Identifier: MIT
/* s3_traffic.c - see s3_traffic.h. */
#include "s3_traffic.h"

#include "placement/map.h"
#include "s3/traffic.h"
#include "s3_verbs.h"
#include "tools/claudefs/admin_call.h"
#include "tools/claudefs/cmd.h"
#include "tools/claudefs/table.h"
#include "tools/claudefs/health_print.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>

#define THREADS 32u

struct survey {
	const struct cfs_map *map;
	_Atomic uint32_t next;
	json_t **answers; /* by node. NULL: none; null: it uses no bucket */
};

static bool is_up(const struct cfs_map *map, uint32_t node)
{
	for (uint32_t i = 0; i < map->n_targets; i++)
		if (map->targets[i].node == node && map->targets[i].up)
			return true;
	return false;
}

static json_t *ask(const char *addr)
{
	char *text = malloc(CFS_BODY_MAX);
	json_t *status = NULL, *traffic;
	uint32_t len;

	if (text && !cmd_ask_server(addr, text, CFS_BODY_MAX, &len))
		status = json_loadb(text, len, 0, NULL);
	traffic = json_incref(json_object_get(status, "s3_traffic"));
	json_decref(status);
	free(text);
	return traffic;
}

static void *ask_nodes(void *arg)
{
	struct survey *s = arg;

	for (uint32_t node = s->next++; node < s->map->n_nodes; node = s->next++)
		if (is_up(s->map, node))
			s->answers[node] = ask(s->map->nodes[node].addr);
	return NULL;
}

static void run_survey(struct survey *s)
{
	pthread_t threads[THREADS - 1];
	unsigned n = 0;

	while (n + 1 < cfs_min(s->map->n_nodes, THREADS) &&
	       !pthread_create(&threads[n], NULL, ask_nodes, s))
		n++;
	ask_nodes(s);
	while (n)
		pthread_join(threads[--n], NULL);
}

json_t *s3_traffic_gather(const char *server)
{
	struct survey s = { .map = NULL };
	json_t *sum, *unanswered;
	json_int_t servers = 0;
	struct cfs_map *map;

	if (cmd_try_map(server, &map))
		return NULL;
	s.map = map;
	s.answers = calloc(map->n_nodes, sizeof(json_t *));
	if (s.answers)
		run_survey(&s);
	sum = cfs_s3_traffic_json(&(struct cfs_bucket_stat){ .failures = 0 });
	unanswered = json_array();
	for (uint32_t node = 0; s.answers && node < map->n_nodes; node++) {
		if (!s.answers[node])
			json_array_append_new(unanswered, json_string(map->nodes[node].addr));
		servers += json_is_object(s.answers[node]);
		cfs_s3_traffic_add(sum, s.answers[node]);
		json_decref(s.answers[node]);
	}
	json_object_set_new(sum, "servers", json_integer(servers));
	json_object_set_new(sum, "unanswered", unanswered);
	free(s.answers);
	cfs_map_put(map);
	if (servers)
		return sum;
	json_decref(sum);
	return NULL;
}

static const struct table_column columns[] = {
	{ "", 9, TABLE_LEFT },
	{ "PURPOSE", 14, TABLE_LEFT },
	{ "PUT", 10, TABLE_RIGHT },
	{ "GET", 10, TABLE_RIGHT },
	{ "DELETE", 8, TABLE_RIGHT | TABLE_OPTIONAL },
	{ "LIST", 8, TABLE_RIGHT | TABLE_OPTIONAL },
	{ "SENT", 10, TABLE_RIGHT },
	{ "RECEIVED", 10, TABLE_RIGHT },
	{ 0 },
};

static void print_purpose(const char *name, const json_t *usage)
{
	const json_t *requests = json_object_get(usage, "requests");

	TABLE_ROW("", name, cell_number(s3_number(requests, "put")).text,
		  cell_number(s3_number(requests, "get")).text,
		  cell_number(s3_number(requests, "delete")).text,
		  cell_number(s3_number(requests, "list")).text,
		  cell_bytes(s3_number(usage, "sent_bytes")).text,
		  cell_bytes(s3_number(usage, "received_bytes")).text);
}

void s3_traffic_print(const json_t *traffic)
{
	const json_t *requests = json_object_get(traffic, "requests");
	json_t *purposes = json_object_get(traffic, "purposes"), *value;
	const uint64_t servers = s3_number(traffic, "servers");
	const char *name;
	size_t i;

	printf("requests  %" PRIu64 " PUT, %" PRIu64 " GET, %" PRIu64 " DELETE, %" PRIu64
	       " LIST; %" PRIu64 " failed\n",
	       s3_number(requests, "put"), s3_number(requests, "get"),
	       s3_number(requests, "delete"), s3_number(requests, "list"),
	       s3_number(traffic, "failed_requests"));
	if (!purposes)
		return;
	printf("          by %" PRIu64 " %s; %" PRIu64 " of the failures were throttling\n",
	       servers, servers == 1 ? "server since its start" : "servers since their starts",
	       s3_number(traffic, "throttled_requests"));
	json_array_foreach(json_object_get(traffic, "unanswered"), i, value)
		health_print_line("          no figures from ", value);
	table_begin(columns);
	json_object_foreach(purposes, name, value) print_purpose(name, value);
	table_end();
}
