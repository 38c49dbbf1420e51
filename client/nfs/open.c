// SPDX-License-Identifier: MIT
/*
 * open.c - OPEN and CLOSE, and the open files of NFS states.
 *
 * Files are opened as root after a check of the caller, because NFS allows more than open(2):
 * reading with execute permission, and reclaiming a file whose mode has changed. Share reservations
 * exclude only the clients of this gateway.
 */
#include "client/nfs/fsal_i.h"

enum { UPGRADE = 0x8000 }; /* a bit of fsal_openflags_t that Ganesha does not use */

static int open_file(struct claudefs *fs, uint64_t ino, bool write, struct claudefs_file **ret_file)
{
	return claudefs_open(fs, &cfs_nfs_root, ino, write ? O_RDWR : O_RDONLY, ret_file);
}

int cfs_nfs_use_begin(struct claudefs *fs, uint64_t ino, struct state_t *base, bool write,
		      struct cfs_nfs_use *ret_use)
{
	if (base) {
		struct cfs_nfs_state *state = cfs_nfs_state(base);

		pthread_rwlock_rdlock(&state->lock);
		if (state->file && (state->writable || !write)) {
			*ret_use = (struct cfs_nfs_use){ .file = state->file, .state = state };
			return 0;
		}
		pthread_rwlock_unlock(&state->lock);
	}
	/* While the library holds the file's lease, opening and closing make no request. */
	ret_use->state = NULL;
	return open_file(fs, ino, write, &ret_use->file);
}

/* Write-back errors are not lost here: they change the write verifier or fail the COMMIT. */
void cfs_nfs_use_end(struct cfs_nfs_use *use)
{
	if (use->state)
		pthread_rwlock_unlock(&use->state->lock);
	else
		claudefs_close(use->file);
}

static void replace_file(struct cfs_nfs_state *state, struct claudefs_file *file, bool writable)
{
	struct claudefs_file *old;

	pthread_rwlock_wrlock(&state->lock);
	old = state->file;
	state->file = file;
	state->writable = writable;
	pthread_rwlock_unlock(&state->lock);
	claudefs_close(old);
}

/* Ganesha's own check misses an OPEN_DOWNGRADE, and lets an open for writing read. */
int cfs_nfs_check_io(struct fsal_obj_handle *obj, struct state_t *base, fsal_openflags_t flags,
		     bool bypass)
{
	const struct cfs_nfs_state *state = base ? cfs_nfs_state(base) : NULL;
	struct fsal_share others;
	fsal_openflags_t held;

	if (state && state->open)
		state = state->open;
	pthread_rwlock_rdlock(&obj->obj_lock);
	held = state ? state->flags : FSAL_O_CLOSED;
	others = cfs_nfs_object(obj)->share;
	pthread_rwlock_unlock(&obj->obj_lock);
	if (held & flags)
		return 0;
	update_share_counters(&others, held, FSAL_O_CLOSED);
	if (FSAL_IS_ERROR(check_share_conflict(&others, flags, bypass)))
		return -ETXTBSY;
	if (held && flags == FSAL_O_READ) /* a client reads to fill a partly written page */
		return 0;
	/* Ganesha lets the owner that it saw last pass, even after a chown by another client. */
	return cfs_nfs_may_use(cfs_nfs_fs(), obj->fileid, flags == FSAL_O_READ ? R_OK : W_OK);
}

/*
 * Sets the state's share reservation to @kept and @requested. The latter must be compatible with
 * all current reservations, including the state's own (RFC 7530, 9.9; RFC 8881, 9.7).
 */
static int reserve(struct fsal_obj_handle *obj, struct cfs_nfs_state *state, fsal_openflags_t kept,
		   fsal_openflags_t requested)
{
	const fsal_openflags_t both = kept | requested, flags = FSAL_O_NFS_FLAGS(both);
	struct fsal_share *share = &cfs_nfs_object(obj)->share;
	bool denied;

	if (requested & FSAL_O_TRUNC)
		requested |= FSAL_O_WRITE;
	pthread_rwlock_wrlock(&obj->obj_lock);
	denied = FSAL_IS_ERROR(check_share_conflict(share, requested, false));
	if (!denied) {
		update_share_counters(share, state->flags, flags);
		state->flags = flags;
	}
	pthread_rwlock_unlock(&obj->obj_lock);
	return denied ? -ETXTBSY : 0;
}

static int may_open(uint64_t ino, fsal_openflags_t flags)
{
	const int mode = (flags & FSAL_O_READ ? R_OK : 0) |
			 (flags & (FSAL_O_WRITE | FSAL_O_TRUNC) ? W_OK : 0);

	return mode ? cfs_nfs_access(cfs_nfs_fs(), ino, mode) : 0;
}

static int truncate_file(struct claudefs_file *file)
{
	const struct claudefs_caller caller = cfs_nfs_caller();
	const struct claudefs_changes changes = {
		.struct_size = sizeof(changes),
		.mask = CLAUDEFS_SET_SIZE | CLAUDEFS_SET_MTIME_NOW | CLAUDEFS_SET_SYNC,
	};

	return claudefs_fsetattr(file, &caller, &changes, NULL);
}

/* Opens or upgrades. Ganesha serializes these for a state. */
static int change_state(struct fsal_obj_handle *obj, struct cfs_nfs_state *state,
			fsal_openflags_t flags)
{
	const bool write = flags & (FSAL_O_WRITE | FSAL_O_TRUNC);
	const fsal_openflags_t old_flags = state->flags;
	struct claudefs_file *file = NULL;
	int rc = reserve(obj, state, old_flags, flags);

	if (!rc && (!state->file || (write && !state->writable)))
		rc = open_file(cfs_nfs_fs(), obj->fileid, write, &file);
	if (!rc && (flags & FSAL_O_TRUNC))
		rc = truncate_file(file ? file : state->file);
	if (rc) {
		claudefs_close(file);
		reserve(obj, state, old_flags, 0);
	} else if (file) {
		replace_file(state, file, write);
	}
	return rc;
}

static bool is_exclusive(enum fsal_create_mode how)
{
	return how >= FSAL_EXCLUSIVE;
}

/*
 * The mtime holds the whole verifier of an exclusive create. Ganesha's own scheme has half of it in
 * the access time, which any reader moves.
 */
static struct timespec verifier_time(const fsal_verifier_t verifier)
{
	uint32_t halves[2];

	memcpy(halves, verifier, sizeof(halves));
	return (struct timespec){ .tv_sec = (time_t)(halves[0] / NS_PER_SEC << 32 | halves[1]),
				  .tv_nsec = (long)(halves[0] % NS_PER_SEC) };
}

static bool has_verifier(const struct claudefs_attr *attr, const fsal_verifier_t verifier)
{
	const struct timespec time = verifier_time(verifier);

	return attr->mtime.sec == time.tv_sec && attr->mtime.nsec == time.tv_nsec;
}

static bool check_verifier(struct fsal_obj_handle *obj, fsal_verifier_t verifier)
{
	struct claudefs_attr attr;

	return !claudefs_getattr(cfs_nfs_fs(), &cfs_nfs_root, obj->fileid, &attr) &&
	       has_verifier(&attr, verifier);
}

static int open_existing(struct fsal_obj_handle *obj, struct cfs_nfs_state *state,
			 fsal_openflags_t flags, enum fsal_create_mode how,
			 fsal_verifier_t verifier, struct fsal_attrlist *ret_attrs)
{
	struct claudefs_attr attr;
	int rc = claudefs_getattr(cfs_nfs_fs(), &cfs_nfs_root, obj->fileid, &attr);

	if (rc)
		return rc;
	/* An exclusive create finds a file only if it is a retransmission. */
	if (is_exclusive(how) && !has_verifier(&attr, verifier))
		return -EEXIST;
	if (!S_ISREG(attr.mode))
		return S_ISDIR(attr.mode) ? -EISDIR : -ELOOP;
	if (attr.uid != op_ctx->creds.caller_uid ||
	    !(is_exclusive(how) || (flags & FSAL_O_RECLAIM)))
		rc = may_open(obj->fileid, flags);
	if (!rc)
		rc = change_state(obj, state, is_exclusive(how) ? flags & ~FSAL_O_TRUNC : flags);
	if (!rc && ret_attrs)
		cfs_nfs_export_attrs(&attr, ret_attrs);
	return rc;
}

/* An exclusive create names its file last, so that no retransmission finds it without verifier. */
static int create(uint64_t dir, const char *name, struct cfs_nfs_state *state,
		  fsal_openflags_t flags, enum fsal_create_mode how,
		  const struct fsal_attrlist *attrs, struct fsal_obj_handle **ret_obj,
		  struct fsal_attrlist *ret_attrs)
{
	const struct claudefs_caller caller = cfs_nfs_caller();
	const char *first_name = is_exclusive(how) ? NULL : name;
	struct claudefs_file *file;
	struct claudefs_attr attr;
	int rc = claudefs_create(cfs_nfs_fs(), &caller, dir, first_name,
				 O_RDWR | (first_name ? O_EXCL : 0), attrs->mode, &file, &attr);

	if (rc)
		return rc;
	rc = cfs_nfs_finish_create(dir, first_name, file, attrs, &attr);
	if (!rc && !first_name)
		rc = claudefs_link(cfs_nfs_fs(), &caller, attr.ino, dir, name, &attr);
	if (rc) {
		claudefs_close(file);
		return rc;
	}
	*ret_obj = cfs_nfs_object_create(&attr, ret_attrs);
	replace_file(state, file, true);
	return reserve(*ret_obj, state, FSAL_O_CLOSED, flags);
}

static fsal_status_t open_state(struct fsal_obj_handle *obj, struct state_t *base,
				fsal_openflags_t flags, enum fsal_create_mode how, const char *name,
				struct fsal_attrlist *attrs, fsal_verifier_t verifier,
				struct fsal_obj_handle **ret_obj, struct fsal_attrlist *ret_attrs,
				bool *ret_check_permission CFS_NFS_DIR_CHANGE(dir))
{
	struct cfs_nfs_state *state;
	struct fsal_obj_handle *found;
	fsal_status_t status;
	int rc;

	if (!base)
		return fsalstat(ERR_FSAL_NOTSUPP, 0); /* NFSv3 and 9P */
	state = cfs_nfs_state(base);
	*ret_check_permission = false;
	if (!name)
		return cfs_nfs_status(open_existing(obj, state, flags, how, verifier, ret_attrs));
	if (how != FSAL_NO_CREATE) {
		if (is_exclusive(how)) {
			attrs->mtime = verifier_time(verifier);
			attrs->valid_mask |= ATTR_MTIME;
		}
		rc = create(cfs_nfs_ino(obj), name, state, flags, how, attrs, ret_obj, ret_attrs);
		if (rc != -EEXIST || how == FSAL_GUARDED)
			return cfs_nfs_status(rc);
	}
	/* Another client has created the name since Ganesha looked for it. */
	status = obj->obj_ops->lookup(obj, name, &found, NULL);
	if (FSAL_IS_ERROR(status))
		return status.major == ERR_FSAL_NOENT && how != FSAL_NO_CREATE ?
			       fsalstat(ERR_FSAL_DELAY, 0) :
			       status;
	rc = open_existing(found, state, flags, how, verifier, ret_attrs);
	if (rc)
		found->obj_ops->release(found);
	else
		*ret_obj = found;
	return cfs_nfs_status(rc);
}

/* Ganesha 4.3 checks no permission for an upgrade. */
static fsal_status_t reopen_state(struct fsal_obj_handle *obj, struct state_t *base,
				  fsal_openflags_t flags)
{
	struct cfs_nfs_state *state = cfs_nfs_state(base);
	int rc;

	if (!(flags & UPGRADE) && !CFS_NFS_SERVES_OPEN) /* OPEN_DOWNGRADE */
		return cfs_nfs_status(reserve(obj, state, flags & state->flags, 0));
	flags &= ~UPGRADE;
	rc = may_open(obj->fileid, flags & ~state->flags);
	return cfs_nfs_status(rc ? rc : change_state(obj, state, flags));
}

/*
 * Ganesha asks for a state's flags only to add them to those of another OPEN by the same owner.
 * With the real ones, reopen_state() could not tell what that OPEN requests.
 */
static fsal_openflags_t mark_upgrade(struct fsal_obj_handle *obj, struct state_t *base)
{
	return UPGRADE;
}

static fsal_status_t close_state(struct fsal_obj_handle *obj, struct state_t *base)
{
	reserve(obj, cfs_nfs_state(base), FSAL_O_CLOSED, 0);
	replace_file(cfs_nfs_state(base), NULL, false);
	return cfs_nfs_status(0);
}

/* Only states keep files open. */
static fsal_status_t close_object(struct fsal_obj_handle *obj)
{
	return fsalstat(ERR_FSAL_NOT_OPENED, 0);
}

void cfs_nfs_open_ops(struct fsal_obj_ops *ops)
{
	ops->open2 = open_state;
	ops->check_verifier = check_verifier;
	ops->reopen2 = reopen_state;
	ops->status2 = mark_upgrade;
	ops->close2 = close_state;
	ops->close = close_object;
}

static struct state_t *alloc_state(struct fsal_export *export, enum state_type type,
				   struct state_t *related)
{
	struct cfs_nfs_state *state = cfs_nfs_need(calloc(1, sizeof(*state)));

	pthread_rwlock_init(&state->lock, NULL);
	state->refs = 1;
	if (type == STATE_TYPE_LOCK && related) {
		state->open = cfs_nfs_state(related);
		state->open->refs++;
	}
	return cfs_nfs_init_state(&state->base, export, type, related);
}

static void put_state(struct cfs_nfs_state *state)
{
	if (state && !--state->refs)
		free(state);
}

void cfs_nfs_free_state(struct state_t *base)
{
	struct cfs_nfs_state *state = cfs_nfs_state(base);

	claudefs_close(state->file);
	pthread_rwlock_destroy(&state->lock);
	put_state(state->open);
	put_state(state);
}

void cfs_nfs_state_ops(struct export_ops *ops)
{
	ops->alloc_state = alloc_state;
	cfs_nfs_compat_export_ops(ops);
}
