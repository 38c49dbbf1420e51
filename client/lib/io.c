// SPDX-License-Identifier: MIT
/* io.c - the content of open files. Transfers reach the data path in pieces of CFS_IO_MAX. */
#include "client/data/data.h"
#include "client/lib/lookup.h"
#include "client/lib/upcall.h"

#include <unistd.h>

_Static_assert(CLAUDEFS_SEEK_DATA == SEEK_DATA && CLAUDEFS_SEEK_HOLE == SEEK_HOLE, "lseek(2)");
_Static_assert(CLAUDEFS_FALLOC_KEEP_SIZE == FALLOC_FL_KEEP_SIZE, "fallocate(2)");
_Static_assert(CLAUDEFS_FALLOC_PUNCH_HOLE == FALLOC_FL_PUNCH_HOLE, "fallocate(2)");
_Static_assert(CLAUDEFS_FALLOC_ZERO_RANGE == FALLOC_FL_ZERO_RANGE, "fallocate(2)");

static int begin(struct cfs_lib_call *call, const struct claudefs_file *file,
		 const struct claudefs_caller *caller)
{
	return cfs_lib_begin(call, cfs_lib_of_fh(&file->fh), caller);
}

static bool is_valid_range(int64_t offset, uint64_t size)
{
	return offset >= 0 && size <= (uint64_t)(INT64_MAX - offset);
}

static int64_t read_all(struct cfs_lib_call *call, struct claudefs_file *file, char *buf,
			size_t size, uint64_t offset)
{
	size_t done = 0;

	while (done < size) {
		const size_t piece = cfs_min(size - done, (size_t)CFS_IO_MAX);
		const int64_t n = cfs_fs_read(&call->op, &file->fh, buf + done, piece,
					      offset + done, call->fs->direct_reads);

		cfs_lib_step(call, 0);
		if (n < 0)
			return done ? (int64_t)done : n;
		done += (size_t)n;
		if ((size_t)n < piece)
			break;
	}
	return (int64_t)done;
}

int64_t claudefs_read(struct claudefs_file *file, const struct claudefs_caller *caller, void *buf,
		      size_t size, int64_t offset)
{
	struct cfs_lib_call call;
	int64_t rc;

	if (!is_valid_range(offset, size))
		return -EINVAL;
	rc = cfs_lib_readable(file) ? begin(&call, file, caller) : -EBADF;
	if (rc)
		return rc;
	rc = read_all(&call, file, buf, size, (uint64_t)offset);
	cfs_lib_end(&call);
	return rc;
}

static int64_t write_all(struct cfs_lib_call *call, struct claudefs_file *file, const char *buf,
			 size_t size, uint64_t offset)
{
	const bool append = file->fh.flags & O_APPEND, sync = file->fh.flags & O_DSYNC;
	const uint32_t loss_mark = cfs_data_loss_mark(file->fh.i->data);
	size_t done = 0;
	int64_t n = 0;
	int rc;

	cfs_lib_hold(call);
	cfs_upcall_changing_inode(call, file->fh.i->ino);
	while (done < size) {
		struct cfs_io io = {
			.payload = &(struct cfs_payload){ .bytes = buf + done,
							  .writer = (uintptr_t)pthread_self() },
			.size = cfs_min(size - done, (size_t)CFS_IO_MAX),
			.off = append ? 0 : offset + done,
			.how = CFS_DATA_DIRECT | (append ? CFS_DATA_APPEND : 0),
			.unprivileged = !cfs_lib_is_root(call),
		};

		if (append && done + io.size < size)
			io.how |= CFS_DATA_MORE;
		n = cfs_fs_write(&call->op, &file->fh, &io);
		cfs_lib_step(call, 0);
		if (n <= 0)
			break;
		done += (size_t)n;
	}
	cfs_lib_hold_file(call, file);
	cfs_lib_unlock(call);
	if (!done)
		return n;
	rc = cfs_lib_step(call, cfs_fs_written(&call->op, &file->fh, sync, loss_mark));
	return rc ? rc : (int64_t)done;
}

int64_t claudefs_write(struct claudefs_file *file, const struct claudefs_caller *caller,
		       const void *buf, size_t size, int64_t offset)
{
	struct cfs_lib_call call;
	int64_t rc;

	if (!is_valid_range(file->fh.flags & O_APPEND ? 0 : offset, size))
		return -EINVAL;
	rc = cfs_lib_writable(file) ? begin(&call, file, caller) : -EBADF;
	if (rc)
		return rc;
	rc = cfs_lib_lock(&call, file->fh.i->ino, 0);
	if (!rc)
		rc = write_all(&call, file, buf, size, (uint64_t)offset);
	cfs_lib_end(&call);
	return rc;
}

/* NOLINTBEGIN(readability-non-const-parameter): the atomic builtins write *position */
int claudefs_write_next(struct claudefs_file *file, const struct claudefs_caller *caller,
			const void *buf, size_t size, int64_t *position, size_t *ret_written)
{
	int64_t start = __atomic_load_n(position, __ATOMIC_SEQ_CST), end, n;

	do {
		if (!is_valid_range(start, size))
			return -EINVAL;
		end = start + (int64_t)size;
	} while (!__atomic_compare_exchange_n(position, &start, end, false, __ATOMIC_SEQ_CST,
					      __ATOMIC_SEQ_CST));
	n = claudefs_write(file, caller, buf, size, start);
	if (n < (int64_t)size)
		__atomic_compare_exchange_n(position, &end, start + (n < 0 ? 0 : n), false,
					    __ATOMIC_SEQ_CST, __ATOMIC_SEQ_CST);
	if (n < 0)
		return (int)n;
	*ret_written = (size_t)n;
	return 0;
}
/* NOLINTEND(readability-non-const-parameter) */

int claudefs_fsync(struct claudefs_file *file, const struct claudefs_caller *caller)
{
	struct cfs_lib_call call;
	int rc = begin(&call, file, caller);

	if (rc)
		return rc;
	call.holds = __atomic_exchange_n(&file->holds, false, __ATOMIC_SEQ_CST);
	rc = -cfs_fs_fsync(&call.op, &file->fh);
	if (rc && call.holds)
		cfs_lib_hold_file(&call, file);
	cfs_lib_end(&call);
	return rc;
}

int claudefs_syncfs(struct claudefs *fs, const struct claudefs_caller *caller)
{
	struct cfs_lib_call call;
	int rc = cfs_lib_begin(&call, fs, caller);

	if (rc)
		return rc;
	rc = -cfs_fs_sync(fs->c, &fs->sync_seen);
	cfs_lib_end(&call);
	return rc;
}

static bool is_supported_fallocate(unsigned flags)
{
	const unsigned mode = flags & ~(unsigned)CLAUDEFS_FALLOC_KEEP_SIZE;

	if (mode == CLAUDEFS_FALLOC_PUNCH_HOLE)
		return flags & CLAUDEFS_FALLOC_KEEP_SIZE;
	return !mode || mode == CLAUDEFS_FALLOC_ZERO_RANGE;
}

int claudefs_fallocate(struct claudefs_file *file, const struct claudefs_caller *caller,
		       unsigned flags, int64_t offset, int64_t length)
{
	struct cfs_lib_call call;
	int rc;

	if (offset < 0 || length <= 0)
		return -EINVAL;
	if (!is_supported_fallocate(flags))
		return -EOPNOTSUPP;
	rc = cfs_lib_writable(file) ? begin(&call, file, caller) : -EBADF;
	if (rc)
		return rc;
	rc = cfs_lib_lock(&call, file->fh.i->ino, 0);
	if (!rc) {
		cfs_lib_hold(&call);
		cfs_upcall_changing_inode(&call, file->fh.i->ino);
		rc = -cfs_fs_fallocate(&call.op, &file->fh, (int)flags, offset, length);
		cfs_lib_hold_file(&call, file);
	}
	cfs_lib_end(&call);
	return rc;
}

static int64_t copy(struct cfs_lib_call *call, struct claudefs_file *in, uint64_t in_offset,
		    struct claudefs_file *out, uint64_t out_offset, uint64_t length)
{
	struct cfs_attr source;
	uint64_t size;
	char *buf;
	int64_t n = cfs_lib_lock(call, out->fh.i->ino, 0);

	if (!n)
		n = cfs_lib_stat(call, in->fh.i->ino, &source);
	if (n)
		return n;
	size = cfs_le64_to_cpu(source.size);
	if (!length || in_offset >= size)
		return 0;
	length = cfs_min(length, size - in_offset);
	if (in->fh.i == out->fh.i && in_offset < out_offset + length &&
	    out_offset < in_offset + length)
		return -EINVAL;
	cfs_upcall_changing_inode(call, out->fh.i->ino);
	n = cfs_fs_copy(&call->op, &in->fh, in_offset, &out->fh, out_offset, length);
	cfs_lib_step(call, 0);
	if (n != -EOPNOTSUPP && n != -EXDEV)
		return n;
	/* The server cannot share data that is stored inline, or on another shard. */
	buf = cfs_thread_io_buf(call->op.t);
	n = read_all(call, in, buf, cfs_min(length, (uint64_t)CFS_IO_MAX), in_offset);
	return n > 0 ? write_all(call, out, buf, (size_t)n, out_offset) : n;
}

int64_t claudefs_copy_range(struct claudefs_file *in, const struct claudefs_caller *caller,
			    int64_t in_offset, struct claudefs_file *out, int64_t out_offset,
			    uint64_t length)
{
	struct cfs_lib_call call;
	int64_t rc;

	if (!cfs_lib_readable(in) || !cfs_lib_writable(out) || (out->fh.flags & O_APPEND))
		return -EBADF;
	if (cfs_lib_of_fh(&in->fh) != cfs_lib_of_fh(&out->fh))
		return -EXDEV;
	rc = in_offset < 0 || out_offset < 0 ? -EINVAL : begin(&call, in, caller);
	if (rc)
		return rc;
	cfs_lib_hold(&call);
	rc = copy(&call, in, (uint64_t)in_offset, out, (uint64_t)out_offset, length);
	cfs_lib_hold_file(&call, out);
	cfs_lib_end(&call);
	return rc;
}

int64_t claudefs_seek(struct claudefs_file *file, const struct claudefs_caller *caller,
		      int64_t offset, enum claudefs_whence whence)
{
	struct cfs_lib_call call;
	int64_t rc = begin(&call, file, caller);

	if (rc)
		return rc;
	rc = cfs_fs_seek(&call.op, &file->fh, offset, (int)whence);
	cfs_lib_end(&call);
	return rc;
}
