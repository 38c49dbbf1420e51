/* SPDX-License-Identifier: MIT */
/*
 * compat.h - all differences between Ganesha 4.3, 6.5 and 15.13. Included by fsal_i.h.
 *
 * CFS_NFS_DIR_CHANGE(dir) ends the parameters of an operation that changes a directory. Ganesha 6
 * accepts its attributes from before and after the change there, if they are atomic with it. They
 * are left unset, because other clients change directories concurrently.
 */
#ifndef CFS_NFS_COMPAT_H
#define CFS_NFS_COMPAT_H

#include <config.h> /* Ganesha's build options come before its headers */

#include <FSAL/fsal_commonlib.h>
#include <fsal.h>
#include <gsh_config.h>

void cfs_nfs_free_state(struct state_t *base); /* open.c */

#define CFS_NFS_IS(major, minor, api)                                            \
	(GANESHA_VERSION_MAJOR == (major) && GANESHA_VERSION_MINOR == (minor) && \
	 FSAL_MAJOR_VERSION == (api))

#if CFS_NFS_IS(4, 3, 11)

#define CFS_NFS_DIR_CHANGE(dir)
#define CFS_NFS_DS_DROPS_WRITE_STATUS true
#define CFS_NFS_EMPTY_READ_FREES_BUFFER false
#define CFS_NFS_READ_PLUS_LACKS_CONTENT true
#define CFS_NFS_ENCODE_FILE_LAYOUT(...) FSAL_encode_file_layout(__VA_ARGS__)

static inline void cfs_nfs_expire_clients_at_once(void)
{
}

static inline void cfs_nfs_free_export_state(struct fsal_export *export, struct state_t *state)
{
	cfs_nfs_free_state(state);
}

static inline void cfs_nfs_compat_export_ops(struct export_ops *ops)
{
	ops->free_state = cfs_nfs_free_export_state;
}

static inline struct state_t *cfs_nfs_init_state(struct state_t *state, struct fsal_export *export,
						 enum state_type type, struct state_t *related)
{
	return init_state(state, export, type, related);
}

static inline void cfs_nfs_init_handle(struct fsal_obj_handle *obj, struct fsal_export *export,
				       object_file_type_t type)
{
	fsal_obj_handle_init(obj, export, type);
}

static inline void cfs_nfs_fini_handle(struct fsal_obj_handle *obj)
{
	fsal_obj_handle_fini(obj);
}

static inline size_t cfs_nfs_write_size(const struct fsal_io_arg *arg)
{
	return arg->iov[0].iov_len;
}

#elif CFS_NFS_IS(6, 5, 13) || CFS_NFS_IS(15, 13, 14)

#define CFS_NFS_DIR_CHANGE(dir) \
	, struct fsal_attrlist *dir##_before, struct fsal_attrlist *dir##_after
#define CFS_NFS_DS_DROPS_WRITE_STATUS false
#define CFS_NFS_EMPTY_READ_FREES_BUFFER true
#define CFS_NFS_READ_PLUS_LACKS_CONTENT true
#define CFS_NFS_ENCODE_FILE_LAYOUT(...) FSAL_encode_file_layout(__VA_ARGS__, false)

/* Otherwise a dead client keeps its locks until one of this gateway's own clients wants them. */
static inline void cfs_nfs_expire_clients_at_once(void)
{
	nfs_param.nfsv4_param.expired_client_threshold = 0;
}

static inline void cfs_nfs_compat_export_ops(struct export_ops *ops)
{
}

static inline struct state_t *cfs_nfs_init_state(struct state_t *state, struct fsal_export *export,
						 enum state_type type, struct state_t *related)
{
	return init_state(state, cfs_nfs_free_state, type, related);
}

static inline void cfs_nfs_init_handle(struct fsal_obj_handle *obj, struct fsal_export *export,
				       object_file_type_t type)
{
	fsal_obj_handle_init(obj, export, type, true);
}

static inline void cfs_nfs_fini_handle(struct fsal_obj_handle *obj)
{
	fsal_obj_handle_fini(obj, true);
}

static inline size_t cfs_nfs_write_size(const struct fsal_io_arg *arg)
{
	return arg->io_request;
}

#else
#error "unsupported version of Ganesha: review the workarounds in client/nfs/README.md"
#endif

#if GANESHA_VERSION_MAJOR < 15

#define CFS_NFS_CACHES_DIRECTORIES mdcache_param.dir.avl_chunk
#define CFS_NFS_CONFIG_MEMORY
#define CFS_NFS_LOCK_HOLDER_TOO_LONG true
#define CFS_NFS_MARKS_RECORDS false
#define CFS_NFS_NOTIFICATIONS
#define CFS_NFS_SERVES_OPEN false /* unknown, so open.c marks the flags */
#define CFS_NFS_RECORDS_BY_ADDRESS false

typedef struct gsh_buffdesc cfs_nfs_link_target;

static inline void cfs_nfs_set_link_target(cfs_nfs_link_target *target, const char *text, int len)
{
	*target = (struct gsh_buffdesc){ gsh_strdup(text), (size_t)len + 1 };
}

static inline void cfs_nfs_describe_data(struct io_info *info, const struct fsal_io_arg *arg)
{
	const bool is_freed = CFS_NFS_EMPTY_READ_FREES_BUFFER && !arg->io_amount;

	info->io_content.data.d_data.data_len = (u_int)arg->io_amount;
	info->io_content.data.d_data.data_val = is_freed ? NULL : arg->iov[0].iov_base;
}

#else

#define CFS_NFS_CACHES_DIRECTORIES mdcache_param.dir.avl_chunk_enabled
#define CFS_NFS_CONFIG_MEMORY .mem_comp = MEM_COMP_CONFIG,
#define CFS_NFS_LOCK_HOLDER_TOO_LONG false
#define CFS_NFS_MARKS_RECORDS true
#define CFS_NFS_SERVES_OPEN \
	(((const compound_data_t *)op_ctx->nfs_reqdata->proc_data)->opcode == NFS4_OP_OPEN)
#define CFS_NFS_RECORDS_BY_ADDRESS nfs_param.nfsv4_param.recovery_backend_ipbased
#define CFS_NFS_NOTIFICATIONS , const bitmap4 *wanted_notifications, bitmap4 *notifications

typedef utf8string cfs_nfs_link_target;

static inline void cfs_nfs_set_link_target(cfs_nfs_link_target *target, const char *text, int len)
{
	copy_into_utf8string(target, text, len);
}

/* Ganesha takes the data from the READ's result. */
static inline void cfs_nfs_describe_data(struct io_info *, const struct fsal_io_arg *)
{
}

#endif

#endif
