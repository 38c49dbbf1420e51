// SPDX-License-Identifier: MIT
/*
 * cmd_warmup.c - `claudefs warmup PATH...`: lists the files, checks that they fit, and lets the
 * mount fetch them in parallel. Mounts of releases up to 0.3 lack CFS_IOC_WARM, and are asked over
 * their control sockets instead (client/mount/warmup.h).
 */
#include "base/escape.h"
#include "tools/claudefs/cmd.h"
#include "tools/claudefs/mount_file.h"
#include "tools/claudefs/options.h"
#include "tools/claudefs/terminal.h"
#include "tools/claudefs/inode_number.h"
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
#include <sys/socket.h>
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
	const char *mount_path; /* the first argument */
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

struct worker {
	struct warmup *w;
	int fd; /* a control connection, or -1 for the ioctl */
	pthread_t thread;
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

/* ---- connections to an older mount ---- */
/* A connection whose greeting has been read, or -1 after a message. */
static int connect_mount(struct warmup *w)
{
	static const struct timeval no_timeout;
	json_int_t bytes, files;
	json_t *greeting;
	int fd, persistent;
	const int rc = cmd_call_mount(w->mount_path, VERB, &fd);

	if (rc)
		return cmd_fail(
			-1, VERB, "%s: %s", w->mount_path,
			rc == -ENOTCONN ?
				"not on a ClaudeFS mount" :
			rc == -EACCES ?
				"only root and the mount's owner may warm up this older mount" :
				strerror(-rc));
	greeting = cmd_read_reply(fd);
	if (json_unpack(greeting, "{s:I, s:I, s:b}", "limit_bytes", &bytes, "limit_files", &files,
			"persistent", &persistent)) {
		const char *why = json_string_value(json_object_get(greeting, "error"));

		close(fd);
		fd = cmd_fail(-1, VERB, "%s: %s", w->mount_path,
			      why ? why : "the mount does not answer");
	} else {
		w->limit_bytes = (uint64_t)bytes;
		w->limit_files = (uint64_t)files;
		w->persistent = persistent;
		setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &no_timeout, sizeof(no_timeout));
	}
	json_decref(greeting);
	return fd;
}

/* 0 or an errno; EPIPE: the mount has ended. */
static int request(int conn, uint64_t ino, const struct segment *s, uint64_t *ret_fetched)
{
	char line[128];
	size_t len = (size_t)snprintf(line, sizeof(line), "%" PRIu64 " %" PRIu64 " %" PRIu64 "\n",
				      ino, s->off, s->end);
	json_int_t fetched = 0;
	json_t *reply;
	int err = EPIPE;

	if (send(conn, line, len, MSG_NOSIGNAL) != (ssize_t)len)
		return EPIPE;
	for (len = 0; len < sizeof(line) && (!len || line[len - 1] != '}');) {
		const ssize_t n = recv(conn, line + len, sizeof(line) - len, 0);

		if (n <= 0)
			return EPIPE;
		len += (size_t)n;
	}
	reply = json_loadb(line, len, 0, NULL);
	json_unpack(reply, "{s:i, s:I}", "errno", &err, "fetched_bytes", &fetched);
	json_decref(reply);
	*ret_fetched = (uint64_t)fetched;
	return err;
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

static int fetch(const struct worker *worker, const struct segment *s, uint64_t *ret_fetched)
{
	const int fd = open(s->file->path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
	struct cfs_ioc_warm warm = { .offset = s->off, .end = s->end };
	struct stat st;
	int err;

	if (fd < 0)
		return errno;
	if (worker->fd < 0)
		err = ioctl(fd, CFS_IOC_WARM, &warm) ? errno : 0;
	else if (inode_stat(fd, "", &st, 0))
		err = errno;
	else
		err = request(worker->fd, st.st_ino, s, &warm.fetched_bytes);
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
	case EPIPE:
	case ENOTCONN:
		return "the mount has ended";
	default:
		return strerror(err);
	}
}

static void *work(void *arg)
{
	const struct worker *worker = arg;
	struct warmup *w = worker->w;
	struct segment s;

	pthread_mutex_lock(&w->lock);
	while (next_segment(w, &s)) {
		uint64_t fetched = 0;
		int err;

		pthread_mutex_unlock(&w->lock);
		err = fetch(worker, &s, &fetched);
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

static int fetch_all(struct warmup *w, struct worker *workers, unsigned jobs, double start_s)
{
	unsigned started = 0;

	pthread_mutex_lock(&w->lock);
	while (started < jobs &&
	       !pthread_create(&workers[started].thread, NULL, work, &workers[started]))
		w->running = ++started;
	while (w->running) {
		if (w->bar)
			progress_draw(w->done_bytes, w->total_bytes, now_s() - start_s);
		cfs_cond_wait_ms(&w->finished, &w->lock, REDRAW_MS);
	}
	pthread_mutex_unlock(&w->lock);
	for (unsigned i = 0; i < started; i++)
		pthread_join(workers[i].thread, NULL);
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
	struct worker workers[JOBS_MAX];
	unsigned connected = 0;
	int code = CMD_OK, rc;
	struct stat st;

	if (stat(paths[0], &st))
		return cmd_fail(CMD_FAIL, VERB, "%s: %s", paths[0], strerror(errno));
	w->mount_path = paths[0];
	w->device = st.st_dev;
	rc = ask_limits(w, paths);
	if (rc && rc != -ENOTTY && rc != -ENXIO)
		return cmd_fail(CMD_FAIL, VERB, "%s: %s", paths[0], strerror(-rc));
	for (unsigned i = 0; i < jobs; i++)
		workers[i] = (struct worker){ .w = w, .fd = -1 };
	while (rc && !code && connected < jobs) {
		workers[connected].fd = connect_mount(w);
		if (workers[connected].fd < 0)
			code = CMD_FAIL;
		else
			connected++;
	}
	if (!code)
		code = list_files(w, paths);
	if (!code)
		code = fetch_all(w, workers, jobs, start_s);
	if (!code)
		print_result(w, now_s() - start_s);
	while (connected)
		close(workers[--connected].fd);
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
