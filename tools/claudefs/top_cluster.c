// SPDX-License-Identifier: MIT
/* top_cluster.c - `claudefs top --cluster`: the busiest clients, users and jobs, from the leader. */
#include "top_i.h"

#include "admin_call.h"
#include "cmd.h"
#include "table.h"

#include <claudefs/wire_usage.h>
#include <jansson.h>
#include <pwd.h>
#include <sys/ioctl.h>
#include <unistd.h>

#define TABLES 3
#define OTHER_LINES 5 /* of the screen, outside the tables */
#define TABLE_LINES 2 /* above the rows of each */

static int cluster_open(struct top *t)
{
	t->target = cmd_find_cluster("top", &t->access, t->target);
	return t->target ? CMD_OK : CMD_FAIL;
}

static void cluster_close(struct top *t)
{
	(void)t;
}

static json_t *cluster_sample(struct top *t, int *ret_code)
{
	const struct cmd_request request = { .opcode = (enum cfs_opcode)CFS_OP_USAGE_LIST };
	json_t *doc = NULL;

	*ret_code = cmd_leader_call("top", t->target, &request, "", &doc);
	return doc;
}

/* The leader has calculated the rates. */
static json_t *cluster_interval(json_t *now, json_t *before)
{
	(void)before;
	return json_incref(now);
}

/* A client's ID, or else the user's name on this machine. */
static struct cell owner_of(json_t *row)
{
	const struct passwd *user;

	if (json_object_get(row, "id"))
		return cell_number(top_num(row, "id"));
	if (!json_is_integer(json_object_get(row, "uid")))
		return cell_format("-");
	user = getpwuid((uid_t)top_num(row, "uid"));
	return user ? cell_format("%s", user->pw_name) : cell_number(top_num(row, "uid"));
}

static struct cell byte_rate(json_t *row, const char *key)
{
	return cell_bytes((uint64_t)cfs_min(top_real(row, key), (double)INT64_MAX));
}

struct list {
	const char *key, *owner_title;
	const char *name_key, *name_title; /* the title is NULL if the rows have no names */
};

static void print_list(const struct list *list, json_t *doc, size_t rows_max)
{
	const struct table_column columns[] = {
		{ list->owner_title, 10, TABLE_GROW },
		{ "REQUESTS/s", 10, TABLE_RIGHT },
		{ "CREATES/s", 9, TABLE_RIGHT | TABLE_OPTIONAL },
		{ "READ/s", 10, TABLE_RIGHT },
		{ "WRITTEN/s", 10, TABLE_RIGHT },
		{ "CREATED", 9, TABLE_RIGHT | TABLE_OPTIONAL },
		{ list->name_title, 0, TABLE_PATH },
		{ 0 },
	};
	json_t *rows = json_object_get(doc, list->key);

	putchar('\n');
	table_begin(columns);
	for (size_t i = 0; i < cfs_min(json_array_size(rows), rows_max); i++) {
		json_t *row = json_array_get(rows, i);
		const char *name = top_text(row, list->name_key);

		TABLE_ROW(owner_of(row).text,
			  cell_format("%.0f", top_real(row, "requests_per_s")).text,
			  cell_format("%.0f", top_real(row, "creates_per_s")).text,
			  byte_rate(row, "read_bytes_per_s").text,
			  byte_rate(row, "written_bytes_per_s").text,
			  cell_number(top_num(row, "creates")).text, name[0] ? name : "-");
	}
	table_end_quietly();
}

static void name_held(json_t *row, char *text, size_t size)
{
	if (json_object_get(row, "certificate"))
		snprintf(text, size, "certificate %s", top_text(row, "certificate"));
	else if (json_object_get(row, "id"))
		snprintf(text, size, "client %s %s", owner_of(row).text, top_text(row, "name"));
	else
		snprintf(text, size, "user %s", owner_of(row).text);
}

static void print_held(json_t *rows, size_t rows_max)
{
	static const struct table_column columns[] = {
		{ "SHARD", 5, TABLE_RIGHT },	{ "HELD/s", 10, TABLE_RIGHT },
		{ "WAIT ms", 9, TABLE_RIGHT },	{ "WAITING", 9, TABLE_RIGHT },
		{ "HELD BACK", 0, TABLE_PATH }, { 0 },
	};

	putchar('\n');
	table_begin(columns);
	for (size_t i = 0; i < cfs_min(json_array_size(rows), rows_max); i++) {
		json_t *row = json_array_get(rows, i);
		char name[512];

		name_held(row, name, sizeof(name));
		TABLE_ROW(cell_number(top_num(row, "shard")).text,
			  cell_format("%.0f", top_real(row, "requests_per_s")).text,
			  cell_format("%.1f", top_real(row, "wait_s") * 1000).text,
			  cell_number(top_num(row, "waiting")).text, name);
	}
	table_end_quietly();
}

static size_t rows_that_fit(const struct top *t, int tables)
{
	struct winsize size;

	if (!t->screen || ioctl(STDIN_FILENO, TIOCGWINSZ, &size) || !size.ws_row)
		return SIZE_MAX;
	return (size_t)cfs_max((size.ws_row - OTHER_LINES) / tables - TABLE_LINES, 1);
}

static void cluster_print(struct top *t, json_t *doc)
{
	static const struct list lists[TABLES] = {
		{ "clients", "ID", "name", "CLIENT" },
		{ "users", "USER", "", NULL },
		{ "jobs", "USER", "job", "JOB" },
	};
	json_t *total = json_object_get(doc, "total");
	json_t *held = json_object_get(doc, "held_back");
	const size_t rows_max = rows_that_fit(t, TABLES + (json_array_size(held) != 0));

	top_print_clock(t);
	printf("  cluster: %s/s read, %s/s written, %.0f requests/s\n",
	       byte_rate(total, "read_bytes_per_s").text,
	       byte_rate(total, "written_bytes_per_s").text, top_real(total, "requests_per_s"));
	puts("Cache hits in the kernel or the client are not counted.");
	for (size_t i = 0; i < TABLES; i++)
		print_list(&lists[i], doc, rows_max);
	if (json_array_size(held))
		print_held(held, rows_max);
}

const struct top_view top_cluster = {
	.open = cluster_open,
	.close = cluster_close,
	.sample = cluster_sample,
	.interval = cluster_interval,
	.print = cluster_print,
};
