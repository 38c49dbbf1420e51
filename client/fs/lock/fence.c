// SPDX-License-Identifier: MIT
/* fence.c - decides which calls fail after the loss of a lock. See lockstate.h. */
#include "client/fs/lock/lockstate_i.h"

#include "base/log.h"
#include "base/proc.h"
#include "client/fs/login.h"

#include <claudefs/wire_volume.h>
#include <inttypes.h>
#include <signal.h>

#define AWAITED_MAX 8u /* closed files with a lost lock that one call waits for */

/* Buffered reads and writes name a thread but no lock owner. Signal 0 only tests the ids. */
static bool is_thread_of(pid_t tid, pid_t pid)
{
	return tid > 0 && pid > 0 && (!tgkill(pid, tid, 0) || errno == EPERM);
}

static const struct cfs_fh *latest_file(const struct cfs_thread *t)
{
	return t->n_fhs ? t->fhs[t->n_fhs - 1] : NULL;
}

/* The write-back of a mapping has no caller, so it counts as a call of the file's opener. */
static uint32_t caller_of(const struct cfs_thread *t)
{
	if (!t->writes_pages)
		return t->pid;
	return latest_file(t) ? latest_file(t)->opener_tid : 0;
}

/*
 * Whether the lock fences this thread's caller beyond the open file that took it. The holder of an
 * flock(2) lock often leaves the work to its children. Callers outside the PID namespace cannot be
 * told apart, but the write-back of a mapping is none of them.
 */
static bool covers_caller(const struct holder *h, const struct cfs_thread *t)
{
	const uint32_t tid = caller_of(t);

	if (t->writes_pages && !tid)
		return false;
	if (h->space == CFS_LOCK_FLOCK)
		return h->write_ranges.n && h->login == cfs_login_of(tid);
	return h->pid ? is_thread_of((pid_t)tid, h->pid) : h->write_ranges.n && !tid;
}

static bool find_revoked(struct cfs_client *c, uint64_t ino, uint64_t fh_id)
{
	struct cfs_lockstate *s = cfs_inodes_lockstate(c);
	const struct cfs_thread *t = cfs_thread_self(c);
	struct holder *h, *of_file = NULL, *of_process = NULL, *found;
	bool has_valid_lock = false, first = false;

	pthread_mutex_lock(&s->lock);
	cfs_htable_for_key(h, &s->by_ino, ino, node) {
		if (of_file)
			break;
		if (is_current(c, ino, h->session_gen))
			has_valid_lock |= h->fh_id == fh_id;
		else if (h->fh_id == fh_id || !t->serves)
			of_file = h;
		else if (!of_process && covers_caller(h, t))
			of_process = h;
	}
	/* A process may recover by opening and locking the file again. */
	found = of_file || has_valid_lock ? of_file : of_process;
	if (found) {
		first = !found->logged;
		found->logged = true;
	}
	pthread_mutex_unlock(&s->lock);
	if (first)
		cfs_warn(
			"inode %" PRIu64
			": a lock was revoked: its holder gets EIO until it unlocks or closes the file",
			ino);
	return found != NULL;
}

bool cfs_lockstate_revoked(struct cfs_client *c, const struct cfs_fh *fh)
{
	return !none_revoked(c) && find_revoked(c, fh->i->ino, fh->id);
}

void cfs_lockstate_await_release(struct cfs_client *c)
{
	struct cfs_lockstate *s = cfs_inodes_lockstate(c);
	uint64_t locked[AWAITED_MAX];
	const struct holder *h;
	unsigned n = 0;

	if (cfs_likely(none_revoked(c)))
		return;
	pthread_mutex_lock(&s->lock);
	cfs_htable_for_each(h, &s->by_ino, node)
		if (n < AWAITED_MAX && !is_current(c, h->ino, h->session_gen) &&
		    covers_caller(h, cfs_thread_self(c)))
			locked[n++] = h->ino;
	pthread_mutex_unlock(&s->lock);
	while (n)
		cfs_inode_await_releases(c, locked[--n]);
}

/* A kernel thread, which has no address space, serves the many clients of a gateway. */
static bool is_user_process(pid_t tid)
{
	char size[32];

	return cfs_proc_status((uint32_t)tid, "VmSize:", size, sizeof(size));
}

/* What a request changes. */
struct change {
	uint64_t dir; /* 0 if it is unknown */
	uint64_t ino; /* if not 0: this inode, which is in @dir */
	/* If set: all that is below this entry of @dir. An empty name stands for every entry. */
	const struct iovec *tree;
};

static bool reaches(struct cfs_paths *paths, const struct change *change, uint64_t top)
{
	const struct iovec *tree = change->tree;

	return top == change->ino || cfs_paths_may_contain(paths, top, change->dir) ||
	       (tree &&
		cfs_paths_may_lead_to(paths, change->dir, tree->iov_base, tree->iov_len, top));
}

/* The locked file may have been moved since. */
static bool protects(struct cfs_client *c, const struct holder *h, const struct change *change)
{
	struct cfs_paths *paths = cfs_dcache_paths(c->dcache);
	const uint64_t present = directory_of(c, h->ino, NULL);

	return reaches(paths, change, h->dir) || (present && reaches(paths, change, present));
}

/* True if the caller has lost a write lock on another file, in the directory of @change or above. */
static bool is_barred(struct cfs_client *c, struct change change)
{
	struct cfs_lockstate *s = cfs_inodes_lockstate(c);
	const struct cfs_thread *t;
	const struct holder *h;

	if (none_revoked(c))
		return false;
	t = cfs_thread_self(c);
	if (!t->serves)
		return false;
	pthread_mutex_lock(&s->lock);
	cfs_htable_for_each(h, &s->by_ino, node)
		if (h->write_ranges.n && h->ino != change.ino &&
		    !is_current(c, h->ino, h->session_gen) && covers_caller(h, t) &&
		    protects(c, h, &change))
			break;
	pthread_mutex_unlock(&s->lock);
	return h && (!caller_of(t) || is_user_process((pid_t)caller_of(t)));
}

static bool is_barred_from(struct cfs_client *c, uint64_t dir, const struct iovec *tree)
{
	return is_barred(c, (struct change){ .dir = dir, .tree = tree });
}

static bool is_beside_lost_lock(struct cfs_client *c, uint64_t ino)
{
	struct change change = { .ino = ino };

	if (none_revoked(c))
		return false;
	change.dir = directory_of(c, ino, latest_file(cfs_thread_self(c)));
	return is_barred(c, change);
}

bool cfs_lockstate_fenced(struct cfs_client *c, uint64_t ino)
{
	const struct cfs_thread *t = cfs_thread_self(c);

	for (unsigned i = 0; i < t->n_fhs; i++)
		if (cfs_lockstate_revoked(c, t->fhs[i]))
			return true;
	if (!t->n_fhs && !none_revoked(c) && find_revoked(c, ino, 0))
		return true;
	return is_beside_lost_lock(c, ino);
}

#define FIELD(type, member) cfs_get_le64((const char *)fixed + offsetof(struct type, member))

bool cfs_lockstate_forbids(struct cfs_client *c, uint16_t opcode, const void *fixed,
			   const struct iovec *names)
{
	switch (opcode) {
	case CFS_OP_MKNODE:
		return is_barred_from(c, FIELD(cfs_mknode_req, dir), NULL);
	case CFS_OP_LINK:
		return is_barred_from(c, FIELD(cfs_link_req, dir), NULL);
	case CFS_OP_UNLINK:
		return is_barred_from(c, FIELD(cfs_unlink_req, dir), NULL);
	case CFS_OP_RENAME:
		return is_barred_from(c, FIELD(cfs_rename_req, old_dir), &names[0]) ||
		       is_barred_from(c, FIELD(cfs_rename_req, new_dir), &names[1]);
	case CFS_OP_CONTROL:
		return is_barred_from(c, FIELD(cfs_volume_req, ino), &(struct iovec){});
	case CFS_OP_SETATTR:
	case CFS_OP_SETXATTR:
		return is_beside_lost_lock(c, cfs_get_le64(fixed));
	case CFS_OP_FALLOCATE:
		return cfs_lockstate_fenced(c, FIELD(cfs_fallocate_req, ino));
	case CFS_OP_COPY:
		return cfs_lockstate_fenced(c, FIELD(cfs_copy_req, dst));
	default:
		return false;
	}
}

bool cfs_lockstate_any_revoked(struct cfs_client *c)
{
	struct cfs_lockstate *s = cfs_inodes_lockstate(c);
	const struct cfs_thread *t = cfs_thread_self(c);
	const struct holder *h;

	pthread_mutex_lock(&s->lock);
	cfs_htable_for_each(h, &s->by_ino, node)
		if (!is_current(c, h->ino, h->session_gen) &&
		    (!t->serves || is_thread_of((pid_t)t->pid, h->pid)))
			break;
	pthread_mutex_unlock(&s->lock);
	return h != NULL;
}
