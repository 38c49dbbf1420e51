// SPDX-License-Identifier: MIT
/* object.c - Ganesha's objects and their file handles. */
#include "client/nfs/fsal_i.h"

#include <claudefs/root_node.h>

/* The file IDs of exported directories are among the last inode numbers of shard 0. */
enum { TOP_FILE_IDS = 1 << 24 };

static struct fsal_obj_ops object_ops;

struct fsal_obj_handle *cfs_nfs_object_create(const struct claudefs_attr *attr,
					      struct fsal_attrlist *ret_attrs)
{
	struct cfs_nfs_export *export = cfs_nfs_export();
	struct cfs_nfs_object *object = cfs_nfs_need(calloc(1, sizeof(*object)));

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

struct fsal_obj_handle *cfs_nfs_top_create(struct fsal_attrlist *ret_attrs)
{
	const struct cfs_nfs_top *top = &cfs_nfs_export()->top;
	/* Ganesha asks for the real attributes before each use. */
	const struct claudefs_attr attr = { .ino = CFS_ROOT_NODE - 1 - top->hash % TOP_FILE_IDS,
					    .generation = top->hash,
					    .mode = S_IFDIR };
	struct cfs_nfs_object *object = cfs_nfs_object(cfs_nfs_object_create(&attr, ret_attrs));

	object->fh.ino = 0;
	object->path = cfs_nfs_need(strdup(top->path));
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
	rc = cfs_nfs_admit(le64toh(fh.ino), CFS_NFS_WAIT_INODE);
	if (!rc)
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

static bool names_top(const struct cfs_nfs_export *export, const struct gsh_buffdesc *wire)
{
	const struct cfs_nfs_fh fh = { .fs_id = htole64(export->fs_id),
				       .generation = htole64(export->top.hash) };

	return export->top.path && wire->len == sizeof(fh) && !memcmp(wire->addr, &fh, sizeof(fh));
}

static int check_top(struct cfs_nfs_export *export)
{
	struct claudefs_attr attr;
	const int rc = cfs_nfs_admit(export->top.hash, CFS_NFS_WAIT_INODE);

	return rc ? rc :
		    claudefs_getattr(export->fs, &cfs_nfs_root, cfs_nfs_top_ino(export), &attr);
}

/*
 * Checks what Ganesha's key lacks. A deleted file passes, so that a client can still return its
 * layout; any operation on the inode itself fails. So does another export's directory, which
 * LOOKUPP can yield, and which Ganesha finds for as long as it is exported.
 */
static fsal_status_t wire_to_host(struct fsal_export *base, fsal_digesttype_t type,
				  struct gsh_buffdesc *wire, int flags)
{
	struct cfs_nfs_export *export = container_of(base, struct cfs_nfs_export, base);
	struct claudefs_attr attr;
	const int rc = names_top(export, wire) ? check_top(export) : find(export, wire, &attr);

	return cfs_nfs_status(rc == -ENOENT ? 0 : rc);
}

static fsal_status_t host_to_key(struct fsal_export *base, struct gsh_buffdesc *host)
{
	struct cfs_nfs_fh fh;

	if (host->len != sizeof(fh))
		return cfs_nfs_status(-EBADMSG);
	memcpy(&fh, host->addr, sizeof(fh));
	host->len = cfs_nfs_key_size(&fh);
	return cfs_nfs_status(0);
}

static fsal_status_t create_handle(struct fsal_export *base, struct gsh_buffdesc *host,
				   struct fsal_obj_handle **ret_obj,
				   struct fsal_attrlist *ret_attrs)
{
	const struct cfs_nfs_export *export = container_of(base, struct cfs_nfs_export, base);
	struct claudefs_attr attr;
	int rc;

	if (names_top(export, host)) {
		*ret_obj = cfs_nfs_top_create(ret_attrs);
		return cfs_nfs_status(0);
	}
	rc = cfs_nfs_resolve(export, host, &attr);
	if (!rc)
		*ret_obj = cfs_nfs_object_create(&attr, ret_attrs);
	return cfs_nfs_status(rc);
}

void cfs_nfs_handle_ops(struct export_ops *ops)
{
	ops->wire_to_host = wire_to_host;
	ops->host_to_key = host_to_key;
	ops->create_handle = create_handle;
}

static void release(struct fsal_obj_handle *obj)
{
	cfs_nfs_fini_handle(obj);
	free(cfs_nfs_object(obj)->path);
	free(cfs_nfs_object(obj));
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
	struct cfs_nfs_fh *fh = &cfs_nfs_object(obj)->fh;

	*ret_key = (struct gsh_buffdesc){ fh, cfs_nfs_key_size(fh) };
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
