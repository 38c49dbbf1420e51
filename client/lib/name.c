// SPDX-License-Identifier: MIT
/* name.c - calls that add, remove and move directory entries. They lock their directories. */
#include "client/lib/abi.h"
#include "client/lib/lookup.h"
#include "client/lib/permission.h"
#include "client/lib/upcall.h"

_Static_assert(CLAUDEFS_RENAME_NOREPLACE == 1 && CLAUDEFS_RENAME_EXCHANGE == 2, "renameat2(2)");

static int lock_and_enter(struct cfs_lib_call *call, uint64_t dir, uint64_t other_ino,
			  const char *name, struct cfs_attr *ret_dir_attr)
{
	const int rc = cfs_lib_lock(call, dir, other_ino);

	return rc ? rc : cfs_lib_enter_dir(call, dir, name, ret_dir_attr);
}

/* An existing name takes precedence over a refusal. Otherwise the server detects it. */
static int refuse_new_name(struct cfs_lib_call *call, uint64_t dir, const char *name, int refusal)
{
	struct cfs_attr attr;

	if (refusal != -EACCES && refusal != -EPERM)
		return refusal;
	return cfs_lib_find(call, dir, name, CFS_LOOKUP_STORED, &attr) ? refusal : -EEXIST;
}

static bool needs_cap_mknod(const struct cfs_mk *mk)
{
	return S_ISBLK(mk->mode) || (S_ISCHR(mk->mode) && mk->rdev); /* 0:0 is a whiteout */
}

static int make_node(struct cfs_lib_call *call, struct cfs_mk *mk, struct claudefs_attr *ret_attr)
{
	struct cfs_entry entry;
	struct cfs_attr dir;
	int rc = lock_and_enter(call, mk->dir, 0, mk->name, &dir);

	if (rc)
		return rc;
	if (cfs_lib_is_dots(mk->name))
		return -EEXIST;
	rc = cfs_perm_check(call, &dir, W_OK | X_OK);
	if (!rc && needs_cap_mknod(mk) && !cfs_lib_is_root(call))
		rc = -EPERM;
	if (rc)
		return refuse_new_name(call, mk->dir, mk->name, rc);
	mk->mode = cfs_perm_new_mode(call, &dir, mk->mode);
	cfs_upcall_changing_entry(call, mk->dir, mk->name);
	rc = cfs_lib_step(call, cfs_fs_make(&call->op, mk, &entry));
	if (!rc)
		cfs_abi_export_attr(&entry.attr, ret_attr);
	return rc;
}

static int make(struct claudefs *fs, const struct claudefs_caller *caller, struct cfs_mk *mk,
		struct claudefs_attr *ret_attr)
{
	struct cfs_lib_call call;
	int rc = cfs_lib_begin_change(&call, fs, caller);

	if (rc)
		return rc;
	rc = make_node(&call, mk, ret_attr);
	cfs_lib_end(&call);
	return rc;
}

int claudefs_mknod(struct claudefs *fs, const struct claudefs_caller *caller, uint64_t dir,
		   const char *name, uint32_t mode, uint32_t rdev_major, uint32_t rdev_minor,
		   struct claudefs_attr *ret_attr)
{
	const uint32_t type = mode & S_IFMT ? mode & S_IFMT : S_IFREG;
	struct cfs_mk mk = { .dir = cfs_lib_ino(fs, dir),
			     .name = name,
			     .mode = type | (mode & ALLPERMS) };

	if (S_ISCHR(type) || S_ISBLK(type)) {
		if (rdev_major > CFS_ABI_MAJOR_MAX || rdev_minor > CFS_ABI_MINOR_MAX)
			return -EINVAL;
		mk.rdev = cfs_abi_rdev(rdev_major, rdev_minor);
	} else if (!S_ISREG(type) && !S_ISFIFO(type) && !S_ISSOCK(type)) {
		return S_ISDIR(type) ? -EPERM : -EINVAL;
	}
	return make(fs, caller, &mk, ret_attr);
}

int claudefs_mkdir(struct claudefs *fs, const struct claudefs_caller *caller, uint64_t dir,
		   const char *name, uint32_t mode, struct claudefs_attr *ret_attr)
{
	struct cfs_mk mk = { .dir = cfs_lib_ino(fs, dir),
			     .name = name,
			     .mode = S_IFDIR | (mode & (S_ISVTX | ACCESSPERMS)) };

	return make(fs, caller, &mk, ret_attr);
}

int claudefs_symlink(struct claudefs *fs, const struct claudefs_caller *caller, uint64_t dir,
		     const char *name, const char *target, struct claudefs_attr *ret_attr)
{
	struct cfs_mk mk = { .dir = cfs_lib_ino(fs, dir),
			     .name = name,
			     .target = target,
			     .mode = S_IFLNK | ACCESSPERMS };

	if (!target)
		return -EINVAL;
	if (!*target)
		return -ENOENT;
	return strlen(target) > CFS_SYMLINK_MAX ? -ENAMETOOLONG : make(fs, caller, &mk, ret_attr);
}

/* Returns whether an open, unnamed file could get a name until now. */
static bool set_linkable(struct cfs_client *c, uint64_t ino, bool linkable)
{
	struct cfs_inode *inode = cfs_inode_find(c, ino);
	bool was;

	if (!inode)
		return false;
	was = __atomic_exchange_n(&cfs_lib_inode(inode)->linkable, linkable, __ATOMIC_RELAXED);
	cfs_inode_put(c, inode);
	return was;
}

static int add_link(struct cfs_lib_call *call, uint64_t ino, uint64_t dir, const char *name,
		    struct claudefs_attr *ret_attr)
{
	struct cfs_attr source, dir_attr;
	struct cfs_entry entry;
	int rc = lock_and_enter(call, dir, ino, name, &dir_attr);

	if (!rc)
		rc = cfs_lib_attr(call, ino, &source);
	if (rc)
		return rc;
	if (cfs_lib_is_dots(name))
		return -EEXIST;
	rc = cfs_perm_link_source(call, &source);
	if (!rc)
		rc = cfs_perm_check(call, &dir_attr, W_OK | X_OK);
	if (!rc && (cfs_perm_is_immutable(&source) || S_ISDIR(cfs_perm_mode(&source))))
		rc = -EPERM;
	if (rc)
		return refuse_new_name(call, dir, name, rc);
	if (!source.nlink && !set_linkable(call->fs->c, ino, false))
		return -ENOENT;
	cfs_upcall_changing_entry(call, dir, name);
	cfs_upcall_changing_inode(call, ino);
	rc = cfs_lib_step(call, cfs_fs_link(&call->op, ino, dir, name, &entry));
	if (!rc)
		cfs_abi_export_attr(&entry.attr, ret_attr);
	else if (!source.nlink)
		set_linkable(call->fs->c, ino, true);
	return rc;
}

int claudefs_link(struct claudefs *fs, const struct claudefs_caller *caller, uint64_t ino,
		  uint64_t dir, const char *name, struct claudefs_attr *ret_attr)
{
	struct cfs_lib_call call;
	int rc = cfs_lib_begin_change(&call, fs, caller);

	if (rc)
		return rc;
	rc = add_link(&call, cfs_lib_ino(fs, ino), cfs_lib_ino(fs, dir), name, ret_attr);
	cfs_lib_end(&call);
	return rc;
}

static int may_remove(struct cfs_lib_call *call, const struct cfs_attr *dir,
		      const struct cfs_attr *victim, bool expect_dir)
{
	const int rc = cfs_perm_delete(call, dir, victim);

	if (rc || expect_dir == S_ISDIR(cfs_perm_mode(victim)))
		return rc;
	return expect_dir ? -ENOTDIR : -EISDIR;
}

static int remove_entry(struct cfs_lib_call *call, uint64_t dir, const char *name, bool is_rmdir)
{
	struct cfs_attr dir_attr, victim;
	int rc = lock_and_enter(call, dir, 0, name, &dir_attr);

	if (rc)
		return rc;
	if (cfs_lib_is_dots(name) && !is_rmdir)
		return -EISDIR;
	if (cfs_lib_is_dots(name))
		return name[1] ? -ENOTEMPTY : -EINVAL;
	rc = cfs_lib_find(call, dir, name, CFS_LOOKUP_STORED, &victim);
	if (!rc)
		rc = may_remove(call, &dir_attr, &victim, is_rmdir);
	if (rc)
		return rc;
	cfs_upcall_changing_entry(call, dir, name);
	cfs_upcall_changing_inode(call, cfs_attr_ino(&victim));
	return -cfs_fs_remove(&call->op, dir, name, is_rmdir);
}

static int remove_name(struct claudefs *fs, const struct claudefs_caller *caller, uint64_t dir,
		       const char *name, bool is_rmdir)
{
	struct cfs_lib_call call;
	int rc = cfs_lib_begin_change(&call, fs, caller);

	if (rc)
		return rc;
	rc = remove_entry(&call, dir, name, is_rmdir);
	cfs_lib_end(&call);
	return rc;
}

int claudefs_unlink(struct claudefs *fs, const struct claudefs_caller *caller, uint64_t dir,
		    const char *name)
{
	return remove_name(fs, caller, cfs_lib_ino(fs, dir), name, false);
}

int claudefs_rmdir(struct claudefs *fs, const struct claudefs_caller *caller, uint64_t dir,
		   const char *name)
{
	return remove_name(fs, caller, cfs_lib_ino(fs, dir), name, true);
}

struct rename_side {
	uint64_t dir;
	const char *name;
	struct cfs_attr dir_attr;
	struct cfs_attr attr; /* ino 0: the name does not exist */
};

static int may_rename(struct cfs_lib_call *call, const struct rename_side *from,
		      const struct rename_side *to, bool exchange)
{
	const bool from_is_dir = S_ISDIR(cfs_perm_mode(&from->attr));
	const bool to_is_dir = S_ISDIR(cfs_perm_mode(&to->attr));
	int rc = cfs_perm_delete(call, &from->dir_attr, &from->attr);

	if (rc)
		return rc;
	if (to->attr.ino)
		rc = may_remove(call, &to->dir_attr, &to->attr, exchange ? to_is_dir : from_is_dir);
	else
		rc = cfs_perm_check(call, &to->dir_attr, W_OK | X_OK);
	if (rc || from->dir == to->dir)
		return rc;
	/* A directory that gets another parent has its ".." rewritten. */
	if (from_is_dir)
		rc = cfs_perm_check(call, &from->attr, W_OK);
	if (!rc && exchange && to_is_dir)
		rc = cfs_perm_check(call, &to->attr, W_OK);
	return rc;
}

static int resolve_rename(struct cfs_lib_call *call, struct rename_side *from,
			  struct rename_side *to, unsigned flags)
{
	int rc = lock_and_enter(call, from->dir, to->dir, from->name, &from->dir_attr);

	if (!rc)
		rc = cfs_lib_enter_dir(call, to->dir, to->name, &to->dir_attr);
	if (rc)
		return rc;
	if (cfs_lib_is_dots(from->name))
		return -EBUSY;
	if (cfs_lib_is_dots(to->name))
		return flags & CLAUDEFS_RENAME_NOREPLACE ? -EEXIST : -EBUSY;
	rc = cfs_lib_find(call, from->dir, from->name, CFS_LOOKUP_STORED, &from->attr);
	if (rc)
		return rc;
	rc = cfs_lib_find(call, to->dir, to->name, CFS_LOOKUP_STORED, &to->attr);
	if (rc == -ENOENT && !(flags & CLAUDEFS_RENAME_EXCHANGE))
		return 0;
	return !rc && (flags & CLAUDEFS_RENAME_NOREPLACE) ? -EEXIST : rc;
}

static int move_entry(struct cfs_lib_call *call, struct rename_side *from, struct rename_side *to,
		      unsigned flags)
{
	int rc = resolve_rename(call, from, to, flags);

	if (rc || from->attr.ino == to->attr.ino)
		return rc;
	rc = may_rename(call, from, to, flags & CLAUDEFS_RENAME_EXCHANGE);
	if (rc)
		return rc;
	cfs_upcall_changing_entry(call, from->dir, from->name);
	cfs_upcall_changing_entry(call, to->dir, to->name);
	cfs_upcall_changing_inode(call, cfs_attr_ino(&from->attr));
	cfs_upcall_changing_inode(call, cfs_attr_ino(&to->attr));
	return -cfs_fs_rename(&call->op, from->dir, from->name, to->dir, to->name, flags);
}

int claudefs_rename(struct claudefs *fs, const struct claudefs_caller *caller, uint64_t old_dir,
		    const char *old_name, uint64_t new_dir, const char *new_name, unsigned flags)
{
	struct rename_side from = { .dir = cfs_lib_ino(fs, old_dir), .name = old_name };
	struct rename_side to = { .dir = cfs_lib_ino(fs, new_dir), .name = new_name };
	struct cfs_lib_call call;
	int rc;

	if (flags && flags != CLAUDEFS_RENAME_NOREPLACE && flags != CLAUDEFS_RENAME_EXCHANGE)
		return -EINVAL;
	rc = cfs_lib_begin_change(&call, fs, caller);
	if (rc)
		return rc;
	rc = move_entry(&call, &from, &to, flags);
	cfs_lib_end(&call);
	return rc;
}
