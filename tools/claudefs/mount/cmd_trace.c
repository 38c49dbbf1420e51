/* SPDX-License-Identifier: MIT */
/*
 * cmd_trace.c - `claudefs trace PATH|PID`: the requests that a mount, a file or a process makes, one line each, when they end. The mount
 * sends them (client/mount/observe_conn.c); while this runs, the kernel's view is attached.
 */
#include "tools/claudefs/cmd.h"
#include "tools/claudefs/table.h"
#include "tools/claudefs/terminal.h"
#include "tools/claudefs/options.h"

#include "base/escape.h"
#include "base/mount_table.h"
#include "claudefs/bpf_shared.h"
#include "client/mount/kernel_mount.h"
#include "client/mount/mount.h"
#include "tools/claudefs/inode_number.h"

#include <errno.h>
#include <jansson.h>
#include <limits.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define MOUNTS_MAX	16u
#define LINE_BYTES	8192u
#define WIDE_COLUMNS	120

struct source {
	char dir[PATH_MAX];
	int fd;				/* -1: it does not answer, or not any more */
	size_t have;
	char line[LINE_BYTES];		/* what came and is no whole line yet */
};

struct trace {
	struct source src[MOUNTS_MAX];
	unsigned n, n_open;
	uint64_t pid, ino;
	uint64_t dir, name_sum;		/* where the inode's name stands: struct cfs_observe_want */
	uint64_t count;			/* lines left to print; 0: no end */
	bool json, narrow;
};

static const char usage[] =
	"Usage: claudefs trace [--count N] [--json] PATH|PID\n"
	"Prints each FUSE request: completion time, process, operation, inode, name,\n"
	"latency and result. PATH selects a file, a directory or a whole mount; PID\n"
	"selects a process on all mounts. Ends with Ctrl-C, or after N lines. Kernel\n"
	"cache hits cause no request.\n";

/* ---- which mounts ----------------------------------------------------------------------------------------- */
/* a bind mount leads to the same client as its origin */
static bool is_listed(const struct trace *t, const char *dir)
{
	uint32_t connection, other;

	if (cfs_mount_connection(dir, &connection))
		return false;
	for (unsigned i = 0; i < t->n; i++)
		if (!cfs_mount_connection(t->src[i].dir, &other) && other == connection)
			return true;
	return false;
}

/* every ClaudeFS mount, or with `within` the one that this path lies in: the longest that is a prefix */
static unsigned find_mounts(struct trace *t, const char *within)
{
	struct cfs_mount_table *table;
	size_t best = 0;

	if (cfs_mount_table_read(CFS_MOUNTINFO, &table))
		return 0;
	for (size_t i = 0; i < table->n && t->n < MOUNTS_MAX; i++) {
		const char *dir = table->mounts[i].target;
		const size_t len = strlen(dir);

		if (!cfs_mount_is_claudefs(&table->mounts[i]) || len >= PATH_MAX)
			continue;
		if (!within) {
			if (!is_listed(t, dir))
				memcpy(t->src[t->n++].dir, dir, len + 1);
		} else if (!strncmp(within, dir, len) && (!within[len] || within[len] == '/') && len >= best) {
			best = len;
			memcpy(t->src[0].dir, dir, len + 1);
			t->n = 1;
		}
	}
	cfs_mount_table_free(table);
	return t->n;
}

static bool is_number(const char *s)
{
	return *s && strspn(s, "0123456789") == strlen(s);
}

/* requests like UNLINK know a file only by directory and name. full: an absolute path, which is cut up */
static void choose_name(struct trace *t, char *full)
{
	struct cfs_bpf_event e = { 0 };
	char *slash = strrchr(full, '/');
	struct stat st;

	memcpy(e.name, slash + 1, strnlen(slash + 1, sizeof(e.name)));
	*slash = 0;
	if (inode_stat(AT_FDCWD, full, &st, 0))
		return;	/* removed meanwhile */
	t->dir = st.st_ino;
	t->name_sum = cfs_bpf_event_sum(e.name);
}

static int choose(struct trace *t, const char *what)
{
	char full[PATH_MAX];
	struct stat st;

	if (is_number(what) && access(what, F_OK)) {
		t->pid = strtoull(what, NULL, 10);
		if (!t->pid || t->pid > INT32_MAX)
			return cmd_fail(CMD_USAGE, "trace", "%s: not a process id", what);
		return find_mounts(t, NULL) ? CMD_OK : cmd_fail(CMD_FAIL, "trace", "no ClaudeFS file system is mounted");
	}
	if (!realpath(what, full))
		return cmd_fail(CMD_FAIL, "trace", "%s: %s", what, strerror(errno));
	if (!find_mounts(t, full))
		return cmd_fail(CMD_FAIL, "trace", "%s: not within a ClaudeFS mount", what);
	if (!strcmp(full, t->src[0].dir))
		return CMD_OK; /* all of it */
	if (inode_stat(AT_FDCWD, full, &st, 0))
		return cmd_fail(CMD_FAIL, "trace", "%s: %s", what, strerror(errno));
	t->ino = st.st_ino;
	choose_name(t, full);
	return CMD_OK;
}

/* ---- lines ---------------------------------------------------------------------------------------------------- */
static void process_name(uint64_t pid, char *buf, size_t len)
{
	char path[64];
	FILE *f;

	snprintf(path, sizeof(path), "/proc/%llu/comm", (unsigned long long)pid);
	f = pid ? fopen(path, "re") : NULL;
	if (!f || !fgets(buf, (int)len, f))
		snprintf(buf, len, "%s", pid ? "-" : "kernel");
	buf[strcspn(buf, "\n")] = 0;
	if (f)
		fclose(f);
}

static const struct table_column wide_columns[] = {
	{ "TIME", 15, TABLE_LEFT },
	{ "PID", 7, TABLE_RIGHT },
	{ "PROCESS", 15, TABLE_ELIDE },
	{ "OPERATION", 15, TABLE_LEFT },
	{ "INODE", 12, TABLE_RIGHT },
	{ "LATENCY", 11, TABLE_RIGHT },
	{ "RESULT", 0, TABLE_PATH },
	{ 0 },
};

static const struct table_column narrow_columns[] = {
	{ "TIME", 8, TABLE_LEFT },
	{ "PID", 7, TABLE_RIGHT | TABLE_OPTIONAL },
	{ "PROCESS", 10, TABLE_ELIDE },
	{ "OPERATION", 11, TABLE_ELIDE },
	{ "INODE", 7, TABLE_RIGHT | TABLE_OPTIONAL },
	{ "LATENCY", 7, TABLE_RIGHT },
	{ "RESULT", 20, TABLE_PATH },
	{ 0 },
};

static void format_result(json_t *e, char *text, size_t size)
{
	const int error = (int)json_integer_value(json_object_get(e, "error"));
	const uint64_t bytes = (uint64_t)json_integer_value(json_object_get(e, "bytes"));
	const char *name = json_string_value(json_object_get(e, "name"));
	const char *to = json_string_value(json_object_get(e, "to"));
	const char *status = json_is_true(json_object_get(e, "absent")) ? "ENOENT" : "ok";
	struct cell amount = { "" };

	if (error)
		status = strerrorname_np(-error) ?: "error";
	if (bytes && terminal_columns())
		amount = cell_format(" %s", cell_bytes(bytes).text);
	else if (bytes)
		amount = cell_format(" %llu bytes", (unsigned long long)bytes);
	snprintf(text, size, "%s%s%s%s%s%s", status, amount.text, name ? " " : "", name ?: "",
		 to ? " -> " : "", to ?: "");
	cfs_make_printable(text);
}

static void print_event(const struct trace *t, json_t *e)
{
	uint64_t ns = (uint64_t)json_integer_value(json_object_get(e, "time_ns"));
	uint64_t pid = (uint64_t)json_integer_value(json_object_get(e, "pid"));
	const double us = (double)json_integer_value(json_object_get(e, "latency_ns")) / 1000;
	time_t s = (time_t)(ns / 1000000000u);
	char clock[16], who[32], result[LINE_BYTES];
	struct tm tm;

	strftime(clock, sizeof(clock), "%T", localtime_r(&s, &tm));
	process_name(pid, who, sizeof(who));
	format_result(e, result, sizeof(result));
	if (!t->narrow)
		sprintf(clock + strlen(clock), ".%06u", (unsigned)(ns % 1000000000u / 1000));
	TABLE_ROW(clock, cell_number(pid).text, who, json_string_value(json_object_get(e, "op")),
		  cell_number((uint64_t)json_integer_value(json_object_get(e, "inode"))).text,
		  (terminal_columns() ? cell_latency(us) : cell_format("%.1fus", us)).text, result);
}

/* -1: go on */
static int handle_line(struct trace *t, struct source *s, char *line)
{
	json_t *doc = json_loads(line, 0, NULL), *v;
	int rc = -1;

	if ((v = json_object_get(doc, "error")) && json_is_string(v)) {
		rc = cmd_fail(CMD_FAIL, "trace", "%s: %s", s->dir, json_string_value(v));
	} else if (json_object_get(doc, "view")) {
		if ((v = json_object_get(doc, "why")))
			cmd_fail(CMD_OK, "trace", "%s: the client's own view (%s)", s->dir,
				 json_string_value(v));
		if (!t->json)
			table_begin_live(t->narrow ? narrow_columns : wide_columns, stderr);
	} else if ((v = json_object_get(doc, "lost"))) {
		cmd_fail(CMD_OK, "trace", "%s: %llu requests came too fast to be shown", s->dir,
			(unsigned long long)json_integer_value(v));
	} else if (doc) {
		if (t->json)
			puts(line);
		else
			print_event(t, doc);
		fflush(stdout);
		if (ferror(stdout) || (t->count > 0 && !--t->count))
			rc = CMD_OK;
	}
	json_decref(doc);
	return rc;
}

/* of a process's mounts, one may be dead */
static int connect_all(struct trace *t)
{
	char line[128];
	int rc;

	snprintf(line, sizeof(line), "trace %llu %llu %llu %llu", (unsigned long long)t->pid, (unsigned long long)t->ino,
		 (unsigned long long)t->dir, (unsigned long long)t->name_sum);
	for (unsigned i = 0; i < t->n; i++) {
		rc = cmd_call_mount(t->src[i].dir, line, &t->src[i].fd);
		if (rc) {
			t->src[i].fd = -1;
			cmd_fail(CMD_FAIL, "trace", "%s: %s", t->src[i].dir,
				 rc == -ENOTCONN ? "the mount does not answer" : strerror(-rc));
		} else {
			t->n_open++;
		}
	}
	return t->n_open ? CMD_OK : CMD_FAIL;
}

/* read what there is and print its whole lines. -1: go on */
static int read_lines(struct trace *t, struct source *s)
{
	ssize_t n = read(s->fd, s->line + s->have, sizeof(s->line) - 1 - s->have);
	char *at = s->line, *end;
	int rc = -1;

	if (n <= 0) {
		close(s->fd);
		s->fd = -1;
		rc = cmd_fail(CMD_FAIL, "trace", "%s: the mount has ended", s->dir);
		return --t->n_open ? -1 : rc;
	}
	s->have += (size_t)n;
	s->line[s->have] = 0;
	while (rc < 0 && (end = strchr(at, '\n'))) {
		*end = 0;
		rc = handle_line(t, s, at);
		at = end + 1;
	}
	s->have -= (size_t)(at - s->line);
	memmove(s->line, at, s->have);
	if (s->have == sizeof(s->line) - 1)
		return cmd_fail(CMD_FAIL, "trace", "%s: malformed reply", s->dir);
	return rc;
}

static int run(struct trace *t)
{
	struct pollfd p[MOUNTS_MAX];
	int rc = -1;

	while (rc < 0) {
		for (unsigned i = 0; i < t->n; i++)
			p[i] = (struct pollfd){ .fd = t->src[i].fd, .events = POLLIN };
		if (poll(p, t->n, -1) < 0)
			return CMD_FAIL;
		for (unsigned i = 0; i < t->n && rc < 0; i++)
			if (p[i].revents)
				rc = read_lines(t, &t->src[i]);
	}
	return rc;
}

int cmd_trace(int argc, char **argv)
{
	static struct trace t;
	const struct cmd_option options[] = {
		{ "json", .flag = &t.json },
		{ "count", .letter = 'n', .number = &t.count, .min = 1 },
		{ 0 },
	};
	const struct cmd_syntax syntax = { "trace", usage, options,
					   .operands_min = 1, .operands_max = 1 };
	int rc = choose(&t, cmd_parse(argc, argv, &syntax).operands[0]);

	t.narrow = terminal_columns() && terminal_columns() < WIDE_COLUMNS;
	if (!rc)
		rc = connect_all(&t);
	if (!rc)
		rc = run(&t);
	return rc; /* and with the process, the connections end */
}
