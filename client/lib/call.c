// SPDX-License-Identifier: MIT
/* call.c - see call.h. */
#include "client/lib/call.h"

#include "base/cond.h"
#include "client/core/interrupt.h"
#include "client/core/usage/accounts.h"
#include "client/lib/abi.h"
#include "client/lib/cancel.h"
#include "client/lib/process.h"
#include "client/lib/upcall.h"

enum { CANCEL_POLL_MS = 100 };

int cfs_lib_import_caller(struct claudefs_caller *dst, const struct claudefs_caller *src)
{
	const int rc = cfs_abi_import(dst, sizeof(*dst), src,
				      CFS_ABI_SIZE_THROUGH(struct claudefs_caller, cancel));

	if (rc)
		return rc;
	if (dst->n_groups > CLAUDEFS_GROUPS_MAX || (dst->n_groups && !dst->groups) ||
	    dst->uid == UINT32_MAX || dst->gid == UINT32_MAX || dst->umask > ACCESSPERMS)
		return -EINVAL;
	return 0;
}

static int borrow_thread(struct cfs_lib_call *call)
{
	struct claudefs *fs = call->fs;
	struct cfs_thread *t;
	int rc;

	pthread_mutex_lock(&fs->lock);
	t = fs->n_idle ? fs->idle[--fs->n_idle] : NULL;
	fs->last_call_id += 2;
	call->id = fs->last_call_id;
	fs->n_calls++;
	pthread_mutex_unlock(&fs->lock);
	rc = cfs_thread_attach(fs->c, t);
	if (rc) {
		pthread_mutex_lock(&fs->lock);
		fs->n_calls--;
		pthread_mutex_unlock(&fs->lock);
	}
	return rc;
}

/* The connection may be freed as soon as this has dropped its lock for the last time. */
static void return_thread(struct claudefs *fs)
{
	pthread_mutex_lock(&fs->lock);
	if (fs->n_idle < cfs_min(fs->c->sizing.idle_workers, (unsigned)CFS_LIB_IDLE_THREADS_MAX)) {
		fs->idle[fs->n_idle++] = cfs_thread_detach(fs->c);
	} else {
		pthread_mutex_unlock(&fs->lock);
		cfs_thread_drop(fs->c);
		pthread_mutex_lock(&fs->lock);
	}
	fs->n_calls--;
	pthread_mutex_unlock(&fs->lock);
}

static void begin_op(struct cfs_lib_call *call)
{
	call->op = cfs_op_begin(call->fs->c, (struct cfs_request *)call);
	call->op.uid = call->caller.uid;
	call->op.gid = call->caller.gid;
	call->op.umask = call->caller.umask;
	call->op.tid = call->caller.pid ? call->caller.pid : call->fs->pid;
	/* A gateway's calls are made for many jobs, which it cannot tell apart. */
	__atomic_store_n(&call->op.t->pid, call->fs->proxy_locks ? 0 : call->op.tid,
			 __ATOMIC_RELAXED);
	call->op_start_ns = call->fs->upcalls.store ? cfs_boot_ns() : 0;
	cfs_payer_set(cfs_accounts_identify(call->fs->c->accounts,
					    (struct cfs_usage_caller){ call->fs->pid,
								       call->caller.uid }));
}

static void end_op(struct cfs_lib_call *call)
{
	cfs_op_finish(&call->op);
	cfs_op_end(&call->op);
	cfs_fh_done(call->op.t);
}

bool cfs_lib_is_inherited(const struct claudefs *fs)
{
	return fs->fork_depth != cfs_process_fork_depth();
}

int cfs_lib_check_context(const struct claudefs *fs)
{
	if (cfs_lib_is_inherited(fs))
		return -ENOTCONN;
	return cfs_upcall_running() ? -EDEADLK : 0;
}

int cfs_lib_begin(struct cfs_lib_call *call, struct claudefs *fs,
		  const struct claudefs_caller *caller)
{
	int rc = cfs_lib_check_context(fs);

	if (rc)
		return rc;
	*call = (struct cfs_lib_call){ .fs = fs };
	rc = cfs_lib_import_caller(&call->caller, caller);
	if (!rc)
		rc = borrow_thread(call);
	if (rc)
		return rc;
	begin_op(call);
	call->op.t->cancellable = call->caller.cancel;
	cfs_interrupt_watch(call->op.t, call->id);
	rc = cfs_cancel_register(call);
	if (rc)
		cfs_lib_end(call);
	return rc;
}

int cfs_lib_begin_change(struct cfs_lib_call *call, struct claudefs *fs,
			 const struct claudefs_caller *caller)
{
	const int rc = fs->read_only ? -EROFS : cfs_lib_begin(call, fs, caller);

	if (!rc)
		cfs_lib_hold(call);
	return rc;
}

void cfs_lib_hold(struct cfs_lib_call *call)
{
	if (!call->holds)
		cfs_session_hold(call->fs->c);
	call->holds = true;
}

void cfs_lib_hold_file(struct cfs_lib_call *call, struct claudefs_file *file)
{
	cfs_lib_hold(call); /* so that a concurrent fsync cannot release the last hold */
	cfs_session_hold(call->fs->c);
	if (__atomic_exchange_n(&file->holds, true, __ATOMIC_SEQ_CST))
		cfs_session_release(call->fs->c);
}

int cfs_lib_begin_anonymous(struct cfs_lib_call *call, struct claudefs *fs)
{
	const struct claudefs_caller caller = { .struct_size = sizeof(caller) };

	return cfs_lib_begin(call, fs, &caller);
}

int cfs_lib_step(struct cfs_lib_call *call, int err)
{
	end_op(call);
	begin_op(call);
	return -err;
}

void cfs_lib_end(struct cfs_lib_call *call)
{
	end_op(call);
	cfs_upcall_own_changes(call);
	cfs_lib_unlock(call);
	cfs_cancel_unregister(call);
	if (call->holds)
		cfs_session_release(call->fs->c);
	__atomic_store_n(&call->op.t->serves, 0, __ATOMIC_SEQ_CST);
	return_thread(call->fs);
}

static bool is_locked(struct claudefs *fs, uint64_t ino)
{
	struct cfs_list *pos;

	if (!ino)
		return false;
	cfs_list_for_each(pos, &fs->inode_lockers) {
		const struct cfs_lib_call *call =
			cfs_list_entry(pos, struct cfs_lib_call, locker_link);

		if (call->locked[0] == ino || call->locked[1] == ino)
			return true;
	}
	return false;
}

/* The holder may only be slow, so the timeout applies while the session is not being renewed. */
static int check_wait(const struct cfs_lib_call *call, uint64_t ino, uint64_t start_ns)
{
	struct cfs_client *c = call->fs->c;

	if (cfs_interrupted(call->op.t))
		return -EINTR;
	if (c->o.softerr && !cfs_client_live(c, ino) &&
	    cfs_boot_ns() - start_ns >= c->o.timeo_ms * CFS_NSEC_PER_MSEC)
		return -ETIMEDOUT;
	return 0;
}

int cfs_lib_lock(struct cfs_lib_call *call, uint64_t ino, uint64_t other)
{
	struct claudefs *fs = call->fs;
	uint64_t start_ns = 0;
	int rc = 0;

	if (!ino)
		return -ESTALE;
	CFS_ASSERT(!call->locked[0]);
	pthread_mutex_lock(&fs->lock);
	while (!rc && (is_locked(fs, ino) || is_locked(fs, other))) {
		start_ns = start_ns ? start_ns : cfs_boot_ns();
		cfs_cond_wait_ms(&fs->inode_unlocked, &fs->lock, CANCEL_POLL_MS);
		rc = check_wait(call, is_locked(fs, ino) ? ino : other, start_ns);
	}
	if (!rc) {
		call->locked[0] = ino;
		call->locked[1] = other;
		cfs_list_add_tail(&fs->inode_lockers, &call->locker_link);
	}
	pthread_mutex_unlock(&fs->lock);
	return rc;
}

void cfs_lib_unlock(struct cfs_lib_call *call)
{
	if (!call->locked[0])
		return;
	pthread_mutex_lock(&call->fs->lock);
	cfs_list_del(&call->locker_link);
	call->locked[0] = call->locked[1] = 0;
	pthread_cond_broadcast(&call->fs->inode_unlocked);
	pthread_mutex_unlock(&call->fs->lock);
}

int cfs_lib_quiesce(struct claudefs *fs)
{
	bool busy;

	pthread_mutex_lock(&fs->lock);
	busy = fs->n_calls > 0;
	pthread_mutex_unlock(&fs->lock);
	if (busy)
		return -EBUSY;
	while (fs->n_idle)
		cfs_thread_free(fs->idle[--fs->n_idle]);
	return 0;
}
