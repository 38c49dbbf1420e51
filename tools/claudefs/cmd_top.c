/* SPDX-License-Identifier: MIT */
/*
 * cmd_top.c - `claudefs top`: what a mount or a server does, interval by interval: options, the loop, and what both views print. On a
 * terminal it is a screen that is drawn anew.
 */
#include "top_i.h"

#include "cmd.h"
#include "table.h"
#include "terminal.h"
#include "options.h"
#include "obs/latency.h"

#include <jansson.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <termios.h>
#include <time.h>
#include <unistd.h>

static const char usage[] =
	"Usage: claudefs top [--once] [--interval SECONDS] [--json] [--tls DIR]\n"
	"           [--cluster] [MOUNTPOINT | HOST:PORT]\n"
	"Shows request rates and latencies every second, or every SECONDS. For a mount,\n"
	"it adds hit ratios, leases and the busiest files; for a server, the log, leases\n"
	"and data. --cluster shows the busiest clients, users and jobs of the cluster.\n"
	"q quits, and --once exits after one interval. --json prints one object per line.\n"
	"Only root and the mount's owner may observe a mount.\n"
	"The columns are requests per second, failed requests, and their latency: the\n"
	"mean, the 50th, 90th and 99th percentile, and the maximum.\n" CMD_ACCESS_HELP;

/* ---- numbers out of samples ------------------------------------------------------------------- */
uint64_t top_num(json_t *o, const char *key)
{
	return (uint64_t)json_integer_value(json_object_get(o, key));
}

/* o.a.b */
uint64_t top_num2(json_t *o, const char *a, const char *b)
{
	return top_num(json_object_get(o, a), b);
}

uint64_t top_since(uint64_t now, uint64_t before)
{
	return now > before ? now - before : 0; /* counters of a view that was opened anew begin at 0 */
}

static struct cfs_bpf_op op_since(json_t *now, json_t *before)
{
	struct cfs_bpf_op a, b;

	cfs_latency_from_json(now, &a);
	cfs_latency_from_json(before, &b);
	a.count = top_since(a.count, b.count);
	a.errors = top_since(a.errors, b.errors);
	a.total_ns = top_since(a.total_ns, b.total_ns);
	for (uint32_t i = 0; i < CFS_BPF_LATS; i++)
		a.lat[i] = top_since(a.lat[i], b.lat[i]);
	return a;
}

json_t *top_per_second(uint64_t n, double seconds)
{
	return json_real(seconds > 0 ? (double)n / seconds : 0);
}

json_t *top_ops_json(json_t *now, json_t *before, double seconds)
{
	json_t *ops = json_object_get(now, "ops"), *old = json_object_get(before, "ops"), *out = json_object(), *v;
	const char *name;

	json_object_foreach(ops, name, v) {
		struct cfs_bpf_op op = op_since(v, json_object_get(old, name));

		if (op.count)
			json_object_set_new(out, name,
				json_pack("{s:I, s:I, s:o, s:f, s:f, s:f, s:f, s:f}", "count", (json_int_t)op.count, "errors",
					  (json_int_t)op.errors, "per_s", top_per_second(op.count, seconds), "mean_us",
					  (double)op.total_ns / (double)op.count / 1000, "p50_us",
					  (double)cfs_latency_percentile_ns(&op, 500) / 1000, "p90_us",
					  (double)cfs_latency_percentile_ns(&op, 900) / 1000, "p99_us",
					  (double)cfs_latency_percentile_ns(&op, 990) / 1000, "max_us",
					  (double)cfs_latency_percentile_ns(&op, 1000) / 1000));
	}
	return out;
}

/* ---- for people --------------------------------------------------------------------------------- */
double top_real(json_t *o, const char *key)
{
	return json_number_value(json_object_get(o, key));
}

const char *top_text(json_t *o, const char *key)
{
	const char *s = json_string_value(json_object_get(o, key));

	return s ? s : "";
}

static int busier(const void *a, const void *b)
{
	json_t *x = json_object_iter_value(*(void *const *)a), *y = json_object_iter_value(*(void *const *)b);
	uint64_t m = top_num(x, "count"), n = top_num(y, "count");

	return m < n ? 1 : m > n ? -1 : 0;
}

void top_print_ops(json_t *ops)
{
	static const struct table_column columns[] = {
		{ "OPERATION", 18, TABLE_LEFT },
		{ "/s", 9, TABLE_RIGHT },
		{ "errors", 9, TABLE_RIGHT },
		{ "mean", 8, TABLE_RIGHT | TABLE_OPTIONAL },
		{ "p50", 8, TABLE_RIGHT },
		{ "p90", 8, TABLE_RIGHT | TABLE_OPTIONAL },
		{ "p99", 8, TABLE_RIGHT },
		{ "max", 8, TABLE_RIGHT },
		{ 0 },
	};
	void *iters[CFS_BPF_OPS * 2];
	size_t n = 0;

	putchar('\n');
	table_begin(columns);
	for (void *it = json_object_iter(ops); it && n < CFS_ARRAY_SIZE(iters); it = json_object_iter_next(ops, it))
		iters[n++] = it;
	qsort(iters, n, sizeof(iters[0]), busier);
	for (size_t i = 0; i < n; i++) {
		json_t *o = json_object_iter_value(iters[i]);

		TABLE_ROW(json_object_iter_key(iters[i]),
			  cell_format("%.1f", top_real(o, "per_s")).text,
			  cell_number(top_num(o, "errors")).text,
			  cell_latency(top_real(o, "mean_us")).text,
			  cell_latency(top_real(o, "p50_us")).text,
			  cell_latency(top_real(o, "p90_us")).text,
			  cell_latency(top_real(o, "p99_us")).text,
			  cell_latency(top_real(o, "max_us")).text);
	}
	table_end_quietly();
}

void top_print_clock(const struct top *t)
{
	char clock[16];
	time_t now = time(NULL);
	struct tm tm;

	if (t->screen)
		terminal_new_screen();
	strftime(clock, sizeof(clock), "%T", localtime_r(&now, &tm));
	fputs(clock, stdout);
}

/* ---- the loop --------------------------------------------------------------------------------------- */
/* keys come without Enter and are not shown; true: *ret_saved is to be put back */
static bool raw_terminal(struct termios *ret_saved)
{
	struct termios tio;

	if (tcgetattr(0, ret_saved))
		return false;
	tio = *ret_saved;
	tio.c_lflag &= ~(tcflag_t)(ICANON | ECHO);
	return !tcsetattr(0, TCSANOW, &tio);
}

/* true: the user wants to end */
static bool pause_or_quit(const struct top *t, bool raw)
{
	struct pollfd p = { .fd = raw ? 0 : -1, .events = POLLIN };
	char ch;

	return poll(&p, 1, (int)t->interval_ms) > 0 && read(0, &ch, 1) == 1 && (ch == 'q' || ch == 'Q');
}

static int run(struct top *t, bool raw)
{
	int rc = CMD_OK;
	json_t *before = t->view->sample(t, &rc), *now, *doc;

	while (before && !pause_or_quit(t, raw)) {
		now = t->view->sample(t, &rc);
		if (!now)
			break;
		doc = t->view->interval(now, before);
		if (t->json) {
			json_dumpf(doc, stdout, JSON_COMPACT | JSON_PRESERVE_ORDER);
			putchar('\n');
		} else {
			terminal_wrap();
			t->view->print(t, doc);
		}
		fflush(stdout);
		json_decref(doc);
		json_decref(before);
		before = now;
		if (t->once || ferror(stdout))
			break;
	}
	json_decref(before);
	return rc;
}

int cmd_top(int argc, char **argv)
{
	struct top t = { .fd = -1 };
	const char *interval = "1";
	bool cluster = false;
	const struct cmd_option options[] = {
		{ "cluster", .flag = &cluster },
		{ "json", .flag = &t.json },
		{ "once", .letter = '1', .flag = &t.once },
		{ "interval", .letter = 'i', .text = &interval },
		CMD_ACCESS_OPTIONS(&t.access),
		{ 0 },
	};
	const struct cmd_syntax syntax = { "top", usage, options, .operands_max = 1 };
	struct termios saved;
	double seconds;
	char *end;
	bool raw;
	int rc;

	t.target = cmd_parse(argc, argv, &syntax).optional;
	seconds = strtod(interval, &end);
	if (*end || !(seconds >= 0.1 && seconds <= 3600))
		return cmd_fail(CMD_USAGE, "top", "--interval %s: must be 0.1 to 3600 seconds",
				interval);
	t.interval_ms = (unsigned)(seconds * 1000);
	t.view = t.target && cmd_names_mount(t.target) ? &top_mount : &top_server;
	if (cluster)
		t.view = &top_cluster;
	t.screen = !t.json && !t.once && isatty(0) && isatty(1);
	rc = t.view->open(&t);
	if (rc)
		return rc;
	raw = t.screen && raw_terminal(&saved);
	rc = run(&t, raw);
	if (raw)
		tcsetattr(0, TCSANOW, &saved);
	t.view->close(&t);
	return rc;
}
