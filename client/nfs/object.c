// SPDX-License-Identifier: MIT
/* object.c - Ganesha's objects and their file handles. */
#include "client/nfs/fsal_i.h"

static struct fsal_obj_ops object_ops;

struct fsal_obj_handle *cfs_nfs_object_create(const struct claudefs_attr *attr,
					      struct fsal_attrlist *ret_attrs)
{
	struct cfs_nfs_export *export = cfs_nfs_export();
	struct cfs_nfs_object *object = gsh_calloc(1, sizeof(*object));

	cfs_nfs_init_handle(&object->base, &export->base, posix2fsal_type(attr->mode));
	object->base.obj_ops = &object_ops;
	object->base.fsid.major = export->fs_id;
	object->base.fileid = attr->ino;
	object->fh = (struct cfs_nfs_fh){ .fs_id = htole64(export->fs_id),
					  .ino = htole64(attr->ino),
					  .generation = htole64(attr->generation) };
	if (ret_attrs)
		cfs_nfs_export_attrs(attr, ret_attrs);
	return &object->base;
}

/* As cfs_nfs_resolve(), but -ENOENT if no inode has the number. */
static int find(const struct cfs_nfs_export *export, const struct gsh_buffdesc *wire,
		struct claudefs_attr *ret_attr)
{
	struct cfs_nfs_fh fh;
	int rc;

	if (wire->len != sizeof(fh))
		return -EBADMSG;
	memcpy(&fh, wire->addr, sizeof(fh));
	if (le64toh(fh.fs_id) != export->fs_id)
		return -ESTALE;
	rc = claudefs_getattr(export->fs, &cfs_nfs_root, le64toh(fh.ino), ret_attr);
	if (rc)
		return rc == -ESTALE ? -ENOENT : rc;
	return ret_attr->generation == le64toh(fh.generation) ? 0 : -ESTALE;
}

int cfs_nfs_resolve(const struct cfs_nfs_export *export, const struct gsh_buffdesc *wire,
		    struct claudefs_attr *ret_attr)
{
	const int rc = find(export, wire, ret_attr);

	return rc == -ENOENT ? -ESTALE : rc;
}

/*
 * Checks what Ganesha's key lacks. A deleted file passes, so that a client can still return its
 * layout; any operation on the inode itself fails.
 */
fsal_status_t cfs_nfs_wire_to_host(struct fsal_export *export, fsal_digesttype_t type,
				   struct gsh_buffdesc *wire, int flags)
{
	struct claudefs_attr attr;
	const int rc = find(container_of(export, struct cfs_nfs_export, base), wire, &attr);

	return cfs_nfs_status(rc == -ENOENT ? 0 : rc);
}

static void release(struct fsal_obj_handle *obj)
{
	cfs_nfs_fini_handle(obj);
	gsh_free(cfs_nfs_object(obj));
}

static fsal_status_t merge(struct fsal_obj_handle *kept, struct fsal_obj_handle *duplicate)
{
	/* A later snapshot can have the inode numbers of a deleted one. */
	cfs_nfs_object(kept)->fh.generation = cfs_nfs_object(duplicate)->fh.generation;
	return merge_share(kept, &cfs_nfs_object(kept)->share, &cfs_nfs_object(duplicate)->share);
}

static fsal_status_t handle_to_wire(const struct fsal_obj_handle *obj, fsal_digesttype_t type,
				    struct gsh_buffdesc *wire)
{
	const struct cfs_nfs_object *object = container_of(obj, struct cfs_nfs_object, base);

	if (type != FSAL_DIGEST_NFSV4)
		return fsalstat(ERR_FSAL_NOTSUPP, 0);
	if (wire->len < sizeof(object->fh))
		return fsalstat(ERR_FSAL_TOOSMALL, 0);
	memcpy(wire->addr, &object->fh, sizeof(object->fh));
	wire->len = sizeof(object->fh);
	return cfs_nfs_status(0);
}

static void handle_to_key(struct fsal_obj_handle *obj, struct gsh_buffdesc *ret_key)
{
	*ret_key = (struct gsh_buffdesc){ &cfs_nfs_object(obj)->fh, CFS_NFS_KEY_SIZE };
}

void cfs_nfs_init_object_ops(void)
{
	fsal_default_obj_ops_init(&object_ops);
	object_ops.release = release;
	object_ops.merge = merge;
	object_ops.handle_to_wire = handle_to_wire;
	object_ops.handle_to_key = handle_to_key;
	cfs_nfs_attr_ops(&object_ops);
	cfs_nfs_name_ops(&object_ops);
	cfs_nfs_open_ops(&object_ops);
	cfs_nfs_io_ops(&object_ops);
	cfs_nfs_lock_ops(&object_ops);
	cfs_nfs_xattr_ops(&object_ops);
	cfs_nfs_layout_ops(&object_ops);
}
