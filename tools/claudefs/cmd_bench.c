// SPDX-License-Identifier: MIT
/* cmd_bench.c - `claudefs bench DIR`: runs the workloads of bench_load.h in turn, and reports them. */
#include "bench_load.h"
#include "cmd.h"
#include "table.h"
#include "terminal.h"
#include "options.h"

#include "base/boottime.h"
#include "obs/latency.h"
#include "server/config/config_value.h"
#include "tools/claudefs/inode_number.h"

#include <errno.h>
#include <fcntl.h>
#include <jansson.h>
#include <limits.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define VERB "bench"
#define JOBS_MAX 64u
#define SECONDS_MAX 3600u

static const struct {
	const char *name;
	bool reads;
} phases[BENCH_PHASES] = {
	[BENCH_WRITE] = { "write", false },
	[BENCH_READ] = { "read", true },
	[BENCH_RANDOM_READ] = { "random_read", true },
	[BENCH_FSYNC] = { "fsync", false },
	[BENCH_CREATE] = { "create", false },
	[BENCH_STAT] = { "stat", false },
	[BENCH_UNLINK] = { "unlink", false },
};

struct bench {
	const char *dir;
	uint64_t seconds, n_jobs, size;
	bool json;
	json_t *results;
	struct bench_job jobs[JOBS_MAX];
};

struct result {
	struct cfs_bpf_op ops;
	uint64_t bytes;
	int64_t fetched; /* from servers; negative if the directory is not on ClaudeFS */
	double seconds;
};

static const char usage[] =
	"Usage: claudefs bench [--seconds N] [--jobs N] [--size SIZE] [--json] DIR\n"
	"Measures data and metadata operations in a temporary directory below DIR, and\n"
	"verifies what it reads. Exits 1 if an operation fails.\n"
	"  --seconds N  for all workloads together (default 60)\n"
	"  --jobs N     threads (default 4, at most 64)\n"
	"  --size SIZE  to write at most (default 8G; never over a quarter of the free\n"
	"               space)\n";

static void on_signal(int number)
{
	(void)number;
	bench_stop = true;
}

static int64_t fetched_bytes(const char *dir)
{
	json_t *status = NULL;
	json_int_t bytes = -1;

	if (!cmd_query_mount(dir, "status", &status))
		json_unpack(status, "{s:{s:I}}", "data", "read_net_bytes", &bytes);
	json_decref(status);
	return bytes;
}

/* Where that is refused, the report shows that little came from the servers. */
static void uncache(const char *dir, int fd)
{
	json_t *reply = NULL;
	struct stat st;
	char line[32];

	if (inode_stat(fd, "", &st, 0))
		return;
	snprintf(line, sizeof(line), "uncache %ju", (uintmax_t)st.st_ino);
	cmd_query_mount(dir, line, &reply);
	json_decref(reply);
}

/* Return: 0, or the errno of a job that failed. */
static int run_phase(struct bench *b, enum bench_phase phase, struct result *r)
{
	const int64_t fetched = phases[phase].reads ? fetched_bytes(b->dir) : -1;
	const uint64_t start_ns = cfs_boot_ns();
	struct bench_job *end = b->jobs;
	int error = 0;

	while (end < b->jobs + b->n_jobs && !error) {
		end->phase = phase;
		end->end_ns = start_ns + b->seconds * CFS_NSEC_PER_SEC / BENCH_PHASES;
		end->ops = (struct cfs_bpf_op){ 0 };
		end->bytes = 0;
		error = pthread_create(&end->thread, NULL, bench_job_run, end);
		end += !error;
	}
	for (const struct bench_job *job = b->jobs; job < end; job++) {
		pthread_join(job->thread, NULL);
		error = error ?: job->error;
		r->bytes += job->bytes;
		r->ops.count += job->ops.count;
		r->ops.max_ns = cfs_max(r->ops.max_ns, job->ops.max_ns);
		for (unsigned i = 0; i < CFS_BPF_LATS; i++)
			r->ops.lat[i] += job->ops.lat[i];
	}
	r->seconds = (double)(cfs_boot_ns() - start_ns) / CFS_NSEC_PER_SEC;
	r->fetched = fetched < 0 ? -1 : fetched_bytes(b->dir) - fetched;
	return error;
}

/* Scripts get plain microseconds. */
static struct cell latency(double us)
{
	return terminal_columns() ? cell_latency(us) : cell_format("%.1f", us);
}

static void report(const struct bench *b, enum bench_phase phase, const struct result *r)
{
	const struct table_column columns[] = {
		{ "workload", 12, TABLE_LEFT },
		{ "operations/s", 12, TABLE_RIGHT },
		{ "bytes/s", 12, TABLE_RIGHT },
		{ terminal_columns() ? "p50" : "p50 us", 10, TABLE_RIGHT },
		{ terminal_columns() ? "p99" : "p99 us", 10, TABLE_RIGHT },
		{ "from servers", 13, TABLE_RIGHT | TABLE_OPTIONAL },
		{ 0 },
	};
	const double p50_us = (double)cfs_latency_percentile_ns(&r->ops, 500) / 1000;
	const double p99_us = (double)cfs_latency_percentile_ns(&r->ops, 990) / 1000;
	char rate[32] = "-", fetched[32] = "-";

	if (b->json) {
		json_object_set_new(b->results, phases[phase].name,
				    json_pack("{s:I, s:I, s:f, s:f, s:f, s:o?}", "operations",
					      (json_int_t)r->ops.count, "bytes",
					      (json_int_t)r->bytes, "seconds", r->seconds, "p50_us",
					      p50_us, "p99_us", p99_us, "fetched_bytes",
					      r->fetched < 0 ? NULL : json_integer(r->fetched)));
		return;
	}
	if (phase == BENCH_WRITE)
		table_begin_live(columns, stdout);
	if (r->bytes)
		cmd_human((uint64_t)((double)r->bytes / r->seconds), rate, sizeof(rate));
	if (r->fetched >= 0)
		cmd_human((uint64_t)r->fetched, fetched, sizeof(fetched));
	TABLE_ROW(phases[phase].name, cell_format("%.0f", (double)r->ops.count / r->seconds).text,
		  rate, latency(p50_us).text, latency(p99_us).text, fetched);
	fflush(stdout);
}

static int run_phases(struct bench *b)
{
	for (enum bench_phase phase = 0; phase < BENCH_PHASES; phase++) {
		struct result r = { 0 };
		int error;

		for (unsigned i = 0; phases[phase].reads && i < b->n_jobs; i++)
			uncache(b->dir, b->jobs[i].data);
		error = run_phase(b, phase, &r);
		if (bench_stop)
			return cmd_fail(CMD_FAIL, VERB, "interrupted");
		if (error)
			return cmd_fail(CMD_FAIL, VERB, "%s: %s", phases[phase].name,
					error == EILSEQ ? "the data differs from what was written" :
							  strerror(error));
		report(b, phase, &r);
	}
	return CMD_OK;
}

/* Return: an exit code. The directory is empty again, unless that failed. */
static int run_in(struct bench *b, int dir)
{
	unsigned opened = 0;
	int error = 0, rc;

	while (opened < b->n_jobs && !error) {
		b->jobs[opened] =
			(struct bench_job){ .parent = dir,
					    .index = opened,
					    .chunks_max = b->size / b->n_jobs / BENCH_CHUNK_BYTES };
		error = bench_job_open(&b->jobs[opened++]);
	}
	rc = error ? cmd_fail(CMD_FAIL, VERB, "%s: %s", b->dir, strerror(error)) : run_phases(b);
	while (opened)
		bench_job_close(&b->jobs[--opened]);
	return rc;
}

static int run(struct bench *b)
{
	const struct sigaction stop = { .sa_handler = on_signal,
					.sa_flags = SA_RESTART | SA_RESETHAND };
	char path[PATH_MAX];
	struct statvfs space;
	int dir, rc;

	if (statvfs(b->dir, &space))
		return cmd_fail(CMD_FAIL, VERB, "%s: %s", b->dir, strerror(errno));
	b->size = cfs_min(b->size, (uint64_t)space.f_bavail * space.f_frsize / 4);
	if (b->size < b->n_jobs * BENCH_CHUNK_BYTES)
		return cmd_fail(CMD_FAIL, VERB,
				"each job needs 1 MiB of --size, and 4 MiB of free space");
	sigaction(SIGINT, &stop, NULL);
	sigaction(SIGTERM, &stop, NULL);
	sigaction(SIGHUP, &stop, NULL);
	sigaction(SIGPIPE, &stop, NULL);
	snprintf(path, sizeof(path), "%s/claudefs-bench.XXXXXX", b->dir);
	if (!mkdtemp(path))
		return cmd_fail(CMD_FAIL, VERB, "%s: %s", b->dir, strerror(errno));
	dir = open(path, O_DIRECTORY | O_CLOEXEC);
	rc = dir < 0 ? cmd_fail(CMD_FAIL, VERB, "%s: %s", path, strerror(errno)) : run_in(b, dir);
	if (dir >= 0)
		close(dir);
	return rmdir(path) ?
		       cmd_fail(CMD_FAIL, VERB, "cannot remove %s: %s", path, strerror(errno)) :
		       rc;
}

int cmd_bench(int argc, char **argv)
{
	static struct bench b = { .size = 8192 * CFS_MIB };
	const char *seconds = "60", *jobs = "4";
	const struct cmd_option options[] = {
		{ "seconds", .text = &seconds },
		{ "jobs", .text = &jobs },
		{ "size", .size = &b.size, .min = CFS_MIB },
		{ "json", .flag = &b.json },
		{ 0 },
	};
	const struct cmd_syntax syntax = { VERB, usage, options, .operands_min = 1,
					   .operands_max = 1 };
	int rc;

	b.dir = cmd_parse(argc, argv, &syntax).operands[0];
	if (cfs_config_number(&b.seconds, seconds, 1, SECONDS_MAX, false))
		return cmd_fail(CMD_USAGE, VERB, "--seconds is a number from 1 to %u", SECONDS_MAX);
	if (cfs_config_number(&b.n_jobs, jobs, 1, JOBS_MAX, false))
		return cmd_fail(CMD_USAGE, VERB, "--jobs is a number from 1 to %u", JOBS_MAX);
	if (!*b.dir)
		return cmd_misuse(&syntax, "DIR is empty");
	b.results = json_object();
	rc = run(&b);
	if (!rc && b.json) {
		json_dumpf(b.results, stdout, JSON_INDENT(1));
		putchar('\n');
	}
	json_decref(b.results);
	return rc;
}
