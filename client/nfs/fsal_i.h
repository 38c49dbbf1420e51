/* SPDX-License-Identifier: MIT */
/*
 * fsal_i.h - the NFS-Ganesha FSAL over libclaudefs; docs/guide/nfs.md is its manual.
 *
 * Ganesha calls the operations from many threads, with the request's export and credentials in the
 * thread-local op_ctx. Only the library caches: Ganesha's own caches cannot be filled atomically
 * with a lease check, so they stay off.
 */
#ifndef CFS_NFS_FSAL_I_H
#define CFS_NFS_FSAL_I_H

#include "base/base.h"
#include "client/nfs/compat.h"

#include <claudefs/claudefs.h>
#include <fcntl.h>
#include <fsal_convert.h>
#include <nfs_exports.h>

enum { CFS_NFS_IO_MAX = 1 << 20 };

/* The exported directory, unless that is the root of the file system. */
struct cfs_nfs_top {
	char *path; /* NULL for the root of the file system */
	uint64_t hash; /* of the path */
	_Atomic uint64_t ino; /* what the path has named last, or 0 */
};

struct cfs_nfs_export {
	struct fsal_export base;
	struct cfs_nfs_top top;
	struct claudefs *fs;
	uint64_t fs_id; /* from the cluster's UUID */
	uint64_t instance; /* random: the part of the write verifier that a restart changes */
	struct cfs_nfs_upcalls *upcalls;
	struct cfs_nfs_devices *devices; /* NULL: it hands out no layouts */
	struct cfs_nfs_data_server *data_server;
};

/*
 * A file handle, in little-endian. Ganesha's cache key is the part before the generation. The handle
 * of an exported directory has the inode number 0 and the hash of its path, and is its own key.
 */
struct cfs_nfs_fh {
	uint64_t fs_id, ino, generation;
};

static inline size_t cfs_nfs_key_size(const struct cfs_nfs_fh *fh)
{
	return fh->ino ? offsetof(struct cfs_nfs_fh, generation) : sizeof(*fh);
}

/* The exports of one cluster share objects, so an object refers to none of them. */
struct cfs_nfs_object {
	struct fsal_obj_handle base;
	struct cfs_nfs_fh fh;
	struct fsal_share share; /* under base.obj_lock */
	char *path; /* of an exported directory, which the object stands for; otherwise NULL */
};

/* An NFS open or lock state. Ganesha may close it while I/O uses it. */
struct cfs_nfs_state {
	struct state_t base;
	pthread_rwlock_t lock;
	struct claudefs_file *file; /* NULL: closed, or a lock state without a lock yet */
	bool writable; /* of file */
	fsal_openflags_t flags; /* the share reservation */
	struct cfs_nfs_state *open; /* a lock's open state, or NULL */
	_Atomic unsigned refs; /* to the memory: Ganesha's, and one for each lock state */
};

/* Like Ganesha itself, the module ends the process if it gets no memory. */
static inline void *cfs_nfs_need(void *memory)
{
	if (!memory)
		LogFatal(COMPONENT_FSAL, "claudefs: out of memory");
	return memory;
}

/* For what the gateway does on its own behalf, or after it has checked the caller. */
extern const struct claudefs_caller cfs_nfs_root;

static inline struct cfs_nfs_export *cfs_nfs_export(void)
{
	return container_of(op_ctx->fsal_export, struct cfs_nfs_export, base);
}

static inline struct claudefs *cfs_nfs_fs(void)
{
	return cfs_nfs_export()->fs;
}

static inline struct cfs_nfs_object *cfs_nfs_object(struct fsal_obj_handle *obj)
{
	return container_of(obj, struct cfs_nfs_object, base);
}

static inline struct cfs_nfs_state *cfs_nfs_state(struct state_t *state)
{
	return container_of(state, struct cfs_nfs_state, base);
}

/* ---- request.c ---- */

/* The request's credentials, after squashing. Valid until the operation returns. */
struct claudefs_caller cfs_nfs_caller(void);
/* @rc: a count or a negative errno. */
fsal_status_t cfs_nfs_status(int64_t rc);
/* access(2) by the rules of NFS: execute permission allows reading. */
int cfs_nfs_access(struct claudefs *fs, uint64_t ino, int mode);
/* The same for I/O, where the owner passes: the file may have been opened before a chmod. */
int cfs_nfs_may_use(struct claudefs *fs, uint64_t ino, int mode);

/* ---- startup.c ---- */

/* False once Ganesha serves clients, as during a reload of its configuration. */
bool cfs_nfs_is_starting(void);
/* While it is starting, these two enclose each wait for a cluster. */
void cfs_nfs_startup_begin(void);
void cfs_nfs_startup_end(void);
/* Between two attempts to connect. SIGTERM ends the process. */
void cfs_nfs_startup_pause(void);
void cfs_nfs_startup_fini(void);

/* ---- access.c ---- */

/* Only the first call has an effect. Ganesha creates one export at a time. */
void cfs_nfs_wrap_access(const struct fsal_export *export);
void cfs_nfs_unwrap_access(void);

/* ---- admission.c ---- */

/* What a request may wait for. A listing waits for its entries, while lookups do not. */
enum cfs_nfs_wait { CFS_NFS_WAIT_INODE, CFS_NFS_WAIT_LISTING };

int cfs_nfs_admission_init(void);
void cfs_nfs_admission_fini(void);
/*
 * Counts this thread against @ino until its request ends or is admitted to something else.
 * -EAGAIN: too many threads are there, so the client must repeat the request. Never blocks.
 */
int cfs_nfs_admit(uint64_t ino, enum cfs_nfs_wait wait);

/* ---- export.c ---- */

fsal_status_t cfs_nfs_create_export(struct fsal_module *module, void *parse_node,
				    struct config_error_type *errors,
				    const struct fsal_up_vector *up_ops);

/* ---- object.c ---- */

void cfs_nfs_init_object_ops(void);
/* @ret_attrs may be NULL. */
struct fsal_obj_handle *cfs_nfs_object_create(const struct claudefs_attr *attr,
					      struct fsal_attrlist *ret_attrs);
/* The same for the directory of an export that is bound to its path (top.c). */
struct fsal_obj_handle *cfs_nfs_top_create(struct fsal_attrlist *ret_attrs);
/* Admits the request, and finds the inode. -EBADMSG: malformed; -ESTALE: gone or foreign. */
int cfs_nfs_resolve(const struct cfs_nfs_export *export, const struct gsh_buffdesc *wire,
		    struct claudefs_attr *ret_attr);
void cfs_nfs_handle_ops(struct export_ops *ops);

/* ---- top.c ---- */

/* Binds the export to @path, even if that fails to name a directory now. */
int cfs_nfs_top_bind(struct cfs_nfs_export *export, const char *path);
/* The inode that @obj stands for now. 0 if there is none, which the library calls stale. */
uint64_t cfs_nfs_ino_in(struct cfs_nfs_export *export, struct fsal_obj_handle *obj);
/* The same for the directory of a bound export. */
uint64_t cfs_nfs_top_ino(struct cfs_nfs_export *export);

static inline uint64_t cfs_nfs_ino(struct fsal_obj_handle *obj)
{
	return cfs_nfs_ino_in(cfs_nfs_export(), obj);
}

/* ---- attr.c ---- */

#define CFS_NFS_ATTRS (ATTRS_POSIX | ATTR_CREATION | ATTR_GENERATION)
#define CFS_NFS_SUPPORTED_ATTRS (CFS_NFS_ATTRS | ATTR4_XATTR)

void cfs_nfs_attr_ops(struct fsal_obj_ops *ops);
void cfs_nfs_export_attrs(const struct claudefs_attr *attr, struct fsal_attrlist *ret_attrs);
/*
 * Gives a new inode the requested attributes other than its mode, and updates @attr. On failure it
 * removes @name from @dir again. @name and @file may be NULL.
 */
int cfs_nfs_finish_create(uint64_t dir, const char *name, struct claudefs_file *file,
			  const struct fsal_attrlist *attrs, struct claudefs_attr *attr);

/* ---- open.c ---- */

/* An open file for one operation: that of the NFS state, or else a temporary one. */
struct cfs_nfs_use {
	struct claudefs_file *file;
	struct cfs_nfs_state *state; /* NULL: temporary */
};

void cfs_nfs_open_ops(struct fsal_obj_ops *ops);
void cfs_nfs_state_ops(struct export_ops *ops);
/* Checks no permission. @state may be NULL. */
int cfs_nfs_use_begin(struct claudefs *fs, uint64_t ino, struct state_t *state, bool write,
		      struct cfs_nfs_use *ret_use);
void cfs_nfs_use_end(struct cfs_nfs_use *use);
/*
 * Checks FSAL_O_READ or FSAL_O_WRITE access that @state's open does not cover. @state may be NULL.
 * -ETXTBSY: a share reservation denies it.
 */
int cfs_nfs_check_io(struct fsal_obj_handle *obj, struct state_t *state, fsal_openflags_t flags,
		     bool bypass);

/* ---- io.c ---- */

/* Permissions are the caller's concern. The verifiers are what the reply must carry. */
struct cfs_nfs_io {
	struct cfs_nfs_export *export;
	uint64_t ino;
	struct state_t *state; /* may be NULL */
	uint64_t offset;
	size_t size;
};

void cfs_nfs_io_ops(struct fsal_obj_ops *ops);
int64_t cfs_nfs_read(const struct cfs_nfs_io *io, void *buf, bool *ret_eof);
int64_t cfs_nfs_write(const struct cfs_nfs_io *io, const void *buf, bool stable,
		      uint64_t *ret_verifier);
int cfs_nfs_commit(struct cfs_nfs_export *export, uint64_t ino, uint64_t *ret_verifier);
void cfs_nfs_get_write_verifier(struct fsal_export *export, struct gsh_buffdesc *ret_verifier);

/* ---- name.c, lock.c, lock_holder.c, xattr.c, layout.c ---- */

void cfs_nfs_name_ops(struct fsal_obj_ops *ops);
void cfs_nfs_lock_ops(struct fsal_obj_ops *ops);
void cfs_nfs_shorten_lock_holder(void);
void cfs_nfs_xattr_ops(struct fsal_obj_ops *ops);
void cfs_nfs_layout_ops(struct fsal_obj_ops *ops);
void cfs_nfs_layout_export_ops(struct export_ops *ops);
void cfs_nfs_layout_module_ops(struct fsal_ops *ops);

/* ---- data_server.c ---- */

void cfs_nfs_data_server_ops(struct fsal_pnfs_ds_ops *ops);
/* Serves the layouts of the export that is being created. -EEXIST: a DS block has its number. */
int cfs_nfs_data_server_create(struct cfs_nfs_export *export);
void cfs_nfs_data_server_destroy(struct cfs_nfs_data_server *server);

/* ---- upcall.c ---- */

/* @ret_callbacks: for claudefs_connect(). They do nothing before the start. */
struct cfs_nfs_upcalls *cfs_nfs_upcalls_create(struct claudefs_upcalls *ret_callbacks);
/* Only the first call has an effect. */
int cfs_nfs_upcalls_start(const struct cfs_nfs_export *export);
/* Ganesha is not called afterwards. May be repeated. */
void cfs_nfs_upcalls_stop(struct cfs_nfs_upcalls *upcalls);
/* After the stop and claudefs_disconnect(). */
void cfs_nfs_upcalls_destroy(struct cfs_nfs_upcalls *upcalls);

#endif
