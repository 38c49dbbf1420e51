// SPDX-License-Identifier: MIT
/* holds.c - see holds.h. Mount sources are matched by a hash of their last component. */
#include "client/fuse/entries/holds.h"

#include "base/cond.h"
#include "base/mount_table.h"
#include "client/cache/paths.h"
#include "client/fs/op.h"
#include "client/fuse/kernel.h"
#include "client/fuse/caller/mounts.h"
#include "client/fuse/entries/notify.h"

#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#define SOURCE_SLOTS 16384u
#define SMALL_BYTES (1 << 20)
#define GUESSES_PER_S 16u
#define VIEWS 8u

/* A descriptor reports a change only once, so threads that poll together need one each. */
struct view {
	pthread_mutex_t lock;
	int table_fd; /* signals changes of the mount table; -1: not read yet */
	bool sources[SOURCE_SLOTS];
};

struct cfs_holds {
	struct view views[VIEWS];
	pthread_mutex_t lock; /* for the rest */
	time_t second;
	unsigned guesses; /* in that second */
};

int cfs_holds_create(struct cfs_holds **ret_holds)
{
	struct cfs_holds *holds = calloc(1, sizeof(*holds));

	if (!holds)
		return -ENOMEM;
	for (struct view *view = holds->views; view < holds->views + VIEWS; view++) {
		view->table_fd = -1;
		pthread_mutex_init(&view->lock, NULL);
	}
	pthread_mutex_init(&holds->lock, NULL);
	*ret_holds = holds;
	return 0;
}

void cfs_holds_destroy(struct cfs_holds *holds)
{
	if (!holds)
		return;
	for (struct view *view = holds->views; view < holds->views + VIEWS; view++) {
		if (view->table_fd >= 0)
			close(view->table_fd);
		pthread_mutex_destroy(&view->lock);
	}
	pthread_mutex_destroy(&holds->lock);
	free(holds);
}

static bool *source_slot(struct view *view, const char *name)
{
	return &view->sources[cfs_breaks_name_hash(name, strlen(name)) % SOURCE_SLOTS];
}

static bool add_source(void *arg, const char *root, const char *target)
{
	static const char unhashed[] = "//deleted"; /* the recall of its name comes first */
	const char *suffix = strstr(root, unhashed);
	const size_t len = suffix ? (size_t)(suffix - root) : strlen(root);
	const char *slash = memrchr(root, '/', len);
	char name[CFS_NAME_MAX + 1];

	(void)target;
	if (slash && slash + 1 < root + len) {
		snprintf(name, sizeof(name), "%.*s", (int)(root + len - slash - 1), slash + 1);
		*source_slot(arg, name) = true;
	}
	return false;
}

/* The first free one, so that a change of the table is mostly read once. */
static struct view *lock_view(struct cfs_holds *holds)
{
	struct view *view;

	for (view = holds->views; view < holds->views + VIEWS; view++)
		if (!pthread_mutex_trylock(&view->lock))
			return view;
	view = &holds->views[(unsigned)gettid() % VIEWS];
	pthread_mutex_lock(&view->lock);
	return view;
}

static void refresh(struct cfs_client *c, struct view *view)
{
	struct pollfd table = { .fd = view->table_fd, .events = POLLPRI };

	if (table.fd < 0)
		view->table_fd = open(CFS_MOUNTINFO, O_RDONLY | O_CLOEXEC);
	if (table.fd < 0 || poll(&table, 1, 0) > 0) {
		memset(view->sources, 0, sizeof(view->sources));
		cfs_mounts_walk(c, add_source, view);
	}
}

static bool is_source(struct cfs_client *c, const char *name)
{
	struct view *view;
	bool found;

	if (!__atomic_load_n(&c->kernel->device, __ATOMIC_RELAXED))
		return false;
	view = lock_view(c->kernel->holds);
	refresh(c, view);
	found = *source_slot(view, name);
	pthread_mutex_unlock(&view->lock);
	return found;
}

void cfs_hold_renamed(struct cfs_client *c, const char *old_name, const char *new_name)
{
	struct cfs_holds *holds = c->kernel->holds;

	if (!is_source(c, old_name))
		return;
	for (struct view *view = holds->views; view < holds->views + VIEWS; view++) {
		pthread_mutex_lock(&view->lock);
		refresh(c, view);
		*source_slot(view, new_name) = true;
		pthread_mutex_unlock(&view->lock);
	}
}

/* Files younger than a second are mostly temporary, and would use up the rate. */
static bool worth_a_guess(struct cfs_client *c, uint64_t ino)
{
	struct cfs_holds *holds = c->kernel->holds;
	struct timespec now;
	struct cfs_attr attr;
	time_t born_s;

	if (!cfs_dcache_attr(c->dcache, ino, &attr))
		return false;
	clock_gettime(CLOCK_REALTIME, &now);
	born_s = (time_t)cfs_le64_to_cpu(attr.btime.sec);
	cfs_op_overlay(c, &attr);
	if (!S_ISREG(cfs_le32_to_cpu(attr.mode)) || cfs_le32_to_cpu(attr.nlink) != 1 ||
	    cfs_le64_to_cpu(attr.size) > SMALL_BYTES ||
	    born_s >= now.tv_sec - (now.tv_nsec < cfs_le32_to_cpu(attr.btime.nsec)))
		return false;
	CFS_LOCKED(&holds->lock);
	if (holds->second != now.tv_sec)
		holds->guesses = 0;
	holds->second = now.tv_sec;
	return holds->guesses++ < GUESSES_PER_S;
}

bool cfs_hold_local(struct cfs_client *c, uint64_t ino, const char *name)
{
	return is_source(c, name) || worth_a_guess(c, ino);
}

bool cfs_hold_remote(struct cfs_client *c, uint64_t ino, bool open)
{
	struct cfs_path_entry entry;

	if (cfs_paths_get(cfs_dcache_paths(c->dcache), ino, &entry) && is_source(c, entry.name))
		return true;
	/* Here no system call holds the dentry, so whatever pruning leaves is in use. */
	return !open && cfs_notify_prune(c, ino) && cfs_kernel_has_inode(c, ino);
}
