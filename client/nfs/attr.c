// SPDX-License-Identifier: MIT
/* attr.c - GETATTR and SETATTR. */
#include "client/nfs/fsal_i.h"

static struct timespec export_time(struct claudefs_time time)
{
	return (struct timespec){ .tv_sec = time.sec, .tv_nsec = time.nsec };
}

static struct claudefs_time import_time(struct timespec time)
{
	return (struct claudefs_time){ .sec = time.tv_sec, .nsec = (uint32_t)time.tv_nsec };
}

void cfs_nfs_export_attrs(const struct claudefs_attr *attr, struct fsal_attrlist *ret_attrs)
{
	*ret_attrs = (struct fsal_attrlist){
		.request_mask = ret_attrs->request_mask,
		.valid_mask = CFS_NFS_ATTRS,
		.supported = CFS_NFS_SUPPORTED_ATTRS,
		.type = posix2fsal_type(attr->mode),
		.filesize = attr->size,
		.fsid.major = cfs_nfs_export()->fs_id,
		.fileid = attr->ino,
		.mode = attr->mode & ALLPERMS,
		.numlinks = attr->nlink,
		.owner = attr->uid,
		.group = attr->gid,
		.rawdev = { attr->rdev_major, attr->rdev_minor },
		.atime = export_time(attr->atime),
		.creation = export_time(attr->btime),
		.ctime = export_time(attr->ctime),
		.mtime = export_time(attr->mtime),
		.spaceused = attr->blocks * 512,
		/* A write that is still cached advances only ctime. */
		.change = attr->change + (uint64_t)attr->ctime.sec * NS_PER_SEC + attr->ctime.nsec,
		.generation = attr->generation,
	};
	/* A new cache entry takes its lifetime from here, whatever Attr_Expiration_Time says. */
	op_ctx->export_perms.expire_time_attr = 0;
}

static fsal_status_t getattrs(struct fsal_obj_handle *obj, struct fsal_attrlist *attrs)
{
	struct claudefs_attr attr;
	int rc = claudefs_getattr(cfs_nfs_fs(), &cfs_nfs_root, cfs_nfs_ino(obj), &attr);

	if (!rc) {
		cfs_nfs_export_attrs(&attr, attrs);
		attrs->fileid = obj->fileid;
	}
	/* Ganesha would discard the object, although an exported directory can return. */
	if (rc == -ESTALE && cfs_nfs_object(obj)->path)
		rc = -ENOENT;
	if (rc && (attrs->request_mask & ATTR_RDATTR_ERR))
		attrs->valid_mask = ATTR_RDATTR_ERR;
	return cfs_nfs_status(rc);
}

/* Applies the attributes in @mask durably, because no COMMIT follows. @file and @ret_attr may be NULL. */
static int apply(uint64_t ino, struct claudefs_file *file, const struct fsal_attrlist *attrs,
		 attrmask_t mask, struct claudefs_attr *ret_attr)
{
	static const struct {
		attrmask_t attr;
		enum claudefs_set_flag flag;
	} settable[] = {
		{ ATTR_MODE, CLAUDEFS_SET_MODE },
		{ ATTR_OWNER, CLAUDEFS_SET_UID },
		{ ATTR_GROUP, CLAUDEFS_SET_GID },
		{ ATTR_SIZE, CLAUDEFS_SET_SIZE },
		{ ATTR_ATIME, CLAUDEFS_SET_ATIME },
		{ ATTR_MTIME, CLAUDEFS_SET_MTIME },
		{ ATTR_ATIME_SERVER, CLAUDEFS_SET_ATIME_NOW },
		{ ATTR_MTIME_SERVER, CLAUDEFS_SET_MTIME_NOW },
	};
	const struct claudefs_caller caller = cfs_nfs_caller();
	struct claudefs_changes changes = { .struct_size = sizeof(changes),
					    .mode = attrs->mode,
					    .uid = (uint32_t)attrs->owner,
					    .gid = (uint32_t)attrs->group,
					    .size = (int64_t)attrs->filesize,
					    .atime = import_time(attrs->atime),
					    .mtime = import_time(attrs->mtime) };

	if ((mask & ATTR_SIZE) && attrs->filesize > INT64_MAX)
		return -EFBIG;
	if ((mask & ATTR_SIZE) && !(mask & ATTR_MTIME))
		mask |= ATTR_MTIME_SERVER;
	for (size_t i = 0; i < CFS_ARRAY_SIZE(settable); i++) {
		if (mask & settable[i].attr)
			changes.mask |= settable[i].flag;
		mask &= ~settable[i].attr;
	}
	if (mask)
		return -EOPNOTSUPP;
	if (!changes.mask)
		return 0;
	changes.mask |= CLAUDEFS_SET_SYNC;
	return file ? claudefs_fsetattr(file, &caller, &changes, ret_attr) :
		      claudefs_setattr(cfs_nfs_fs(), &caller, ino, &changes, ret_attr);
}

int cfs_nfs_finish_create(uint64_t dir, const char *name, struct claudefs_file *file,
			  const struct fsal_attrlist *attrs, struct claudefs_attr *attr)
{
	const struct claudefs_caller caller = cfs_nfs_caller();
	const int rc =
		apply(attr->ino, file, attrs, attrs->valid_mask & ~(ATTR_MODE | ATTR_RAWDEV), attr);

	if (rc && S_ISDIR(attr->mode))
		claudefs_rmdir(cfs_nfs_fs(), &caller, dir, name);
	else if (rc && name)
		claudefs_unlink(cfs_nfs_fs(), &caller, dir, name);
	return rc;
}

static fsal_status_t setattr(struct fsal_obj_handle *obj, bool bypass, struct state_t *state,
			     struct fsal_attrlist *attrs)
{
	struct cfs_nfs_use use = { .file = NULL };
	int rc = 0;

	if (attrs->valid_mask & ATTR_SIZE) {
		rc = cfs_nfs_check_io(obj, state, FSAL_O_WRITE, bypass);
		if (!rc && state)
			rc = cfs_nfs_use_begin(cfs_nfs_fs(), obj->fileid, state, true, &use);
	}
	if (!rc)
		rc = apply(cfs_nfs_ino(obj), use.file, attrs, attrs->valid_mask, NULL);
	if (use.file)
		cfs_nfs_use_end(&use);
	return cfs_nfs_status(rc);
}

void cfs_nfs_attr_ops(struct fsal_obj_ops *ops)
{
	ops->getattrs = getattrs;
	ops->setattr2 = setattr;
}
