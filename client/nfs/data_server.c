// SPDX-License-Identifier: MIT
/*
 * data_server.c - READ, WRITE and COMMIT under a pNFS layout. Every export serves them.
 *
 * Ganesha has no control protocol, so a data server cannot verify stateids. It applies the export's
 * client list and squashing, and checks the caller's permission at each operation. After any error,
 * Linux repeats the operation at the metadata server.
 */
#include "client/nfs/fsal_i.h"

#include <nfs_creds.h>
#include <pnfs_utils.h>
#include <stdatomic.h>

enum { FAILURE_SLOTS = 256, FAILURE_MEMORY_S = 10, PINNED = 1 << 30 };

struct cfs_nfs_data_server {
	struct fsal_pnfs_ds *base;
	/* Until when a file is refused after a failed write, along with others in its slot. */
	_Atomic time_t refused_until_s[FAILURE_SLOTS];
};

struct ds_file {
	struct fsal_ds_handle base;
	struct cfs_nfs_export *export;
	uint64_t ino;
};

static struct ds_file *file_of(struct fsal_ds_handle *base)
{
	return container_of(base, struct ds_file, base);
}

static time_t now_s(void)
{
	struct timespec time;

	clock_gettime(CLOCK_MONOTONIC, &time);
	return time.tv_sec;
}

static nfsstat4 to_nfs(int64_t rc)
{
	switch (rc) {
	case -EBADMSG:
		return NFS4ERR_BADHANDLE;
	case -EAGAIN:
		return NFS4ERR_DELAY;
	default:
		return rc < 0 ? posix2nfs4_error((int)-rc) : NFS4_OK;
	}
}

/* Ganesha miscounts each request's reference to a data server, so the count is overridden. */
static void pin(struct fsal_pnfs_ds *server)
{
	atomic_store_int32_t(&server->ds_refcount, PINNED);
}

static nfsstat4 check_client(struct fsal_pnfs_ds *const server, struct svc_req *request)
{
	pin(server);
	/* A DS block in the configuration has no export. */
	return server->mds_export ? nfs4_export_check_access(request) : NFS4ERR_STALE;
}

static _Atomic time_t *refused_until_s(const struct cfs_nfs_export *export, uint64_t ino)
{
	return &export->data_server->refused_until_s[ino % FAILURE_SLOTS];
}

static nfsstat4 make_file(struct fsal_pnfs_ds *const server, const struct gsh_buffdesc *const wire,
			  struct fsal_ds_handle **const ret_file, int flags)
{
	struct cfs_nfs_export *export = cfs_nfs_export();
	struct claudefs_attr attr;
	struct ds_file *file;
	const int rc = cfs_nfs_resolve(export, wire, &attr);

	if (rc)
		return to_nfs(rc);
	if (!S_ISREG(attr.mode))
		return NFS4ERR_WRONG_TYPE;
	if (*refused_until_s(export, attr.ino) > now_s())
		return NFS4ERR_IO;
	file = cfs_nfs_need(malloc(sizeof(*file)));
	*file = (struct ds_file){ .export = export, .ino = attr.ino };
	*ret_file = &file->base;
	return NFS4_OK;
}

static void release_file(struct fsal_ds_handle *const base)
{
	free(file_of(base));
}

static nfsstat4 read_file(struct fsal_ds_handle *const base, const stateid4 *stateid,
			  const offset4 offset, const count4 size, void *const buf,
			  count4 *const ret_size, bool *const ret_eof)
{
	const struct ds_file *file = file_of(base);
	const struct cfs_nfs_io io = { .export = file->export,
				       .ino = file->ino,
				       .offset = offset,
				       .size = MIN(size, CFS_NFS_IO_MAX) };
	int64_t n = cfs_nfs_may_use(file->export->fs, file->ino, R_OK);

	if (!n)
		n = cfs_nfs_read(&io, buf, ret_eof);
	*ret_size = (count4)MAX(n, 0);
	return to_nfs(n);
}

static nfsstat4 read_plus(struct fsal_ds_handle *const base, const stateid4 *stateid,
			  const offset4 offset, const count4 size, void *const buf,
			  const count4 buf_size, bool *const ret_eof, struct io_info *ret_info)
{
	return NFS4ERR_NOTSUPP;
}

/*
 * Ganesha 4.3 discards the status of this operation, so the reply itself must be safe. A count of 0
 * makes the client fail with EIO. An unstable write can do better: it is answered like one that a
 * restart has lost, and the file is refused for a while. The client then repeats it at the metadata
 * server, which reports the real error, such as ENOSPC.
 */
static nfsstat4 write_file(struct fsal_ds_handle *const base, const stateid4 *stateid,
			   const offset4 offset, const count4 size, const void *buf,
			   const stable_how4 wanted, count4 *const ret_size,
			   verifier4 *const ret_verifier, stable_how4 *const ret_stability)
{
	const struct ds_file *file = file_of(base);
	struct cfs_nfs_export *export = file->export;
	const struct cfs_nfs_io io = {
		.export = export, .ino = file->ino, .offset = offset, .size = size
	};
	const bool stable =
		wanted != UNSTABLE4 || (op_ctx->export_perms.options & EXPORT_OPTION_COMMIT);
	const int denied = cfs_nfs_may_use(file->export->fs, file->ino, W_OK);
	uint64_t verifier = 0;
	int64_t n = denied ? denied : cfs_nfs_write(&io, buf, stable, &verifier);

	if (CFS_NFS_DS_DROPS_WRITE_STATUS && n < 0 && !denied && !stable) {
		*refused_until_s(export, file->ino) = now_s() + FAILURE_MEMORY_S;
		verifier = export->instance - 1; /* no COMMIT returns it */
		n = size;
	}
	*ret_size = (count4)MAX(n, 0);
	*ret_stability = stable ? FILE_SYNC4 : UNSTABLE4;
	memcpy(*ret_verifier, &verifier, sizeof(*ret_verifier));
	return to_nfs(n);
}

static nfsstat4 commit_file(struct fsal_ds_handle *const base, const offset4 offset,
			    const count4 size, verifier4 *const ret_verifier)
{
	const struct ds_file *file = file_of(base);
	uint64_t verifier = 0;
	const int rc = cfs_nfs_commit(file->export, file->ino, &verifier);

	memcpy(*ret_verifier, &verifier, sizeof(*ret_verifier));
	return to_nfs(rc);
}

void cfs_nfs_data_server_ops(struct fsal_pnfs_ds_ops *ops)
{
	ops->ds_release = fsal_pnfs_ds_fini;
	ops->ds_permissions = check_client;
	ops->make_ds_handle = make_file;
	ops->dsh_release = release_file;
	ops->dsh_read = read_file;
	ops->dsh_read_plus = read_plus;
	ops->dsh_write = write_file;
	ops->dsh_commit = commit_file;
}

int cfs_nfs_data_server_create(struct cfs_nfs_export *export)
{
	struct fsal_module *module = export->base.fsal;
	struct fsal_pnfs_ds *base = NULL;

	module->m_ops.create_fsal_pnfs_ds(module, NULL, &base);
	base->id_servers = op_ctx->ctx_export->export_id;
	base->mds_export = op_ctx->ctx_export;
	base->mds_fsal_export = &export->base;
	export->data_server = cfs_nfs_need(calloc(1, sizeof(*export->data_server)));
	export->data_server->base = base;
	if (!pnfs_ds_insert(base))
		return -EEXIST;
	pin(base);
	return 0;
}

/* Ganesha has unregistered it. A request may yet drop a reference, so base is never freed. */
void cfs_nfs_data_server_destroy(struct cfs_nfs_data_server *server)
{
	if (server)
		fsal_pnfs_ds_fini(server->base);
	free(server);
}
