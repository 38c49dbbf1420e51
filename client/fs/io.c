// SPDX-License-Identifier: MIT
/* io.c - operations on the content of open files: read, write, fallocate, copy and seek. */
#include "client/data/data_coherence.h"
#include "client/data/passthrough/pass.h"
#include "client/data/data_sync.h"
#include "client/fs/fs.h"
#include "client/fs/intents.h"
#include "client/fs/lock/lockstate.h"
#include "client/fs/order.h"
#include "client/fs/privs.h"

#include <unistd.h>

enum {
	LIVE_RETRIES = 3,
	ZERO_AT_ONCE = 4096, /* bytes; they cannot span more extents than a server frees at once */
};

static bool exceeds_max_size(uint64_t off, uint64_t len)
{
	return off > CFS_FILE_SIZE_MAX || len > CFS_FILE_SIZE_MAX - off;
}

int64_t cfs_fs_read(struct cfs_op *op, struct cfs_fh *fh, void *buf, size_t size, uint64_t off,
		    bool direct)
{
	struct cfs_pass *pass = cfs_data_pass(fh->i->data);
	int64_t n = 0;

	/* If the session's deadline passed during the read, the bytes may be stale. */
	for (int i = 0; i < LIVE_RETRIES; i++) {
		const int err = cfs_op_errno(cfs_client_await_session(op->c, fh->i->ino));

		if (err)
			return -err;
		n = pass ? cfs_pass_read(pass, buf, size, off) :
			   (direct ? cfs_data_read_direct : cfs_data_read)(fh->i->data, buf, size,
									   off);
		if (cfs_client_live(op->c, fh->i->ino))
			break;
	}
	if (cfs_lockstate_revoked(op->c, fh))
		return -EIO;
	return n < 0 ? -cfs_op_errno((int)n) : n;
}

int cfs_fs_admit_write(struct cfs_op *op, struct cfs_fh *fh, struct cfs_io *io)
{
	int err = cfs_op_use(op, fh);

	if (!fh->opener.account) /* it was opened before a takeover */
		cfs_data_adopt_payer(fh->i->data);
	if (!err && exceeds_max_size(io->off, io->size))
		err = EFBIG;
	if (err || io->how & CFS_DATA_MAPPED)
		return err;
	if (!(fh->flags & O_APPEND))
		err = cfs_order_write(op, fh->i, io);
	if (err)
		return err;
	/* Nobody caches the attributes of a file that is written through. */
	if (io->unprivileged && cfs_data_is_contended(fh->i->data))
		io->how |= CFS_DATA_KILLPRIV;
	return cfs_privs_write(op, fh, io->unprivileged, io->how & CFS_DATA_KILLPRIV);
}

int64_t cfs_fs_store(struct cfs_inode *inode, const struct cfs_io *io, unsigned how)
{
	struct cfs_pass *pass = cfs_data_pass(inode->data);

	if (!pass)
		return cfs_data_write_payload(inode->data, io->payload, io->size, io->off,
					      io->how | how);
	return cfs_pass_write(pass, io->payload->bytes, io->size, io->off);
}

int64_t cfs_fs_write(struct cfs_op *op, struct cfs_fh *fh, const struct cfs_io *io)
{
	struct cfs_io admitted = *io;
	const int err = cfs_fs_admit_write(op, fh, &admitted);
	const int64_t n = err ? -err : cfs_fs_store(fh->i, &admitted, 0);

	if (n > 0 && io->how & CFS_DATA_MAPPED)
		cfs_data_note_mapped_write(fh->i->data);
	return n < 0 && !err ? -cfs_op_errno((int)n) : n;
}

int cfs_fs_written(struct cfs_op *op, struct cfs_fh *fh, bool sync, uint32_t loss_mark)
{
	struct cfs_data *d = fh->i->data;
	int err = cfs_data_pass(d) ? 0 : cfs_op_settle(op, d, loss_mark);

	if (!err && sync)
		err = cfs_op_errno(cfs_data_fsync(d));
	if (!err && sync)
		err = cfs_op_errno(cfs_data_lost_since(d, loss_mark));
	/* The commit does not wait for operations on another shard that is down. */
	if (!err && sync)
		err = cfs_op_errno(cfs_intents_wait(op->c));
	/* The commit has waited for the file's creation, and cannot tell its loss from an unlink. */
	return !err && sync && cfs_intents_report_loss(op->c, &fh->intents_seen) ? EIO : err;
}

static int fallocate_call(struct cfs_op *op, struct cfs_data *d,
			  const struct cfs_fallocate_req *body)
{
	struct cfs_attr_rep rep;
	struct cfs_op_req r = { .opcode = CFS_OP_FALLOCATE,
				.mutating = true,
				.fixed = body,
				.fixed_len = sizeof(*body),
				.rep = &rep,
				.rep_max = sizeof(rep) };
	const int rc = cfs_op_call_want(op, &r, sizeof(rep));
	struct cfs_ttl ttl;

	if (rc)
		return rc;
	cfs_data_changed(d, cfs_le64_to_cpu(body->off), cfs_le64_to_cpu(body->len), &rep.attr);
	if (cfs_le32_to_cpu(body->mode) & (FALLOC_FL_PUNCH_HOLE | FALLOC_FL_ZERO_RANGE))
		cfs_data_pages_erased(d, cfs_le64_to_cpu(body->off), cfs_le64_to_cpu(body->len));
	ttl = cfs_op_ttl(op->c, cfs_attr_ino(&rep.attr));
	cfs_op_changed_attr(op->c, &rep.attr, cfs_le32_to_cpu(rep.valid), r.break_gen, &ttl);
	return 0;
}

int cfs_fs_fallocate(struct cfs_op *op, struct cfs_fh *fh, int mode, off_t off, off_t len)
{
	const bool unprivileged = cfs_front(op->c)->unprivileged(op);
	struct cfs_data *d = fh->i->data;
	struct cfs_fallocate_req body = {
		.ino = cfs_cpu_to_le64(fh->i->ino),
		.off = cfs_cpu_to_le64((uint64_t)off),
		.len = cfs_cpu_to_le64((uint64_t)len),
		.mode = cfs_cpu_to_le32((uint32_t)mode),
		.flags = cfs_cpu_to_le32(unprivileged ? CFS_SA_KILLPRIV : 0),
	};
	int rc = cfs_op_use(op, fh);

	if (rc)
		return rc;
	if (off < 0 || len <= 0)
		return EINVAL;
	if (exceeds_max_size((uint64_t)off, (uint64_t)len))
		return EFBIG;
	if (cfs_data_pass(d))
		return cfs_op_errno(
			cfs_pass_fallocate(cfs_data_pass(d), mode, (uint64_t)off, (uint64_t)len));
	if (mode & (FALLOC_FL_PUNCH_HOLE | FALLOC_FL_ZERO_RANGE))
		rc = cfs_order_overwrite(op, d, fh->i->ino, (uint64_t)off);
	if (!rc)
		rc = cfs_privs_clear(op, fh->i->ino, unprivileged);
	if (!rc)
		rc = mode & FALLOC_FL_PUNCH_HOLE ?
			     cfs_data_flush_range(d, (uint64_t)off, (uint64_t)len) :
			     cfs_data_prepare_reservation(d, (uint64_t)(off + len));
	if (!rc)
		rc = fallocate_call(op, d, &body);
	/* Zeroing thousands of extents leaves a hole, which a second request reserves. */
	if (!rc && (mode & FALLOC_FL_ZERO_RANGE) && len > ZERO_AT_ONCE) {
		body.mode = cfs_cpu_to_le32(FALLOC_FL_KEEP_SIZE);
		rc = fallocate_call(op, d, &body);
	}
	cfs_statfs_expire(op->c); /* df shows the reservation at once */
	return cfs_op_errno(rc);
}

int64_t cfs_fs_copy(struct cfs_op *op, struct cfs_fh *in, uint64_t in_off, struct cfs_fh *out,
		    uint64_t out_off, uint64_t len)
{
	const bool unprivileged = cfs_front(op->c)->unprivileged(op);
	struct cfs_data *src = in->i->data, *dst = out->i->data;
	const struct cfs_copy_req body = {
		.src = cfs_cpu_to_le64(in->i->ino),
		.src_off = cfs_cpu_to_le64(in_off),
		.dst = cfs_cpu_to_le64(out->i->ino),
		.dst_off = cfs_cpu_to_le64(out_off),
		.len = cfs_cpu_to_le64(len),
		.flags = cfs_cpu_to_le32(unprivileged ? CFS_COPY_KILLPRIV : 0),
	};
	struct cfs_copy_rep rep;
	struct cfs_op_req r = { .opcode = CFS_OP_COPY,
				.mutating = true,
				.fixed = &body,
				.fixed_len = sizeof(body),
				.rep = &rep,
				.rep_max = sizeof(rep) };
	int rc;

	if (cfs_op_use(op, in) || cfs_op_use(op, out))
		return -EIO;
	if (exceeds_max_size(out_off, len))
		return -EFBIG;
	if (cfs_shard_of(in->i->ino) != cfs_shard_of(out->i->ino))
		return -EXDEV;
	if (cfs_data_pass(src) || cfs_data_pass(dst))
		return -EOPNOTSUPP; /* the server has none of the data, so the caller copies it */
	if (!len)
		return 0;
	rc = cfs_order_overwrite(op, dst, out->i->ino, out_off);
	if (!rc)
		rc = cfs_privs_clear(op, out->i->ino, unprivileged);
	if (!rc)
		rc = cfs_data_flush_range(src, in_off, len);
	if (!rc)
		rc = cfs_data_flush_range(dst, out_off, len);
	if (!rc)
		rc = cfs_op_call_want(op, &r, sizeof(rep));
	if (rc)
		return -cfs_op_errno(rc);
	cfs_data_changed(dst, out_off, cfs_le64_to_cpu(rep.copied), &rep.attr);
	cfs_data_pages_erased(dst, out_off, cfs_le64_to_cpu(rep.copied));
	cfs_client_note(op->c, CFS_BRK_ATTR, 0, out->i->ino, NULL, 0);
	cfs_dcache_drop_attr(op->c->dcache, out->i->ino);
	return (int64_t)cfs_le64_to_cpu(rep.copied);
}

int64_t cfs_fs_seek(struct cfs_op *op, struct cfs_fh *fh, off_t off, int whence)
{
	const struct cfs_seek_req body = { .ino = cfs_cpu_to_le64(fh->i->ino),
					   .off = cfs_cpu_to_le64((uint64_t)off),
					   .whence = cfs_cpu_to_le32((uint32_t)whence) };
	cfs_le64 pos = 0;
	struct cfs_op_req r = { .opcode = CFS_OP_SEEK,
				.fixed = &body,
				.fixed_len = sizeof(body),
				.rep = &pos,
				.rep_max = sizeof(pos) };
	struct cfs_pass *pass = cfs_data_pass(fh->i->data);
	int rc = cfs_op_use(op, fh);

	if (rc)
		return -rc;
	if (whence != SEEK_DATA && whence != SEEK_HOLE)
		return -EINVAL;
	if (off < 0)
		return -ENXIO;
	if (pass)
		return cfs_pass_seek(pass, (uint64_t)off, whence);
	rc = cfs_data_flush(fh->i->data);
	if (!rc)
		rc = cfs_data_recall_writers(fh->i->data);
	if (!rc)
		rc = cfs_op_call_cached(op, &r, sizeof(pos));
	return rc ? -cfs_op_errno(rc) : (int64_t)cfs_le64_to_cpu(pos);
}
