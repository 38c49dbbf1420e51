// SPDX-License-Identifier: MIT
/*
 * op_volume.c - see op_volume.h.
 *
 * The kernel checks nothing for these ioctls, so no inode number or credential is taken from the
 * caller. A second inode is named by a token. Tokens are signed instead of stored, so that no user
 * can exhaust them.
 */
#include "client/fuse/ops/op_volume.h"

#include "claudefs/ioctl.h"
#include "client/fs/volume.h"
#include "client/fuse/adapter.h"
#include "client/fuse/caller/caller.h"
#include "client/fuse/caller/mounts.h"
#include "client/fuse/snapshot/frozen.h"

#include <gnutls/crypto.h>
#include <linux/capability.h>
#include <sys/random.h>

#define TOKEN_NS (60 * CFS_NSEC_PER_SEC)
#define NOBODY 65534u

static pthread_once_t key_once = PTHREAD_ONCE_INIT;
static uint8_t key[32];
static bool has_key;

static void make_key(void)
{
	has_key = !getentropy(key, sizeof(key));
}

/* The generation is signed too, because the inode numbers of snapshots are reused. */
static int sign(struct cfs_op *op, struct cfs_ioc_token *token)
{
	struct cfs_attr attr;
	const int err = cfs_op_getattr(op, token->ino, &attr);

	if (err)
		return err;
	const uint64_t text[] = { token->ino, token->expires_ns, cfs_le64_to_cpu(attr.gen) };

	pthread_once(&key_once, make_key);
	if (!has_key || gnutls_hmac_fast(GNUTLS_MAC_SHA256, key, sizeof(key), text, sizeof(text),
					 token->signature))
		return EIO;
	return 0;
}

static int verify(struct cfs_op *op, const struct cfs_ioc_token *token)
{
	struct cfs_ioc_token expected = *token;
	const int err = sign(op, &expected);

	if (err == EINTR || err == ETIMEDOUT)
		return err;
	if (err || gnutls_memcmp(&expected, token, sizeof(expected)) ||
	    cfs_boot_ns() > token->expires_ns)
		return EKEYEXPIRED;
	return 0;
}

static void reply(struct cfs_op *op, int err, const void *out, size_t size)
{
	if (err) {
		cfs_fuse_status(op, err);
		return;
	}
	cfs_op_finish(op);
	fuse_reply_ioctl(cfs_fuse_req(op), 0, out, size);
	cfs_op_end(op);
}

void cfs_fuse_token(struct cfs_op *op, uint64_t ino)
{
	struct cfs_ioc_token token = { .ino = ino, .expires_ns = cfs_boot_ns() + TOKEN_NS };
	const int err = sign(op, &token);

	reply(op, err, &token, sizeof(token));
}

/* What `cp -a` and `rm -r` need for the files of other users. */
static bool is_privileged(uint32_t tid)
{
	static const unsigned needed[] = { CAP_DAC_OVERRIDE, CAP_FOWNER, CAP_CHOWN, CAP_FSETID,
					   CAP_MKNOD };

	for (size_t i = 0; i < CFS_ARRAY_SIZE(needed); i++)
		if (!cfs_caller_capable(tid, needed[i]))
			return false;
	return true;
}

/* The request has no ids on kernels that support ID-mapped mounts, so proc(5) supplies them. */
static int identify(const struct cfs_op *op, const struct cfs_volume_req *req,
		    uint32_t groups[CFS_VOLUME_GROUPS_MAX], struct cfs_volume_caller *ret_caller)
{
	const int n_groups = cfs_caller_groups(op->tid, groups, CFS_VOLUME_GROUPS_MAX);
	const unsigned mount = cfs_mounts_ioctl_flags(op->c, op->tid, cfs_le64_to_cpu(req->ino));

	if (n_groups < 0)
		return -n_groups;
	if (mount & CFS_MOUNT_ID_MAPPED ||
	    !cfs_caller_ids(op->tid, &ret_caller->uid, &ret_caller->gid))
		return ESRCH;
	if (mount & CFS_MOUNT_READ_ONLY && cfs_volume_is_control(req))
		return EROFS;
	ret_caller->groups = groups;
	ret_caller->n_groups = (uint32_t)n_groups;
	ret_caller->flags = (is_privileged(op->tid) ? CFS_VOLUME_PRIVILEGED : 0) |
			    (cfs_caller_capable(op->tid, CAP_SYS_ADMIN) ? CFS_VOLUME_ADMIN : 0);
	return 0;
}

/* Replaces the request in @io by its reply. */
static int serve(struct cfs_op *op, uint64_t dir, struct cfs_ioc_volume *io)
{
	struct cfs_volume_caller caller = { .uid = NOBODY, .gid = NOBODY };
	uint32_t groups[CFS_VOLUME_GROUPS_MAX];
	struct cfs_volume_req req;
	struct iovec answer;
	int err = 0;

	memcpy(&req, io->bytes, sizeof(req));
	if (io->flags & ~CFS_IOC_VOLUME_FLUSH || req.n_groups || io->len > sizeof(io->bytes) ||
	    io->len != sizeof(req) + (uint64_t)cfs_le32_to_cpu(req.name_len))
		return EINVAL;
	req.ino = cfs_cpu_to_le64(dir);
	req.source = cfs_cpu_to_le64(io->source.ino);
	if (cfs_le32_to_cpu(req.action) != CFS_QUERY_TOTALS)
		err = identify(op, &req, groups, &caller);
	if (!err && io->source.ino)
		err = verify(op, &io->source);
	if (!err && io->flags & CFS_IOC_VOLUME_FLUSH)
		err = cfs_fs_volume_flush(op);
	if (!err)
		err = cfs_fs_volume(op, &caller, &req, (const char *)io->bytes + sizeof(req),
				    &answer);
	if (err || answer.iov_len > sizeof(io->bytes))
		return err ? err : EPROTO;
	memcpy(io->bytes, answer.iov_base, answer.iov_len);
	io->len = (uint32_t)answer.iov_len;
	return 0;
}

void cfs_fuse_volume(struct cfs_op *op, uint64_t dir, const void *in, size_t in_size)
{
	struct cfs_ioc_volume io;
	int err;

	if (in_size != sizeof(io)) {
		cfs_fuse_status(op, EINVAL);
		return;
	}
	memcpy(&io, in, sizeof(io));
	err = cfs_frozen_check(op, dir, serve(op, dir, &io));
	reply(op, err, &io, offsetof(struct cfs_ioc_volume, bytes) + io.len);
}
