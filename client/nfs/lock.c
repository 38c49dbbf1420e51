// SPDX-License-Identifier: MIT
/*
 * lock.c - byte-range locks. They are the cluster's, so they exclude mounts and other gateways.
 *
 * Each lock state has its own open file: if the gateway is evicted, only I/O under that state fails.
 * Nothing blocks here for a new lock, because NFS clients poll. They are proxy locks, which the next
 * gateway inherits (docs/internals/silence.md).
 */
#include "client/nfs/fsal_i.h"

#include <sal_data.h>
#include <xxhash.h>

enum { RECLAIM_POLL_MS = 250, RECLAIM_TIMEOUT_MIN_MS = 20000, RECLAIM_LEASES = 2 };

static void export_lock(const struct claudefs_lock *lock, fsal_lock_param_t *ret_lock)
{
	static const fsal_lock_t types[] = { [CLAUDEFS_UNLOCK] = FSAL_NO_LOCK,
					     [CLAUDEFS_LOCK_SHARED] = FSAL_LOCK_R,
					     [CLAUDEFS_LOCK_EXCLUSIVE] = FSAL_LOCK_W };

	*ret_lock = (fsal_lock_param_t){ .lock_sle_type = FSAL_POSIX_LOCK,
					 .lock_type = types[lock->type],
					 .lock_start = (uint64_t)lock->start,
					 .lock_length = (uint64_t)lock->length };
}

/* -EAGAIN: there is a conflict. */
static int test(uint64_t ino, struct state_t *state, const struct claudefs_lock *lock,
		fsal_lock_param_t *ret_conflict)
{
	struct claudefs_lock conflict;
	struct cfs_nfs_use use;
	int rc = cfs_nfs_use_begin(cfs_nfs_fs(), ino, state, false, &use);

	if (rc)
		return rc;
	rc = claudefs_getlk(use.file, &cfs_nfs_root, lock, &conflict);
	cfs_nfs_use_end(&use);
	if (rc)
		return rc;
	export_lock(&conflict, ret_conflict);
	return conflict.type == CLAUDEFS_UNLOCK ? 0 : -EAGAIN;
}

/* Closing a file would release its locks, so it must serve both types from the start. */
static int open_for_locks(uint64_t ino, struct cfs_nfs_state *state)
{
	int rc;

	if (state->file)
		return 0;
	rc = claudefs_open(cfs_nfs_fs(), &cfs_nfs_root, ino, O_RDWR, &state->file);
	state->writable = !rc;
	if (rc) /* as in a snapshot or a replica, or for an immutable file */
		rc = claudefs_open(cfs_nfs_fs(), &cfs_nfs_root, ino, O_RDONLY, &state->file);
	return rc;
}

static uint64_t reclaim_timeout_ms(void)
{
	struct claudefs_info info;

	claudefs_get_info(cfs_nfs_fs(), &info);
	return MAX(RECLAIM_LEASES * info.lease_ms, RECLAIM_TIMEOUT_MIN_MS);
}

/* After a crash, a reclaimed lock conflicts with itself until the old session's lease ends. */
static int set(uint64_t ino, struct cfs_nfs_state *state, const struct claudefs_lock *lock,
	       bool reclaim)
{
	const unsigned flags = reclaim ? CLAUDEFS_LOCK_RECLAIM : 0;
	int rc;

	pthread_rwlock_wrlock(&state->lock);
	rc = open_for_locks(ino, state);
	if (!rc)
		rc = claudefs_setlk(state->file, &cfs_nfs_root, lock, flags);
	for (unsigned ms = 0; reclaim && rc == -EAGAIN && ms < reclaim_timeout_ms();
	     ms += RECLAIM_POLL_MS) {
		usleep(RECLAIM_POLL_MS * 1000);
		rc = claudefs_setlk(state->file, &cfs_nfs_root, lock, flags);
	}
	pthread_rwlock_unlock(&state->lock);
	if (reclaim && rc == -ENOLCK) {
		LogEvent(COMPONENT_FSAL, "claudefs: a lock on inode %" PRIu64 " was lost", ino);
		return -EAGAIN;
	}
	return rc == -EBADF ? -EPERM : rc;
}

/* The name that an NFS client gives itself is the same for each gateway that it reclaims from. */
static uint32_t client_tag(const state_owner_t *owner)
{
	const nfs_client_record_t *client;

	if (!owner || owner->so_type != STATE_LOCK_OWNER_NFSV4)
		return 0;
	client = owner->so_owner.so_nfs4_owner.so_clientrec->cid_client_record;
	return (uint32_t)XXH64(client->cr_client_val, (size_t)client->cr_client_val_len, 0);
}

static fsal_status_t lock_op(struct fsal_obj_handle *obj, struct state_t *state, void *owner,
			     fsal_lock_op_t op, fsal_lock_param_t *request,
			     fsal_lock_param_t *ret_conflict)
{
	struct claudefs_lock lock = { .owner = (uintptr_t)owner,
				      .start = (int64_t)request->lock_start,
				      .type = request->lock_type == FSAL_LOCK_W ?
						      CLAUDEFS_LOCK_EXCLUSIVE :
						      CLAUDEFS_LOCK_SHARED };
	int rc;

	if (request->lock_start > INT64_MAX)
		return fsalstat(ERR_FSAL_BAD_RANGE, 0);
	if (request->lock_length <= INT64_MAX - request->lock_start)
		lock.length = (int64_t)request->lock_length;
	if (op == FSAL_OP_LOCKT)
		return cfs_nfs_status(test(obj->fileid, state, &lock, ret_conflict));
	if (!state || (op != FSAL_OP_LOCK && op != FSAL_OP_UNLOCK))
		return fsalstat(ERR_FSAL_NOTSUPP, 0);
	if (op == FSAL_OP_UNLOCK)
		lock.type = CLAUDEFS_UNLOCK;
	else
		lock.pid = client_tag(owner);
	rc = set(obj->fileid, cfs_nfs_state(state), &lock,
		 op == FSAL_OP_LOCK && request->lock_reclaim);
	/* The holder may have gone meanwhile. */
	if (rc == -EAGAIN && test(obj->fileid, state, &lock, ret_conflict) != -EAGAIN)
		export_lock(&lock, ret_conflict);
	return cfs_nfs_status(rc);
}

void cfs_nfs_lock_ops(struct fsal_obj_ops *ops)
{
	ops->lock_op2 = lock_op;
}
