// SPDX-License-Identifier: MIT
/*
 * io.c - the content of files. Ganesha has checked the permissions of the operations here.
 *
 * The write verifier follows the library's loss sequence. A WRITE carries its value from before the
 * write and a COMMIT its value from after the fsync, so they differ if anything was lost between.
 */
#include "client/nfs/fsal_i.h"

enum { STABLE_WRITE_TRIES = 3 };

/* Ganesha asks for the verifier after the operation, in the same thread. */
static __thread uint64_t reply_verifier;

static uint64_t verifier(const struct cfs_nfs_export *export)
{
	struct claudefs_info info;

	claudefs_get_info(export->fs, &info);
	return export->instance + info.loss_sequence;
}

void cfs_nfs_get_write_verifier(struct fsal_export *export, struct gsh_buffdesc *ret_verifier)
{
	memcpy(ret_verifier->addr, &reply_verifier, sizeof(verifier4));
}

/* A loss fails only one fsync. The verifier reports it instead, and the client writes again. */
static int sync_file(const struct cfs_nfs_export *export, struct claudefs_file *file)
{
	const int rc = claudefs_fsync(file, &cfs_nfs_root);

	return rc && verifier(export) != export->instance ? claudefs_fsync(file, &cfs_nfs_root) :
							    rc;
}

int64_t cfs_nfs_read(const struct cfs_nfs_io *io, void *buf, bool *ret_eof)
{
	const uint64_t offset = MIN(io->offset, INT64_MAX);
	struct claudefs_attr attr;
	struct cfs_nfs_use use;
	int64_t n = cfs_nfs_use_begin(io->export->fs, io->ino, io->state, false, &use);
	int rc;

	if (n)
		return n;
	n = claudefs_read(use.file, &cfs_nfs_root, buf, MIN(io->size, INT64_MAX - offset),
			  (int64_t)offset);
	cfs_nfs_use_end(&use);
	if (n < 0)
		return n;
	/* A short count may also precede an error. */
	rc = claudefs_getattr(io->export->fs, &cfs_nfs_root, io->ino, &attr);
	if (rc)
		return rc;
	*ret_eof = !n || offset + (uint64_t)n >= attr.size;
	return n;
}

static int64_t write_stably(const struct cfs_nfs_io *io, struct claudefs_file *file,
			    const void *buf, uint64_t *ret_verifier)
{
	const struct claudefs_caller caller = cfs_nfs_caller();

	for (unsigned i = 0; i < STABLE_WRITE_TRIES; i++) {
		const uint64_t before = verifier(io->export);
		const int64_t n = claudefs_write(file, &caller, buf, io->size, (int64_t)io->offset);
		const int rc = n < 0 ? (int)n : sync_file(io->export, file);

		*ret_verifier = before;
		if (rc || verifier(io->export) == before)
			return rc ? rc : n;
	}
	return -EAGAIN;
}

int64_t cfs_nfs_write(const struct cfs_nfs_io *io, const void *buf, bool stable,
		      uint64_t *ret_verifier)
{
	const struct claudefs_caller caller = cfs_nfs_caller();
	struct cfs_nfs_use use;
	int64_t n;

	*ret_verifier = verifier(io->export);
	if (io->offset > INT64_MAX - io->size)
		return -EFBIG;
	n = cfs_nfs_use_begin(io->export->fs, io->ino, io->state, true, &use);
	if (n)
		return n;
	n = stable ? write_stably(io, use.file, buf, ret_verifier) :
		     claudefs_write(use.file, &caller, buf, io->size, (int64_t)io->offset);
	cfs_nfs_use_end(&use);
	return n;
}

int cfs_nfs_commit(struct cfs_nfs_export *export, uint64_t ino, uint64_t *ret_verifier)
{
	struct cfs_nfs_use use;
	int rc = cfs_nfs_use_begin(export->fs, ino, NULL, false, &use);

	if (rc)
		return rc;
	rc = sync_file(export, use.file);
	cfs_nfs_use_end(&use);
	*ret_verifier = verifier(export);
	return rc;
}

static struct cfs_nfs_io io_of(const struct fsal_obj_handle *obj, const struct fsal_io_arg *arg,
			       size_t size)
{
	return (struct cfs_nfs_io){ .export = cfs_nfs_export(),
				    .ino = obj->fileid,
				    .state = arg->state,
				    .offset = arg->offset,
				    .size = size };
}

/*
 * Ganesha builds a READ_PLUS reply from an io_info that it forgets to pass, so Linux would read
 * no data. For READ and READ_PLUS alike it lies directly before @arg, in struct nfs4_read_data.
 * scripts/ganesha-source.sh checks that.
 */
static void describe_content(struct fsal_io_arg *arg)
{
	struct io_info *info = (struct io_info *)arg - 1;

	info->io_content.what = NFS4_CONTENT_DATA;
	info->io_content.data.d_offset = arg->offset;
	cfs_nfs_describe_data(info, arg);
}

static void read_object(struct fsal_obj_handle *obj, bool bypass, fsal_async_cb done,
			struct fsal_io_arg *arg, void *done_arg)
{
	const struct cfs_nfs_io io = io_of(obj, arg, arg->iov[0].iov_len);
	const bool may_be_read_plus = op_ctx->nfs_vers == NFS_V4 && op_ctx->nfs_minorvers >= 2;
	int64_t n = cfs_nfs_check_io(obj, arg->state, FSAL_O_READ, bypass);

	if (!n)
		n = cfs_nfs_read(&io, arg->iov[0].iov_base, &arg->end_of_file);
	arg->io_amount = (size_t)MAX(n, 0);
	if (CFS_NFS_READ_PLUS_LACKS_CONTENT && n >= 0 && may_be_read_plus)
		describe_content(arg);
	done(obj, cfs_nfs_status(n), arg, done_arg);
}

/* A WRITE can have a buffer for each fragment of its RPC record. The caller frees the result. */
static char *gather(const struct fsal_io_arg *arg, size_t size)
{
	char *buf = cfs_nfs_need(malloc(size));
	size_t at = 0;

	for (int i = 0; i < arg->iov_count; i++) {
		const size_t n = MIN(arg->iov[i].iov_len, size - at);

		memcpy(buf + at, arg->iov[i].iov_base, n);
		at += n;
	}
	return buf;
}

static void write_object(struct fsal_obj_handle *obj, bool bypass, fsal_async_cb done,
			 struct fsal_io_arg *arg, void *done_arg)
{
	const struct cfs_nfs_io io = io_of(obj, arg, cfs_nfs_write_size(arg));
	char *copy = arg->iov_count > 1 ? gather(arg, io.size) : NULL;
	int64_t n = cfs_nfs_check_io(obj, arg->state, FSAL_O_WRITE, bypass);

	if (!n)
		n = cfs_nfs_write(&io, copy ? copy : arg->iov[0].iov_base, arg->fsal_stable,
				  &reply_verifier);
	free(copy);
	arg->io_amount = (size_t)MAX(n, 0);
	done(obj, cfs_nfs_status(n), arg, done_arg);
}

static fsal_status_t commit(struct fsal_obj_handle *obj, off_t offset, size_t length)
{
	return cfs_nfs_status(cfs_nfs_commit(cfs_nfs_export(), obj->fileid, &reply_verifier));
}

static fsal_status_t seek(struct fsal_obj_handle *obj, struct state_t *state, struct io_info *info)
{
	const data_content4 what = info->io_content.what;
	offset4 *offset = &info->io_content.hole.di_offset;
	struct claudefs_attr attr;
	struct cfs_nfs_use use;
	int64_t found;

	if (what != NFS4_CONTENT_DATA && what != NFS4_CONTENT_HOLE)
		return fsalstat(ERR_FSAL_UNION_NOTSUPP, 0);
	found = cfs_nfs_use_begin(cfs_nfs_fs(), obj->fileid, state, false, &use);
	if (found)
		return cfs_nfs_status(found);
	found = claudefs_seek(use.file, &cfs_nfs_root, (int64_t)MIN(*offset, INT64_MAX),
			      what == NFS4_CONTENT_DATA ? CLAUDEFS_SEEK_DATA : CLAUDEFS_SEEK_HOLE);
	cfs_nfs_use_end(&use);
	if (found < 0)
		return cfs_nfs_status(found);
	*offset = (offset4)found;
	found = claudefs_getattr(cfs_nfs_fs(), &cfs_nfs_root, obj->fileid, &attr);
	info->io_eof = !found && *offset >= attr.size;
	return cfs_nfs_status(found);
}

/* No COMMIT follows ALLOCATE or DEALLOCATE, so they must be durable on return. */
static fsal_status_t allocate(struct fsal_obj_handle *obj, struct state_t *state, uint64_t offset,
			      uint64_t length, bool reserve)
{
	const unsigned flags = reserve ? 0 : CLAUDEFS_FALLOC_PUNCH_HOLE | CLAUDEFS_FALLOC_KEEP_SIZE;
	const struct claudefs_caller caller = cfs_nfs_caller();
	struct cfs_nfs_use use;
	int rc = cfs_nfs_check_io(obj, state, FSAL_O_WRITE, false);

	if (length > INT64_MAX || offset > INT64_MAX - length)
		rc = -EFBIG;
	if (!rc)
		rc = cfs_nfs_use_begin(cfs_nfs_fs(), obj->fileid, state, true, &use);
	if (rc)
		return cfs_nfs_status(rc);
	rc = claudefs_fallocate(use.file, &caller, flags, (int64_t)offset, (int64_t)length);
	if (!rc)
		rc = claudefs_fsync(use.file, &cfs_nfs_root);
	cfs_nfs_use_end(&use);
	return cfs_nfs_status(rc);
}

void cfs_nfs_io_ops(struct fsal_obj_ops *ops)
{
	ops->read2 = read_object;
	ops->write2 = write_object;
	ops->commit2 = commit;
	ops->seek2 = seek;
	ops->fallocate = allocate;
}
