// SPDX-License-Identifier: MIT
/*
 * cmd_warmup.c - `claudefs warmup PATH...`: lists the files, checks that they fit, and lets the
 * mount fetch them in parallel.
 */
#include "base/escape.h"
#include "tools/claudefs/cmd.h"
#include "tools/claudefs/mount_file.h"
#include "tools/claudefs/options.h"
#include "tools/claudefs/terminal.h"
#include "tools/claudefs/progress.h"

#include "base/cond.h"
#include "claudefs/ioctl_file.h"
#include "client/data/data_warm.h"

#include <errno.h>
#include <fcntl.h>
#include <fts.h>
#include <inttypes.h>
#include <jansson.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define VERB "warmup"
#define JOBS_DEFAULT 8u
#define JOBS_MAX 32u
#define REDRAW_MS 100u
#define ERRORS_LISTED 100u

struct file {
	char *path;
	uint64_t size;
	uint64_t stored; /* without holes */
	bool failed;
};

struct warmup {
	dev_t device;
	uint64_t limit_bytes, limit_files;
	bool persistent, json, bar;
	struct file *files;
	size_t n_files;
	uint64_t total_bytes;

	pthread_mutex_t lock; /* all below, and file.failed */
	pthread_cond_t finished;
	size_t next_file;
	uint64_t next_off;
	unsigned running;
	uint64_t done_bytes, fetched_bytes;
	size_t n_errors, n_failed_files;
	json_t *errors;
};

struct segment {
	struct file *file;
	uint64_t off, end, stored;
};

static double now_s(void)
{
	struct timespec ts;

	clock_gettime(CLOCK_MONOTONIC, &ts);
	return (double)ts.tv_sec + (double)ts.tv_nsec / 1e9;
}

static void report_error(struct warmup *w, const char *path, const char *why)
{
	char name[PATH_MAX];

	if (w->n_errors++ >= ERRORS_LISTED)
		return;
	if (w->bar)
		progress_erase();
	cmd_fail(CMD_FAIL, VERB, "%s: %s", cfs_escape(path, name, sizeof(name)), why);
	json_array_append_new(w->errors,
			      json_pack("{s:o?, s:s}", "path",
					json_string(path) ?: json_string(name), "error", why));
}

/* Asks through the first path that the user can open. Returns 0, or the first path's -errno. */
static int ask_limits(struct warmup *w, char *const *paths)
{
	struct cfs_ioc_warm warm = { 0 };
	int rc = mount_file_ioctl(*paths, CFS_IOC_WARM, &warm);
	struct stat st;

	while (rc && rc != -ENOTTY && *++paths)
		if (!stat(*paths, &st) && st.st_dev == w->device &&
		    !mount_file_ioctl(*paths, CFS_IOC_WARM, &warm))
			rc = 0;
	w->limit_bytes = warm.limit_bytes;
	w->limit_files = warm.limit_files;
	w->persistent = warm.persistent;
	return rc;
}

/* ---- the list of files ---- */
static int add_file(struct warmup *w, const char *path, const struct stat *st)
{
	struct file file = { .size = (uint64_t)st->st_size };

	if (w->n_files == w->limit_files)
		return cmd_fail(CMD_FAIL, VERB,
				"the cache holds %" PRIu64
				" files: name fewer, or raise -o cache_entries",
				w->limit_files);
	file.stored = cfs_min(file.size, (uint64_t)st->st_blocks * 512);
	file.path = strdup(path);
	if (!file.path)
		return cmd_fail(CMD_FAIL, VERB, "out of memory");
	w->files[w->n_files++] = file;
	w->total_bytes += file.stored;
	return CMD_OK;
}

static int list_files(struct warmup *w, char *const *paths)
{
	FTS *tree = fts_open(paths, FTS_PHYSICAL | FTS_COMFOLLOW | FTS_NOCHDIR | FTS_XDEV, NULL);
	char total[32], limit[32];
	int code = CMD_OK;
	FTSENT *e;

	w->files = calloc(w->limit_files, sizeof(*w->files));
	if (!tree || !w->files) {
		cmd_fail(CMD_FAIL, VERB, "cannot list the files: %s", strerror(errno));
		code = CMD_FAIL;
	}
	while (!code && (e = fts_read(tree))) {
		if (e->fts_info == FTS_NS || e->fts_info == FTS_DNR || e->fts_info == FTS_ERR) {
			report_error(w, e->fts_path, strerror(e->fts_errno));
		} else if (e->fts_info == FTS_SLNONE) {
			report_error(w, e->fts_path, strerror(ENOENT));
		} else if (e->fts_info != FTS_DP && !e->fts_level &&
			   e->fts_statp->st_dev != w->device) {
			report_error(w, e->fts_path, "not on the same mount as the first path");
			fts_set(tree, e, FTS_SKIP);
		} else if (e->fts_info == FTS_F && e->fts_statp->st_dev == w->device) {
			code = add_file(w, e->fts_path, e->fts_statp);
		}
	}
	if (tree)
		fts_close(tree);
	if (!code && w->total_bytes > w->limit_bytes)
		code = cmd_fail(
			CMD_FAIL, VERB,
			"%s do not fit in the cache, which takes %s: name less, or raise -o cachesize",
			cmd_human(w->total_bytes, total, sizeof(total)),
			cmd_human(w->limit_bytes, limit, sizeof(limit)));
	return code;
}

/* ---- fetching ---- */
/* With the lock held. A sparse file gets longer segments, so that their number stays bounded. */
static bool next_segment(struct warmup *w, struct segment *ret)
{
	uint64_t count, length;
	struct file *f;

	while (w->next_file < w->n_files &&
	       (w->next_off >= w->files[w->next_file].size || w->files[w->next_file].failed)) {
		w->next_file++;
		w->next_off = 0;
	}
	if (w->next_file == w->n_files)
		return false;
	f = &w->files[w->next_file];
	count = f->stored / CFS_DATA_WARM_MAX + 1;
	length = cfs_align_up(f->size / count + 1, CFS_MIB);
	*ret = (struct segment){ f, w->next_off, cfs_min(w->next_off + length, f->size), 0 };
	ret->stored =
		(uint64_t)((double)f->stored * (double)(ret->end - ret->off) / (double)f->size);
	w->next_off = ret->end;
	return true;
}

static int fetch(const struct segment *s, uint64_t *ret_fetched)
{
	const int fd = open(s->file->path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
	struct cfs_ioc_warm warm = { .offset = s->off, .end = s->end };
	int err;

	if (fd < 0)
		return errno;
	err = ioctl(fd, CFS_IOC_WARM, &warm) ? errno : 0;
	*ret_fetched = warm.fetched_bytes;
	close(fd);
	return err;
}

static const char *explain(int err)
{
	switch (err) {
	case ENOSPC:
		return "the cache or its disk is full";
	case EBUSY:
		return "another mount keeps changing it";
	case ENOTCONN:
		return "the mount has ended";
	default:
		return strerror(err);
	}
}

static void *work(void *arg)
{
	struct warmup *w = arg;
	struct segment s;

	pthread_mutex_lock(&w->lock);
	while (next_segment(w, &s)) {
		uint64_t fetched = 0;
		int err;

		pthread_mutex_unlock(&w->lock);
		err = fetch(&s, &fetched);
		pthread_mutex_lock(&w->lock);
		w->done_bytes += s.stored;
		w->fetched_bytes += fetched;
		if (err && !s.file->failed) {
			s.file->failed = true;
			w->n_failed_files++;
			report_error(w, s.file->path, explain(err));
		}
	}
	w->running--;
	pthread_cond_signal(&w->finished);
	pthread_mutex_unlock(&w->lock);
	return NULL;
}

static int fetch_all(struct warmup *w, unsigned jobs, double start_s)
{
	pthread_t threads[JOBS_MAX];
	unsigned started = 0;

	pthread_mutex_lock(&w->lock);
	while (started < jobs && !pthread_create(&threads[started], NULL, work, w))
		w->running = ++started;
	while (w->running) {
		if (w->bar)
			progress_draw(w->done_bytes, w->total_bytes, now_s() - start_s);
		cfs_cond_wait_ms(&w->finished, &w->lock, REDRAW_MS);
	}
	pthread_mutex_unlock(&w->lock);
	for (unsigned i = 0; i < started; i++)
		pthread_join(threads[i], NULL);
	if (w->bar)
		progress_erase();
	return started ? CMD_OK : cmd_fail(CMD_FAIL, VERB, "cannot start a thread");
}

static void print_result(const struct warmup *w, double seconds)
{
	const size_t files = w->n_files - w->n_failed_files;
	char cached[32], fetched[32];
	uint64_t bytes = 0;

	for (size_t i = 0; i < w->n_files; i++)
		bytes += w->files[i].failed ? 0 : w->files[i].stored;
	if (w->json) {
		json_t *doc = json_pack("{s:I, s:I, s:I, s:f, s:b, s:I, s:O}", "files",
					(json_int_t)files, "bytes", (json_int_t)bytes,
					"fetched_bytes", (json_int_t)w->fetched_bytes, "seconds",
					seconds, "persistent", w->persistent, "failed",
					(json_int_t)w->n_errors, "errors", w->errors);

		json_dumpf(doc, stdout, JSON_COMPACT | JSON_REAL_PRECISION(6));
		putchar('\n');
		json_decref(doc);
		return;
	}
	terminal_wrap();
	printf("%zu file%s, %s cached; fetched %s in %.1f s\n", files, files == 1 ? "" : "s",
	       cmd_human(bytes, cached, sizeof(cached)),
	       cmd_human(w->fetched_bytes, fetched, sizeof(fetched)), seconds);
	if (w->n_errors)
		printf("%zu failed\n", w->n_errors);
	if (!w->persistent)
		puts("The cache ends with this mount. To keep it, mount with -o cachedir=DIR,keep_cache.");
}

static int run(struct warmup *w, char *const *paths, unsigned jobs)
{
	const double start_s = now_s();
	int code, rc;
	struct stat st;

	if (stat(paths[0], &st))
		return cmd_fail(CMD_FAIL, VERB, "%s: %s", paths[0], strerror(errno));
	w->device = st.st_dev;
	rc = ask_limits(w, paths);
	if (rc)
		return cmd_fail(CMD_FAIL, VERB, "%s: %s", paths[0],
				rc == -ENOTTY ? "not on a ClaudeFS mount" :
				rc == -ENXIO  ? "not a regular file or directory" :
						strerror(-rc));
	code = list_files(w, paths);
	if (!code)
		code = fetch_all(w, jobs, start_s);
	if (!code)
		print_result(w, now_s() - start_s);
	return code || w->n_errors ? CMD_FAIL : CMD_OK;
}

static const char usage[] =
	"Usage: claudefs warmup [--jobs N] [--json] PATH...\n"
	"Fetches files and directory trees of one mount into its cache.\n"
	"  --jobs  parallel requests, 1 to 32 (8)\n"
	"  --json  print the result as JSON\n"
	"Exits 1 if they do not fit in the cache, or if a file could not be fetched.\n";

int cmd_warmup(int argc, char **argv)
{
	struct warmup w = { .lock = PTHREAD_MUTEX_INITIALIZER };
	uint64_t jobs = JOBS_DEFAULT;
	const struct cmd_option options[] = {
		{ "jobs", .number = &jobs, .min = 1, .max = JOBS_MAX },
		{ "json", .flag = &w.json },
		{ 0 },
	};
	const struct cmd_syntax syntax = { VERB, usage, options, .operands_min = 1,
					   .operands_max = CMD_ANY_NUMBER };
	const struct cmd_line line = cmd_parse(argc, argv, &syntax);
	int code;

	w.bar = !w.json && isatty(STDERR_FILENO);
	w.errors = json_array();
	cfs_cond_init(&w.finished);
	code = run(&w, line.operands, (unsigned)jobs);
	for (size_t i = 0; i < w.n_files; i++)
		free(w.files[i].path);
	free(w.files);
	json_decref(w.errors);
	pthread_cond_destroy(&w.finished);
	return code;
}
