// SPDX-License-Identifier: MIT
/* cmd_events.c - `claudefs events`: prints the cluster's event history, and follows it. */
#include "base/escape.h"
#include "placement/map.h"
#include "tools/claudefs/admin_call.h"
#include "tools/claudefs/cmd.h"
#include "tools/claudefs/terminal.h"
#include "tools/claudefs/options.h"

#include <claudefs/wire_events.h>
#include <errno.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define VERB "events"
#define POLL_US 500000u
#define HISTORY_MAX ((size_t)CFS_EVENT_KINDS * CFS_EVENTS_OF_KIND_MAX)
#define SERVERS_MAX 8u
#define SKEW_NS (5 * (json_int_t)CFS_NSEC_PER_SEC)

struct reader {
	const char *first; /* the operand, or the default */
	char others[SERVERS_MAX][CFS_ADDR_BYTES]; /* the metadata servers */
	unsigned n_others, current; /* 0 is `first` */
	struct cfs_events_cursor cursor;
	json_t *printed; /* by kind, the ids of its latest events: another server repeats them */
	json_int_t since_ns;
	json_int_t now_ns; /* the server's clock at its last reply */
	json_int_t reached_ns; /* what comes next in the history is at least this recent */
	bool json;
	char reply[CFS_BODY_MAX];
};

static const char usage[] =
	"Usage: claudefs events [--since TIME] [--follow] [--json] [SERVER]\n"
	"The history of the cluster that SERVER belongs to: elections, failures,\n"
	"evictions, health changes and commands. It has the last 1,000 events of each\n"
	"kind.\n"
	"  --since TIME   an age such as 30m, 12h or 7d, or a local time: 2027-03-01\n"
	"                 [14:30[:05]]\n"
	"  --follow       go on printing new events\n"
	"  --json         print one JSON object per line\n" CMD_ACCESS_HELP;

static bool parse_since(const char *text, json_int_t *ret_ns)
{
	static const char *const formats[] = { "%F", "%F %R", "%F %T", "%FT%R", "%FT%T", "%FT%T%z" };
	uint64_t age_s = 0;
	bool valid = cmd_parse_duration(text, INT64_MAX, &age_s);
	long long when = time(NULL) - (long long)age_s;

	for (size_t i = 0; !valid && i < CFS_ARRAY_SIZE(formats); i++) {
		struct tm tm = { .tm_isdst = -1 };
		const char *end = strptime(text, formats[i], &tm);
		const long offset_s = tm.tm_gmtoff;

		valid = end && !*end;
		when = strchr(formats[i], 'z') ? timegm(&tm) - offset_s : mktime(&tm);
	}
	*ret_ns = when < 0 ? 0 : when < INT64_MAX / 1000000000 ? when * 1000000000 : INT64_MAX;
	return valid;
}

static const char *text_of(const json_t *event, const char *key)
{
	return json_string_value(json_object_get(event, key)) ?: "";
}

static void print_event(const struct reader *r, const json_t *event)
{
	const json_int_t time_ns = json_integer_value(json_object_get(event, "time_ns"));
	const time_t when = (time_t)(time_ns / 1000000000);
	char date[32] = "?", line[1024];
	struct tm tm;

	if (r->json) {
		json_dumpf(event, stdout, JSON_COMPACT);
		putchar('\n');
		return;
	}
	if (localtime_r(&when, &tm))
		strftime(date, sizeof(date), "%F %T", &tm);
	snprintf(line, sizeof(line), "%s %-8s %s: %s%s%s%s%s%s", date, text_of(event, "kind"),
		 text_of(event, "server"), text_of(event, "text"),
		 *text_of(event, "by") ? " (by " : "", text_of(event, "by"),
		 *text_of(event, "by") ? ")" : "", *text_of(event, "outcome") ? ": " : "",
		 text_of(event, "outcome"));
	cfs_make_printable(line);
	puts(line);
}

/* A date in the future is from a wrong clock, so the event counts as old as its predecessor. */
static bool is_recent(struct reader *r, const json_t *event)
{
	const json_int_t time_ns = json_integer_value(json_object_get(event, "time_ns"));

	if (time_ns > r->now_ns && time_ns - SKEW_NS > r->now_ns)
		return r->reached_ns >= r->since_ns;
	r->reached_ns = cfs_max(r->reached_ns, time_ns);
	return time_ns >= r->since_ns;
}

static bool is_new(struct reader *r, const json_t *event)
{
	json_t *ids = json_object_get(r->printed, text_of(event, "kind"));

	if (!ids) {
		ids = json_object();
		if (json_object_set_new(r->printed, text_of(event, "kind"), ids))
			return true;
	}
	if (json_object_get(ids, text_of(event, "id")))
		return false;
	if (json_object_size(ids) >= 2ul * CFS_EVENTS_OF_KIND_MAX)
		json_object_del(ids, json_object_iter_key(json_object_iter(ids)));
	json_object_set_new(ids, text_of(event, "id"), json_true());
	return true;
}

static const char *server_of(const struct reader *r)
{
	return r->current ? r->others[r->current - 1] : r->first;
}

static void learn_servers(struct reader *r)
{
	struct cfs_map *map = NULL;

	if (cmd_try_map(server_of(r), &map))
		return;
	r->n_others = 0;
	for (uint32_t i = 0; i < map->n_nodes && r->n_others < SERVERS_MAX; i++)
		if (map->nodes[i].metadata)
			memcpy(r->others[r->n_others++], map->nodes[i].addr, CFS_ADDR_BYTES);
	cfs_map_put(map);
}

/* Appends what the current server has beyond the cursor. Return: 0, a status or -errno. */
static int fetch(struct reader *r, json_t *events)
{
	for (int more = 1; more && json_array_size(events) < 2 * HISTORY_MAX;) {
		json_auto_t *page = NULL;
		json_int_t life, position;
		uint32_t len = 0;
		json_t *rows;
		const int rc = cmd_call_server(server_of(r), CFS_OP_EVENTS_LIST, &r->cursor,
					       sizeof(r->cursor), r->reply, sizeof(r->reply), &len);

		if (rc)
			return rc;
		page = json_loadb(r->reply, len, 0, NULL);
		if (json_unpack(page, "{s:I, s:I, s:I, s:b, s:o}", "now_ns", &r->now_ns, "life",
				&life, "position", &position, "more", &more, "events", &rows))
			return -EPROTO;
		more = more && json_array_size(rows);
		r->cursor = (struct cfs_events_cursor){ cfs_cpu_to_le64((uint64_t)life),
							cfs_cpu_to_le64((uint64_t)position) };
		json_array_extend(events, rows);
	}
	return 0;
}

static int by_id(const void *a, const void *b)
{
	return strcmp(text_of(*(json_t *const *)a, "id"), text_of(*(json_t *const *)b, "id"));
}

/* Asks each server at most once. Return: 0, or the first one's status or -errno. */
static int print_news(struct reader *r)
{
	json_auto_t *events = json_array();
	const int first_rc = fetch(r, events);
	json_t **sorted;
	int rc = first_rc;

	for (unsigned i = 0; rc && i < r->n_others; i++) {
		r->current = (r->current + 1) % (r->n_others + 1);
		rc = fetch(r, events);
	}
	sorted = (json_t **)calloc(json_array_size(events) + 1, sizeof(json_t *));
	if (!sorted)
		return -ENOMEM;
	for (size_t i = 0; i < json_array_size(events); i++)
		sorted[i] = json_array_get(events, i);
	qsort((void *)sorted, json_array_size(events), sizeof(json_t *), by_id);
	for (size_t i = 0; sorted[i]; i++)
		if (is_new(r, sorted[i]) && is_recent(r, sorted[i]))
			print_event(r, sorted[i]);
	r->reached_ns = cfs_max(r->reached_ns, r->now_ns);
	free((void *)sorted);
	if (!rc && json_array_size(events))
		learn_servers(r);
	return rc ? first_rc : 0;
}

static int run(struct reader *r, bool follow)
{
	int rc;

	learn_servers(r);
	rc = print_news(r);
	if (rc < 0)
		return cmd_fail_server(VERB, r->first, rc);
	if (rc)
		return cmd_fail(CMD_FAIL, VERB, "%s: %s", r->first,
				rc == EPERM ? "that takes the certificate of an admin or a server" :
				rc == CFS_E_NOTLEADER ?
					      "this storage node reaches no metadata server" :
					      "the server is too old to have an event history");
	while (!fflush(stdout)) {
		const bool answered = !rc;

		if (!follow)
			return CMD_OK;
		usleep(POLL_US);
		rc = print_news(r);
		if (rc && answered)
			cmd_fail(CMD_OK, VERB, "warning: no server answers; still trying");
	}
	return cmd_fail(CMD_FAIL, VERB, "cannot write: %s", strerror(errno));
}

int cmd_events(int argc, char **argv)
{
	static struct reader r;
	struct cmd_access access = { 0 };
	const char *since = NULL;
	bool follow = false;
	const struct cmd_option options[] = {
		{ "json", .flag = &r.json },
		{ "follow", .flag = &follow },
		{ "since", .text = &since },
		CMD_ACCESS_OPTIONS(&access),
		{ 0 },
	};
	const struct cmd_syntax syntax = { VERB, usage, options, .operands_max = 1 };
	const struct cmd_line line = cmd_parse(argc, argv, &syntax);
	int rc;

	if (since && !parse_since(since, &r.since_ns))
		return cmd_fail(
			CMD_USAGE, VERB,
			"--since takes an age such as 30m, or a time such as '2027-03-01 14:30'");
	r.first = cmd_find_cluster(VERB, &access, line.optional);
	if (!r.first)
		return CMD_FAIL;
	if (!r.json)
		terminal_wrap();
	r.printed = json_object();
	rc = run(&r, follow);
	json_decref(r.printed);
	return rc;
}
