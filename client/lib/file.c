// SPDX-License-Identifier: MIT
/* file.c - open, create and close. */
#include "client/lib/abi.h"
#include "client/lib/lookup.h"
#include "client/lib/permission.h"
#include "client/lib/upcall.h"

#include <claudefs/wire_idle.h>

enum {
	KEPT_FLAGS = O_ACCMODE | O_APPEND | O_TRUNC | O_SYNC | O_EXCL | O_NOATIME,
	IGNORED_FLAGS = O_CLOEXEC | O_DIRECT | O_NOCTTY | O_NOFOLLOW | O_NONBLOCK,
	CREATE_TRIES = 64, /* while other clients keep creating and removing the name */
};

static bool are_valid_flags(int flags, int refused)
{
	const int known = KEPT_FLAGS | IGNORED_FLAGS | O_LARGEFILE | O_CREAT;

	return !(flags & (~known | refused)) && (flags & O_ACCMODE) != O_ACCMODE;
}

static int may_open(struct cfs_lib_call *call, const struct cfs_attr *attr, int flags)
{
	const uint32_t mode = cfs_perm_mode(attr);
	unsigned want = flags & O_TRUNC ? W_OK : 0;

	if (S_ISDIR(mode))
		return -EISDIR;
	if (!S_ISREG(mode))
		return S_ISLNK(mode) ? -ELOOP : -ENXIO;
	if ((flags & O_ACCMODE) != O_WRONLY)
		want |= R_OK;
	if ((flags & O_ACCMODE) != O_RDONLY)
		want |= W_OK;
	return cfs_perm_check(call, attr, want);
}

static int open_existing(struct cfs_lib_call *call, const struct cfs_attr *attr,
			 struct cfs_open *open)
{
	const uint64_t ino = cfs_attr_ino(attr);
	int rc = may_open(call, attr, open->flags);

	if (!rc && (open->flags & O_TRUNC))
		rc = cfs_lib_lock(call, ino, 0);
	if (rc)
		return rc;
	if (open->flags & (O_WRONLY | O_RDWR | O_TRUNC))
		cfs_lib_hold(call);
	if (open->flags & O_TRUNC)
		cfs_upcall_changing_inode(call, ino);
	rc = cfs_lib_step(call, cfs_fs_open(&call->op, ino, open));
	cfs_lib_unlock(call);
	return rc;
}

static struct claudefs_file *hand_out(struct cfs_lib_call *call, struct cfs_fh *fh)
{
	struct claudefs_file *file = cfs_container_of(fh, struct claudefs_file, fh);

	cfs_lib_adopt(call->fs, fh);
	if (call->holds)
		cfs_lib_hold_file(call, file);
	return file;
}

int claudefs_open(struct claudefs *fs, const struct claudefs_caller *caller, uint64_t ino,
		  int flags, struct claudefs_file **ret_file)
{
	struct cfs_open open = { .flags = flags & KEPT_FLAGS };
	struct cfs_lib_call call;
	struct cfs_attr attr;
	int rc = are_valid_flags(flags, O_CREAT | O_EXCL) ? cfs_lib_begin(&call, fs, caller) :
							    -EINVAL;

	if (rc)
		return rc;
	open.unprivileged = !cfs_lib_is_root(&call);
	rc = cfs_lib_attr(&call, cfs_lib_ino(fs, ino), &attr);
	if (!rc)
		rc = open_existing(&call, &attr, &open);
	if (!rc)
		*ret_file = hand_out(&call, open.fh);
	cfs_lib_end(&call);
	return rc;
}

/* @mk->name is NULL for an unnamed file. */
static int create_new(struct cfs_lib_call *call, const struct cfs_attr *dir, struct cfs_mk mk,
		      struct cfs_open *open, struct cfs_attr *ret_attr)
{
	struct cfs_entry entry;
	int rc = cfs_perm_check(call, dir, W_OK | X_OK);

	if (rc)
		return rc;
	cfs_lib_hold(call);
	mk.mode = cfs_perm_new_mode(call, dir, mk.mode);
	if (mk.name)
		cfs_upcall_changing_entry(call, mk.dir, mk.name);
	rc = cfs_fs_create(&call->op, &mk, open);
	if (!rc) {
		cfs_fs_created(&call->op, &mk, &entry);
		*ret_attr = entry.attr;
	}
	return cfs_lib_step(call, rc);
}

static int create_unnamed(struct cfs_lib_call *call, const struct cfs_mk *mk, struct cfs_open *open,
			  struct cfs_attr *ret_attr)
{
	struct cfs_attr dir;
	int rc;

	if ((open->flags & O_ACCMODE) == O_RDONLY)
		return -EINVAL;
	rc = cfs_perm_search(call, mk->dir, &dir);
	if (!rc)
		rc = create_new(call, &dir, *mk, open, ret_attr);
	if (!rc)
		__atomic_store_n(&cfs_lib_inode(open->fh->i)->linkable, !(open->flags & O_EXCL),
				 __ATOMIC_RELAXED);
	return rc;
}

/* -ESTALE: the name changed between the lookup and its use. */
static int open_or_create(struct cfs_lib_call *call, const struct cfs_attr *dir,
			  const struct cfs_mk *mk, struct cfs_open *open, struct cfs_attr *attr)
{
	int rc = cfs_lib_lock(call, mk->dir, 0);

	if (!rc)
		rc = cfs_lib_find(call, mk->dir, mk->name, CFS_LOOKUP_CURRENT, attr);
	if (rc == -ENOENT) {
		rc = create_new(call, dir, *mk, open, attr);
		cfs_lib_unlock(call);
		return rc;
	}
	cfs_lib_unlock(call);
	if (rc)
		return rc;
	rc = open->flags & O_EXCL ? -EEXIST : open_existing(call, attr, open);
	if (rc || !(open->flags & O_TRUNC))
		return rc;
	rc = cfs_lib_stat(call, cfs_attr_ino(attr), attr);
	if (rc)
		cfs_fh_put(call->fs->c, open->fh);
	return rc;
}

static int create_named(struct cfs_lib_call *call, const struct cfs_mk *mk, struct cfs_open *open,
			struct cfs_attr *ret_attr)
{
	int rc = -ESTALE;

	for (unsigned i = 0; i < CREATE_TRIES && rc == -ESTALE; i++) {
		struct cfs_attr dir;

		rc = cfs_lib_enter_dir(call, mk->dir, mk->name, &dir);
		if (rc)
			return rc;
		rc = open_or_create(call, &dir, mk, open, ret_attr);
		cfs_upcall_own_changes(call);
	}
	return rc;
}

int claudefs_create(struct claudefs *fs, const struct claudefs_caller *caller, uint64_t dir,
		    const char *name, int flags, uint32_t mode, struct claudefs_file **ret_file,
		    struct claudefs_attr *ret_attr)
{
	const struct cfs_mk mk = { .dir = cfs_lib_ino(fs, dir),
				   .name = name,
				   .mode = S_IFREG | (mode & ALLPERMS) };
	struct cfs_open open = { .flags = flags & KEPT_FLAGS };
	struct cfs_lib_call call;
	struct cfs_attr attr;
	int rc = are_valid_flags(flags, 0) ? cfs_lib_begin(&call, fs, caller) : -EINVAL;

	if (rc)
		return rc;
	open.unprivileged = !cfs_lib_is_root(&call);
	rc = name ? create_named(&call, &mk, &open, &attr) :
		    create_unnamed(&call, &mk, &open, &attr);
	if (!rc) {
		*ret_file = hand_out(&call, open.fh);
		cfs_abi_export_attr(&attr, ret_attr);
	}
	cfs_lib_end(&call);
	return rc;
}

int claudefs_close(struct claudefs_file *file)
{
	struct cfs_lib_call call;
	bool used_flock, holds, wrote, dirty;
	uint64_t ino;
	int rc;

	if (!file)
		return 0;
	rc = cfs_lib_begin_anonymous(&call, cfs_lib_of_fh(&file->fh));
	if (rc)
		return rc;
	used_flock = __atomic_load_n(&file->used_flock, __ATOMIC_RELAXED);
	rc = cfs_lib_step(&call, cfs_fs_flush(&call.op, &file->fh, CFS_LIB_NO_LOCK_OWNER));
	cfs_fs_release(&call.op, &file->fh, used_flock ? &file->fh.id : NULL);
	cfs_lib_step(&call, 0);
	holds = __atomic_load_n(&file->holds, __ATOMIC_SEQ_CST);
	wrote = cfs_lib_writable(file);
	dirty = (holds || wrote) && cfs_data_unsaved(file->fh.i->data);
	ino = file->fh.i->ino;
	cfs_fh_put(call.fs->c, &file->fh);
	if (holds && dirty) /* no call will tell when it is stored */
		cfs_session_want_full_lease(call.fs->c);
	else if (holds)
		cfs_session_release(call.fs->c);
	if (wrote && !dirty && call.fs->direct_reads)
		cfs_data_uncache(call.fs->c, ino);
	cfs_lib_end(&call);
	/* The errors of cfs_lib_begin() tell the application that the file is still open. */
	return rc == -ENOMEM || rc == -EMFILE || rc == -EDEADLK ? -EIO : rc;
}
