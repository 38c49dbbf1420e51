// SPDX-License-Identifier: MIT
/*
 * fuse_ops.c - the table of handlers, and what is negotiated with the kernel.
 */
#include "client/fuse/ops/fuse_ops.h"

#include "base/log.h"
#include "client/fuse/adapter.h"
#include "uapi/fuse_new.h"

static void want(struct fuse_conn_info *conn, uint64_t flag, const char *name, bool needed)
{
	if (fuse_set_feature_flag(conn, flag))
		cfs_debug("kernel has %s", name);
	else if (needed)
		cfs_warn("this kernel lacks FUSE_%s: semantics suffer", name);
	else
		cfs_info("this kernel lacks FUSE_%s", name);
}

static void op_init(void *userdata, struct fuse_conn_info *conn)
{
	struct cfs_client *c = userdata;
	struct cfs_thread *t = cfs_thread_self(c);
	struct cfs_tier_env env = { .minor = conn->proto_minor };

	if (!cfs_tier_env_parse(t->in, t->in_len, &env))
		cfs_warn("the kernel's INIT is not understood: fast paths stay off");
	cfs_tiers_probe(c, &env);
	/* then only requests that make an inode say whose they are */
	c->kernel->init_flags = env.flags & FUSE_ALLOW_IDMAP;
#define WANT(flag, needed) want(conn, FUSE_CAP_##flag, #flag, needed)
	WANT(ASYNC_READ, false);
	if (c->o.local_posix)
		fuse_unset_feature_flag(conn, FUSE_CAP_POSIX_LOCKS);
	else
		WANT(POSIX_LOCKS, true);
	if (c->o.local_flock)
		fuse_unset_feature_flag(conn, FUSE_CAP_FLOCK_LOCKS);
	else
		WANT(FLOCK_LOCKS, true);
	WANT(ATOMIC_O_TRUNC, true);
	WANT(EXPORT_SUPPORT, false);
	WANT(DONT_MASK, true);
	WANT(POSIX_ACL, true);
	/* the data path drops pages itself; the kernel, going by mtime, would drop those that are just being written */
	fuse_unset_feature_flag(conn, FUSE_CAP_AUTO_INVAL_DATA);
	/* It must drop them when a reply changes the size, which can zero valid bytes: size_replies.h. */
	fuse_unset_feature_flag(conn, FUSE_CAP_EXPLICIT_INVAL_DATA);
	WANT(READDIRPLUS, false);
	/* The kernel would guess from lookups during the listing, but du(1) and find(1) list first. */
	fuse_unset_feature_flag(conn, FUSE_CAP_READDIRPLUS_AUTO);
	WANT(PARALLEL_DIROPS, false);
	WANT(HANDLE_KILLPRIV_V2, true);
	WANT(SETXATTR_EXT, false);
	WANT(CACHE_SYMLINKS, false);
	WANT(DIRECT_IO_ALLOW_MMAP, false);
	WANT(IOCTL_DIR, false);
#undef WANT
	c->kernel->setxattr_ext = fuse_get_feature_flag(conn, FUSE_CAP_SETXATTR_EXT);
	c->kernel->drops_for_direct_write = conn->capable_ext & FUSE_CAP_DIRECT_IO_ALLOW_MMAP;
	fuse_unset_feature_flag(conn, FUSE_CAP_WRITEBACK_CACHE);
	fuse_unset_feature_flag(conn, FUSE_CAP_OVER_IO_URING);
	fuse_unset_feature_flag(conn, FUSE_CAP_PASSTHROUGH);
	conn->max_backing_stack_depth = FUSE_BACKING_STACKED_UNDER;	/* an overlay on top of us stays possible */
	if (cfs_tier_ready(c, CFS_TIER_PASSTHROUGH))
		want(conn, FUSE_CAP_PASSTHROUGH, "PASSTHROUGH", true);
	if (c->o.cache_none) {
		fuse_unset_feature_flag(conn, FUSE_CAP_CACHE_SYMLINKS);
		fuse_unset_feature_flag(conn, FUSE_CAP_READDIRPLUS);
	}
	conn->max_write = CFS_IO_MAX;
	conn->max_readahead = 16u << 20;
	conn->max_background = cfs_sizing_background(&c->sizing);
	conn->congestion_threshold = conn->max_background / 4 * 3;
	conn->time_gran = 1;
	cfs_info("kernel speaks FUSE %u.%u", conn->proto_major, conn->proto_minor);
	c->kernel->agreed = true;
}

void cfs_fuse_ops(struct fuse_lowlevel_ops *ret_ops)
{
	*ret_ops = (struct fuse_lowlevel_ops){ .init = op_init };
	cfs_fuse_name_ops(ret_ops);
	cfs_fuse_attr_ops(ret_ops);
	cfs_fuse_dir_ops(ret_ops);
	cfs_fuse_open_ops(ret_ops);
	cfs_fuse_read_ops(ret_ops);
	cfs_fuse_write_ops(ret_ops);
	cfs_fuse_io_ops(ret_ops);
	cfs_fuse_lock_ops(ret_ops);
	cfs_fuse_ioctl_ops(ret_ops);
}
