// SPDX-License-Identifier: MIT
/* control.c - see control.h. One thread, one connection at a time, each bounded in time. */
#include "client/mount/control/control.h"

#include "base/cond.h"
#include "base/log.h"
#include "client/core/client.h"
#include "client/core/persist.h"
#include "client/data/data.h"
#include "client/fs/intents.h"
#include "client/mount/control/public.h"
#include "client/mount/control/run_dir.h"
#include "client/mount/drain.h"
#include "client/mount/holder.h"
#include "client/mount/mount.h"
#include "client/mount/observe.h"
#include "client/mount/report.h"

#include <errno.h>
#include <jansson.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#define ANSWER_MS 2000
#define UPGRADE_S 15
#define LINE_MAX_BYTES 1024u
#define WORDS_MAX 8u

struct cfs_control {
	struct cfs_client *c;
	const struct cfs_mount_opts *o;
	struct cfs_drain *drain;
	struct cfs_public *public;
	struct sockaddr_un sa;
	char alias[160]; /* a hard link: CFS_CONTROL_ALIAS */
	struct stat bound; /* the socket's inode: the next mount here may take over its name */
	int fd, stop_fd;
	pthread_t thread;
};

/* ---- verbs ---------------------------------------------------------------------------------- */
struct request {
	struct cfs_control *k;
	int fd;
	bool owner; /* root, or who mounted */
	unsigned argc;
	char *argv[WORDS_MAX]; /* argv[0] is the verb */
};

CFS_PRINTF(1, 2)
static json_t *error(const char *fmt, ...)
{
	char text[256];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	return json_pack("{s:s}", "error", text);
}

static json_t *do_status(const struct request *r)
{
	return cfs_report(r->k->c, r->k->o);
}

static json_t *do_tier(const struct request *r)
{
	char err[256] = "";
	bool on = r->argc == 3 && !strcmp(r->argv[2], "on");

	if (r->argc != 3 || (!on && strcmp(r->argv[2], "off")))
		return error("usage: tier NAME on|off");
	if (!r->owner)
		return error("only root and the owner of the mount may switch fast paths");
	if (cfs_tiers_set(r->k->c, r->argv[1], on, err, sizeof(err)))
		return error("%s", err);
	return json_pack("{s:o}", "tiers", cfs_report_tiers(r->k->c));
}

/* waits, bounded, until the new process has said whether it can: then we are about to leave, and the asker waits for it */
static json_t *do_upgrade(const struct request *r)
{
	struct cfs_client *c = r->k->c;
	struct cfs_persist *p = c->persist;
	enum cfs_upgrade state;
	struct timespec until;
	char why[256];
	int rc = 0;

	if (!r->owner)
		return error("only root and who mounted may replace the process of a mount");
	if (!p || !cfs_tier_on(c, CFS_TIER_PERSIST))
		return error("the mount does not outlive its process: mount with -o persist");
	if (__atomic_load_n(&p->alone, __ATOMIC_ACQUIRE))
		return error("the holder of the mount has gone");
	until = cfs_cond_after(UPGRADE_S * 1000);
	pthread_mutex_lock(&c->lock);
	p->upgrade = CFS_UPGRADE_ASKED;
	pthread_mutex_unlock(&c->lock);
	rc = cfs_holder_tell(p->holder, CFS_HOLDER_UPGRADE, NULL, -1);
	pthread_mutex_lock(&c->lock);
	while (!rc && p->upgrade == CFS_UPGRADE_ASKED)
		rc = cfs_cond_wait(&c->cond, &c->lock, &until) ? 0 : -ETIMEDOUT;
	state = p->upgrade;
	snprintf(why, sizeof(why), "%s", state == CFS_UPGRADE_REFUSED ? p->refused : strerror(-rc));
	p->upgrade = CFS_UPGRADE_NONE;
	pthread_mutex_unlock(&c->lock);
	if (state != CFS_UPGRADE_LEAVING)
		return error("the program that is there now does not take over: %s", why);
	return json_pack("{s:i}", "leaving", (int)getpid());
}

/* the connection lives on as an observer's: NULL */
static json_t *observe(const struct request *r, const struct cfs_observe_want *want)
{
	int rc;

	if (!r->owner)
		return error("only root and who mounted may look at requests");
	rc = cfs_observe_connect(r->k->c, r->fd, want);
	if (rc == -EBUSY)
		return error("too many look at this mount already");
	return rc ? error("%s", strerror(-rc)) : NULL;
}

static json_t *do_top(const struct request *r)
{
	return observe(r, &(struct cfs_observe_want){ .trace = false });
}

static json_t *do_trace(const struct request *r)
{
	uint64_t v[4] = { 0 };
	char *end;

	if (r->argc != 3 && r->argc != 5)
		return error("usage: trace PID INODE [DIRECTORY NAMESUM] (0: any)");
	for (unsigned i = 0; i + 1 < r->argc; i++) {
		v[i] = strtoull(r->argv[i + 1], &end, 10);
		if (*end || (!i && v[i] > INT32_MAX))
			return error("trace: '%.32s' is not a number that is meant here",
				     r->argv[i + 1]);
	}
	return observe(r, &(struct cfs_observe_want){ .trace = true,
						      .pid = (uint32_t)v[0],
						      .ino = v[1],
						      .dir = v[2],
						      .name_sum = v[3] });
}

static json_t *report_at(const struct request *r, enum cfs_drain_event event)
{
	int rc;

	if (!r->owner)
		return error("only root and the mount's owner may list its dirty files");
	if (event == CFS_DRAIN_NONE)
		return cfs_drain_report(r->k->c);
	rc = cfs_drain_add(r->k->drain, r->k->c, r->fd, event);
	return rc ? error("cannot wait for write-back: %s", strerror(-rc)) : NULL;
}

static json_t *do_unstored(const struct request *r)
{
	return report_at(r, CFS_DRAIN_NONE);
}

static json_t *do_drain(const struct request *r)
{
	return report_at(r, CFS_DRAIN_WRITEBACK);
}

static json_t *do_await_exit(const struct request *r)
{
	return report_at(r, CFS_DRAIN_EXIT);
}

static json_t *do_uncache(const struct request *r)
{
	if (r->argc != 2)
		return error("usage: uncache INODE");
	if (!r->owner)
		return error("only root and the mount's owner may evict cached data");
	cfs_data_uncache(r->k->c, strtoull(r->argv[1], NULL, 10));
	return json_object();
}

/* The client cannot see a remount with `sync`, so the command reports it. */
static json_t *do_wsync(const struct request *r)
{
	uint64_t pending, lost;

	if (!r->owner)
		return error("only root and the mount's owner may make it durable");
	cfs_intents_ignore_volumes(r->k->c);
	cfs_intents_unstored(r->k->c, &pending, &lost);
	return json_pack("{s:I}", "pending", (json_int_t)pending);
}

static const struct {
	const char *name;
	json_t *(*run)(const struct request *r); /* NULL: the connection is not ours any more */
} verbs[] = { { "status", do_status },	 { "tier", do_tier },
	      { "upgrade", do_upgrade }, { "top", do_top },
	      { "trace", do_trace },	 { "unstored", do_unstored },
	      { "drain", do_drain },	 { "await-exit", do_await_exit },
	      { "uncache", do_uncache }, { "wsync", do_wsync } };

static json_t *obey(struct cfs_control *k, int fd, char *line)
{
	struct ucred cred = { .uid = (uid_t)-1 };
	struct request r = { .k = k, .fd = fd };
	socklen_t len = sizeof(cred);
	char *save = NULL;

	r.owner = !getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &cred, &len) &&
		  (!cred.uid || cred.uid == geteuid());
	for (char *w = strtok_r(line, " \t\r", &save); w; w = strtok_r(NULL, " \t\r", &save)) {
		if (r.argc == WORDS_MAX)
			return error("more than %u words", WORDS_MAX);
		r.argv[r.argc++] = w;
	}
	if (!r.argc)
		return do_status(&r);
	for (size_t i = 0; i < CFS_ARRAY_SIZE(verbs); i++)
		if (!strcmp(r.argv[0], verbs[i].name))
			return verbs[i].run(&r);
	return error("'%.64s' is not understood", r.argv[0]);
}

/* the line that was sent, without its end; empty: nothing before the end, or in time */
static void read_line(int fd, char *line, size_t max)
{
	struct pollfd p = { .fd = fd, .events = POLLIN };
	size_t at = 0;

	line[0] = 0;
	while (at + 1 < max && !strchr(line, '\n') && poll(&p, 1, ANSWER_MS) > 0) {
		ssize_t n = recv(fd, line + at, max - 1 - at, MSG_DONTWAIT);

		if (n <= 0)
			break;
		at += (size_t)n;
		line[at] = 0;
	}
	line[strcspn(line, "\n")] = 0;
}

void cfs_control_send(int fd, const json_t *doc)
{
	struct pollfd p = { .fd = fd, .events = POLLOUT };
	char *text = json_dumps(doc, JSON_COMPACT);
	size_t len = text ? strlen(text) : 0, at = 0;

	while (at < len && poll(&p, 1, ANSWER_MS) > 0) {
		ssize_t n = send(fd, text + at, len - at, MSG_NOSIGNAL | MSG_DONTWAIT);

		if (n <= 0)
			break;
		at += (size_t)n;
	}
	free(text);
}

/* false: the connection has another owner now */
static bool answer(struct cfs_control *k, int fd)
{
	char line[LINE_MAX_BYTES];
	json_t *doc;

	read_line(fd, line, sizeof(line));
	doc = obey(k, fd, line);
	if (!doc)
		return false;
	cfs_control_send(fd, doc);
	json_decref(doc);
	return true;
}

static void *control_main(void *arg)
{
	struct cfs_control *k = arg;

	for (;;) {
		struct pollfd p[2] = { { .fd = k->fd, .events = POLLIN },
				       { .fd = k->stop_fd, .events = POLLIN } };
		int fd;

		if (poll(p, 2, -1) < 0 && errno != EINTR)
			break;
		if (p[1].revents)
			break;
		if (!p[0].revents)
			continue;
		fd = accept4(k->fd, NULL, NULL, SOCK_CLOEXEC);
		if (fd < 0)
			continue;
		if (answer(k, fd))
			close(fd);
	}
	return NULL;
}

int cfs_control_start(struct cfs_client *c, const struct cfs_mount_opts *o, uint32_t connection,
		      struct cfs_drain *drain, struct cfs_control **ret_k)
{
	struct cfs_control *k = calloc(1, sizeof(*k));
	char dir[sizeof(k->sa.sun_path)];
	bool is_public;
	int rc;

	if (!k)
		return -ENOMEM;
	k->c = c;
	k->o = o;
	k->drain = drain;
	k->sa.sun_family = AF_UNIX;
	k->fd = k->stop_fd = -1;
	rc = cfs_mount_control_path(o->mountpoint, k->sa.sun_path, sizeof(k->sa.sun_path));
	if (rc)
		goto fail;
	snprintf(dir, sizeof(dir), "%s", k->sa.sun_path);
	*strrchr(dir, '/') = 0;
	is_public = o->allow_other && !strcmp(dir, CFS_RUN_DIR_OF_ROOT);
	rc = cfs_run_dir_prepare(k->sa.sun_path, is_public);
	if (rc)
		goto fail;
	unlink(k->sa.sun_path); /* of a mount here that died */
	k->fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
	k->stop_fd = eventfd(0, EFD_CLOEXEC);
	/* The file gets the socket's mode, less the umask. */
	if (k->fd < 0 || k->stop_fd < 0 || fchmod(k->fd, S_IRUSR | S_IWUSR) ||
	    bind(k->fd, (struct sockaddr *)&k->sa, sizeof(k->sa)) ||
	    listen(k->fd, 8) || stat(k->sa.sun_path, &k->bound)) {
		rc = -errno;
		goto fail;
	}
	snprintf(k->alias, sizeof(k->alias), "%s/" CFS_CONTROL_ALIAS, dir, connection);
	unlink(k->alias);
	if (link(k->sa.sun_path, k->alias))
		cfs_warn("cannot link %s: %s", k->alias, strerror(errno));
	rc = -pthread_create(&k->thread, NULL, control_main, k);
	if (rc)
		goto fail;
	rc = is_public ? cfs_public_start(c, o, connection, &k->public) : 0;
	if (rc)
		cfs_warn("ordinary users cannot ask for the status: %s", strerror(-rc));
	*ret_k = k;
	return 0;
fail:
	if (k->fd >= 0)
		close(k->fd);
	if (k->stop_fd >= 0)
		close(k->stop_fd);
	free(k);
	return rc;
}

void cfs_control_stop(struct cfs_control *k)
{
	uint64_t one = 1;
	struct stat st;

	if (!k)
		return;
	cfs_public_stop(k->public);
	if (write(k->stop_fd, &one, sizeof(one)) == sizeof(one))
		pthread_join(k->thread, NULL);
	if (!stat(k->sa.sun_path, &st) && st.st_ino == k->bound.st_ino)
		unlink(k->sa.sun_path);
	if (!stat(k->alias, &st) && st.st_ino == k->bound.st_ino)
		unlink(k->alias);
	close(k->fd);
	close(k->stop_fd);
	free(k);
}
