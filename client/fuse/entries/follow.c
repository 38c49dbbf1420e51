// SPDX-License-Identifier: MIT
/* follow.c - see follow.h. Each move belongs to one job; other threads read only its atomics. */
#include "client/fuse/entries/follow.h"

#include "base/backoff.h"
#include "client/cache/paths.h"
#include "client/core/spawn.h"
#include "client/fs/op.h"
#include "client/fuse/caller/mounts.h"
#include "client/fuse/entries/notify.h"
#include "client/fuse/kernel.h"
#include "client/fuse/caller/task.h"
#include "client/fs/junction.h"

#include <fcntl.h>
#include <linux/openat2.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

#define FOLLOW_MS 1000u
#define UNKNOWN_CALLER_MS 150u /* it may hold a lock that the move needs */
#define POLL_US 500u
#define POLL_MAX_US 16000u
#define LISTING_BYTES 65536u
#define LISTINGS_MAX 16u /* replies searched for a name: some 25,000 entries */

/* As cfs_op_call_want(), until the deadline. */
static int request(const struct cfs_dir_move *m, struct cfs_op_req *r, size_t want)
{
	struct cfs_op op = { .c = m->c, .t = cfs_thread_self(m->c) };

	r->timeout_ms = FOLLOW_MS;
	return cfs_boot_ns() < m->deadline_ns ? cfs_op_call_want(&op, r, want) : -ETIMEDOUT;
}

static bool leads_to(const struct cfs_dir_move *m, uint64_t dir, const char *name, uint64_t ino,
		     struct cfs_entry_rep *rep)
{
	const struct cfs_lookup_req body = { .dir = cfs_cpu_to_le64(dir),
					     .name_len = cfs_cpu_to_le32((uint32_t)strlen(name)) };
	struct cfs_op_req r = { .opcode = CFS_OP_LOOKUP,
				.fixed = &body,
				.fixed_len = sizeof(body),
				.more = { { (void *)(uintptr_t)name, strlen(name) } },
				.rep = rep,
				.rep_max = sizeof(*rep) };

	return name[0] && !request(m, &r, sizeof(*rep)) && cfs_entry_target(&rep->attr) == ino;
}

/* Returns 0 on failure. */
static uint64_t parent_of(const struct cfs_dir_move *m, uint64_t ino)
{
	const struct cfs_ino_req body = { .ino = cfs_cpu_to_le64(ino) };
	struct cfs_attr_rep rep;
	struct cfs_op_req r = { .opcode = CFS_OP_GETATTR,
				.fixed = &body,
				.fixed_len = sizeof(body),
				.rep = &rep,
				.rep_max = sizeof(rep) };

	return request(m, &r, sizeof(rep)) ? 0 : cfs_le64_to_cpu(rep.attr.dotdot);
}

static bool search(const struct cfs_dir_move *m, uint64_t dir, uint64_t ino, char *name)
{
	struct cfs_readdir_req body = { .dir = cfs_cpu_to_le64(dir),
					.max_bytes = cfs_cpu_to_le32(LISTING_BYTES) };
	struct cfs_op_req r = { .opcode = CFS_OP_READDIR,
				.fixed = &body,
				.fixed_len = sizeof(body) };
	struct cfs_readdir_rep rep;

	for (unsigned i = 0; i < LISTINGS_MAX && !request(m, &r, sizeof(rep)); i++) {
		struct cfs_cursor cur;
		struct cfs_dirent de;

		cfs_cursor_init(&cur, cfs_thread_buf(cfs_thread_self(m->c)), r.rep_len);
		cfs_take_struct(&cur, &rep);
		for (uint32_t n = cfs_le32_to_cpu(rep.n); n; n--) {
			if (!cfs_dirent_take(&cur, false, cfs_le64_to_cpu(body.cookie), &de, NULL,
					     name))
				return false;
			if (cfs_le64_to_cpu(de.ino) == ino)
				return true;
			body.cookie = de.cookie;
		}
		if (cfs_le32_to_cpu(rep.flags) & CFS_READDIR_EOF)
			break;
	}
	return false;
}

/* The name of @ino in @dir, which may be stored in @known, or NULL. */
static const char *name_of(const struct cfs_dir_move *m, uint64_t dir, uint64_t ino,
			   struct cfs_path_entry *known)
{
	struct cfs_entry_rep rep;

	if (ino == m->ino && leads_to(m, dir, m->guess, ino, &rep))
		return m->guess;
	if (cfs_paths_get(cfs_dcache_paths(m->c->dcache), ino, known) &&
	    leads_to(m, dir, known->name, ino, &rep))
		return known->name;
	return search(m, dir, ino, known->name) ? known->name : NULL;
}

static bool find_path(struct cfs_dir_move *m)
{
	m->path = &m->buf[sizeof(m->buf) - 1];
	for (uint64_t ino = m->ino; ino != CFS_INO_ROOT;) {
		const uint64_t dir = parent_of(m, ino);
		struct cfs_path_entry known;
		const char *name = dir ? name_of(m, dir, ino, &known) : NULL;
		const size_t len = name ? strlen(name) : 0;

		if (!len || len >= (size_t)(m->path - m->buf))
			return false;
		m->path -= len;
		memcpy(m->path, name, len);
		*--m->path = '/';
		ino = dir;
	}
	return true;
}

/* Takes the path. Other users choose its components, so it is only resolved, and without symlinks. */
static void *resolve_main(void *path)
{
	const struct open_how how = { .flags = O_PATH | O_CLOEXEC, .resolve = RESOLVE_NO_SYMLINKS };
	long fd = syscall(SYS_openat2, AT_FDCWD, path, &how, sizeof(how));

	if (fd >= 0)
		close((int)fd);
	free(path);
	return NULL;
}

/* The lookup needs our own workers, which may be stopping, so its thread can be abandoned. */
static bool resolve_below(void *arg, const char *root, const char *target)
{
	const size_t len = strcmp(root, "/") ? strlen(root) : 0;
	const struct cfs_dir_move *m = arg;
	pthread_t thread;
	char *path;

	if (strncmp(m->path, root, len) || m->path[len] != '/' ||
	    asprintf(&path, "%s%s", target, m->path + len) < 0)
		return false;
	if (pthread_create(&thread, NULL, resolve_main, path)) {
		free(path);
		return true;
	}
	if (!cfs_join_within(thread, FOLLOW_MS / 1000))
		pthread_detach(thread);
	return true;
}

/* The server grants no lease on the entry or on the inode while a rename of it is in progress. */
static bool wait_for_rename(const struct cfs_dir_move *m, uint64_t parent)
{
	struct cfs_entry_rep rep;

	for (unsigned us = POLL_US; leads_to(m, parent, m->old_name, m->ino, &rep);
	     us = cfs_backoff_next(us, POLL_US, POLL_MAX_US)) {
		if (cfs_le32_to_cpu(rep.valid) & (CFS_V_ENTRY | CFS_V_ATTR))
			return false;
		usleep(us);
	}
	return true;
}

static void finish(struct cfs_client *c, struct cfs_dir_move *m)
{
	cfs_dcache_refuse_attr(c->dcache, __atomic_exchange_n(&m->parent, 0, __ATOMIC_SEQ_CST),
			       false);
}

static void follow_job(struct cfs_client *c, void *arg)
{
	struct cfs_dir_move *m = arg;

	if (wait_for_rename(m, __atomic_load_n(&m->parent, __ATOMIC_SEQ_CST)) && find_path(m))
		cfs_mounts_walk(c, resolve_below, m);
	finish(c, m);
}

static struct cfs_dir_move *claim(struct cfs_dir_move *moves, uint64_t parent)
{
	for (struct cfs_dir_move *m = moves; m < moves + CFS_MOVES_MAX; m++) {
		uint64_t none = 0;

		if (__atomic_compare_exchange_n(&m->parent, &none, parent, false, __ATOMIC_SEQ_CST,
						__ATOMIC_SEQ_CST))
			return m;
	}
	return NULL;
}

void cfs_follow_start(struct cfs_client *c, const struct cfs_dcache_item *from,
		      const struct cfs_dcache_item *to)
{
	struct cfs_dir_move *m;

	cfs_notify_prune(c, from->ino);
	m = cfs_kernel_has_inode(c, from->ino) ? claim(c->kernel->moves, from->dir) : NULL;
	if (!m)
		return;
	m->c = c;
	m->ino = from->ino;
	snprintf(m->old_name, sizeof(m->old_name), "%.*s", (int)from->len, from->name);
	snprintf(m->guess, sizeof(m->guess), "%.*s", to ? (int)to->len : 0, to ? to->name : "");
	__atomic_store_n(&m->deadline_ns, cfs_boot_ns() + FOLLOW_MS * CFS_NSEC_PER_MSEC,
			 __ATOMIC_SEQ_CST);
	cfs_dcache_refuse_attr(c->dcache, from->dir, true);
	cfs_notify_uncache_attr(c, from->dir);
	if (cfs_jobs_submit(cfs_mds_of(c, from->dir)->jobs, follow_job, m))
		finish(c, m);
}

static void wait_for_move(const struct cfs_dir_move *m, uint64_t parent, uint32_t tid,
			  uint64_t start_ns)
{
	const uint64_t deadline_ns = __atomic_load_n(&m->deadline_ns, __ATOMIC_SEQ_CST);
	enum cfs_task_activity activity = CFS_TASK_UNKNOWN;

	while (__atomic_load_n(&m->parent, __ATOMIC_SEQ_CST) == parent &&
	       __atomic_load_n(&m->deadline_ns, __ATOMIC_SEQ_CST) == deadline_ns) {
		const uint64_t now_ns = cfs_boot_ns();
		const uint64_t waited_ms = (now_ns - start_ns) / CFS_NSEC_PER_MSEC;

		if (activity == CFS_TASK_UNKNOWN)
			activity = cfs_task_activity(tid);
		if (activity == CFS_TASK_OTHER || now_ns >= deadline_ns ||
		    waited_ms >= (activity == CFS_TASK_WALKING ? FOLLOW_MS : UNKNOWN_CALLER_MS))
			return;
		usleep(POLL_US);
	}
}

void cfs_follow_admit(struct cfs_client *c, uint64_t ino, uint32_t tid)
{
	const struct cfs_dir_move *moves = c->kernel->moves;
	uint64_t start_ns = 0;

	for (const struct cfs_dir_move *m = moves; m < moves + CFS_MOVES_MAX; m++) {
		if (cfs_likely(__atomic_load_n(&m->parent, __ATOMIC_SEQ_CST) != ino))
			continue;
		if (cfs_task_is_own(tid))
			return; /* resolve_main() */
		start_ns = start_ns ? start_ns : cfs_boot_ns();
		wait_for_move(m, ino, tid, start_ns);
	}
}
