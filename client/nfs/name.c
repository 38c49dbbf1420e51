// SPDX-License-Identifier: MIT
/* name.c - directory entries and symbolic links. The library checks the permissions. */
#include "client/nfs/fsal_i.h"

enum { READDIR_BATCH = 64 };

/* Ganesha asks for the parent of each directory that a request uses. */
static fsal_status_t lookup_parent(struct fsal_obj_handle *dir, struct fsal_obj_handle **ret_obj,
				   struct fsal_attrlist *ret_attrs)
{
	const struct cfs_nfs_export *export = cfs_nfs_export();
	const uint64_t ino = cfs_nfs_ino(dir), top = export->top.ino;
	struct claudefs_attr attr;
	const int rc =
		ino == top ? -ENOENT : claudefs_lookup(export->fs, &cfs_nfs_root, ino, "..", &attr);

	if (!rc)
		*ret_obj = attr.ino == top ? cfs_nfs_top_create(ret_attrs) :
					     cfs_nfs_object_create(&attr, ret_attrs);
	return cfs_nfs_status(rc);
}

/*
 * Ganesha holds a lock that every request for the directory needs, so this must not wait for a
 * file's writers. It never trusts these attributes.
 */
static fsal_status_t lookup(struct fsal_obj_handle *dir, const char *name,
			    struct fsal_obj_handle **ret_obj, struct fsal_attrlist *ret_attrs)
{
	const struct claudefs_caller caller = cfs_nfs_caller();
	struct claudefs_attr attr;
	int rc;

	if (!strcmp(name, ".."))
		return lookup_parent(dir, ret_obj, ret_attrs);
	if (strchr(name, '/'))
		return cfs_nfs_status(-EINVAL);
	rc = claudefs_walk(cfs_nfs_fs(), &caller, cfs_nfs_ino(dir), name,
			   CLAUDEFS_WALK_NOFOLLOW | CLAUDEFS_WALK_STORED, &attr);
	if (!rc)
		rc = cfs_nfs_admit(attr.ino, CFS_NFS_WAIT_INODE);
	if (!rc)
		*ret_obj = cfs_nfs_object_create(&attr, ret_attrs);
	return cfs_nfs_status(rc);
}

/* Returns whether the reply has space for more. */
static bool emit(const struct claudefs_dirent *entry, fsal_readdir_cb cb, void *cb_state,
		 attrmask_t mask)
{
	struct fsal_attrlist attrs;
	struct fsal_obj_handle *obj;

	if (!entry->attr.ino || !strcmp(entry->name, ".") || !strcmp(entry->name, ".."))
		return true;
	fsal_prepare_attrs(&attrs, mask);
	obj = cfs_nfs_object_create(&entry->attr, &attrs);
	return cb(entry->name, obj, &attrs, cb_state, entry->cookie) == DIR_CONTINUE;
}

/* NOLINTNEXTLINE(readability-non-const-parameter): Ganesha's signature */
static fsal_status_t list(struct fsal_obj_handle *obj, fsal_cookie_t *whence, void *cb_state,
			  fsal_readdir_cb cb, attrmask_t mask, bool *ret_eof)
{
	const struct claudefs_caller caller = cfs_nfs_caller();
	uint64_t cookie = whence ? *whence : 0;
	struct claudefs_dirent *entries;
	struct claudefs_dir *dir;
	bool more = true;
	int n = cfs_nfs_admit(obj->fileid, CFS_NFS_WAIT_LISTING);

	if (!n)
		n = claudefs_opendir(cfs_nfs_fs(), &caller, cfs_nfs_ino(obj), &dir);
	if (n)
		return cfs_nfs_status(n);
	entries = cfs_nfs_need(malloc(READDIR_BATCH * sizeof(*entries)));
	do {
		/* Ganesha needs the attributes even if it hides them from this caller. */
		n = claudefs_readdir(dir, &cfs_nfs_root, cookie, CLAUDEFS_READDIR_ATTRS, entries,
				     READDIR_BATCH);
		for (int i = 0; i < n && more; i++) {
			more = emit(&entries[i], cb, cb_state, mask);
			cookie = entries[i].cookie;
		}
	} while (n > 0 && more);
	*ret_eof = !n;
	free(entries);
	claudefs_closedir(dir);
	return cfs_nfs_status(n);
}

static uint32_t mode_of(const struct fsal_attrlist *attrs)
{
	return attrs->valid_mask & ATTR_MODE ? attrs->mode & ALLPERMS : S_IRWXU;
}

static fsal_status_t created(int rc, struct fsal_obj_handle *dir, const char *name,
			     const struct fsal_attrlist *attrs, struct claudefs_attr *attr,
			     struct fsal_obj_handle **ret_obj, struct fsal_attrlist *ret_attrs)
{
	if (!rc)
		rc = cfs_nfs_finish_create(cfs_nfs_ino(dir), name, NULL, attrs, attr);
	*ret_obj = rc ? NULL : cfs_nfs_object_create(attr, ret_attrs);
	return cfs_nfs_status(rc);
}

static fsal_status_t make_dir(struct fsal_obj_handle *dir, const char *name,
			      struct fsal_attrlist *attrs, struct fsal_obj_handle **ret_obj,
			      struct fsal_attrlist *ret_attrs CFS_NFS_DIR_CHANGE(dir))
{
	const struct claudefs_caller caller = cfs_nfs_caller();
	struct claudefs_attr attr;
	const int rc = claudefs_mkdir(cfs_nfs_fs(), &caller, cfs_nfs_ino(dir), name, mode_of(attrs),
				      &attr);

	return created(rc, dir, name, attrs, &attr, ret_obj, ret_attrs);
}

static fsal_status_t make_node(struct fsal_obj_handle *dir, const char *name,
			       object_file_type_t type, struct fsal_attrlist *attrs,
			       struct fsal_obj_handle **ret_obj,
			       struct fsal_attrlist *ret_attrs CFS_NFS_DIR_CHANGE(dir))
{
	static const uint32_t formats[] = { [CHARACTER_FILE] = S_IFCHR,
					    [BLOCK_FILE] = S_IFBLK,
					    [SOCKET_FILE] = S_IFSOCK,
					    [FIFO_FILE] = S_IFIFO };
	const struct claudefs_caller caller = cfs_nfs_caller();
	struct claudefs_attr attr;
	int rc = -EINVAL;

	if (type < CFS_ARRAY_SIZE(formats) && formats[type])
		rc = claudefs_mknod(cfs_nfs_fs(), &caller, cfs_nfs_ino(dir), name,
				    formats[type] | mode_of(attrs), (uint32_t)attrs->rawdev.major,
				    (uint32_t)attrs->rawdev.minor, &attr);
	return created(rc, dir, name, attrs, &attr, ret_obj, ret_attrs);
}

static fsal_status_t make_symlink(struct fsal_obj_handle *dir, const char *name, const char *target,
				  struct fsal_attrlist *attrs, struct fsal_obj_handle **ret_obj,
				  struct fsal_attrlist *ret_attrs CFS_NFS_DIR_CHANGE(dir))
{
	const struct claudefs_caller caller = cfs_nfs_caller();
	struct claudefs_attr attr;
	const int rc =
		claudefs_symlink(cfs_nfs_fs(), &caller, cfs_nfs_ino(dir), name, target, &attr);

	return created(rc, dir, name, attrs, &attr, ret_obj, ret_attrs);
}

static fsal_status_t read_symlink(struct fsal_obj_handle *obj, cfs_nfs_link_target *ret_target,
				  bool refresh)
{
	char target[CLAUDEFS_PATH_MAX];
	const int len =
		claudefs_readlink(cfs_nfs_fs(), &cfs_nfs_root, obj->fileid, target, sizeof(target));

	if (len >= 0)
		cfs_nfs_set_link_target(ret_target, target, len);
	return cfs_nfs_status(len);
}

static fsal_status_t make_link(struct fsal_obj_handle *obj, struct fsal_obj_handle *dir,
			       const char *name CFS_NFS_DIR_CHANGE(dir))
{
	const struct claudefs_caller caller = cfs_nfs_caller();

	return cfs_nfs_status(
		claudefs_link(cfs_nfs_fs(), &caller, obj->fileid, cfs_nfs_ino(dir), name, NULL));
}

static fsal_status_t move(struct fsal_obj_handle *obj, struct fsal_obj_handle *old_dir,
			  const char *old_name, struct fsal_obj_handle *new_dir,
			  const char *new_name CFS_NFS_DIR_CHANGE(old_dir)
				  CFS_NFS_DIR_CHANGE(new_dir))
{
	const struct claudefs_caller caller = cfs_nfs_caller();

	return cfs_nfs_status(claudefs_rename(cfs_nfs_fs(), &caller, cfs_nfs_ino(old_dir), old_name,
					      cfs_nfs_ino(new_dir), new_name, 0));
}

static fsal_status_t remove_name(struct fsal_obj_handle *dir, struct fsal_obj_handle *obj,
				 const char *name CFS_NFS_DIR_CHANGE(dir))
{
	const struct claudefs_caller caller = cfs_nfs_caller();

	if (obj->type == DIRECTORY)
		return cfs_nfs_status(
			claudefs_rmdir(cfs_nfs_fs(), &caller, cfs_nfs_ino(dir), name));
	return cfs_nfs_status(claudefs_unlink(cfs_nfs_fs(), &caller, cfs_nfs_ino(dir), name));
}

void cfs_nfs_name_ops(struct fsal_obj_ops *ops)
{
	ops->lookup = lookup;
	ops->readdir = list;
	ops->mkdir = make_dir;
	ops->mknode = make_node;
	ops->symlink = make_symlink;
	ops->readlink = read_symlink;
	ops->link = make_link;
	ops->rename = move;
	ops->unlink = remove_name;
}
