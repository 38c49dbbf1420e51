// SPDX-License-Identifier: MIT
/* hidden_root.c - see hidden_root.h. */
#include "client/fuse/hidden_root.h"

#include "client/core/client.h"
#include "client/fuse/kernel.h"

#include <claudefs/root_node.h>
#include <errno.h>
#include <linux/fuse.h>
#include <sys/stat.h>

static enum cfs_root_state state_of(const struct cfs_client *c)
{
	return __atomic_load_n(&c->kernel->root, __ATOMIC_ACQUIRE);
}

void cfs_root_set_state(struct cfs_client *c, enum cfs_root_state state)
{
	__atomic_store_n(&c->kernel->root, state, __ATOMIC_RELEASE);
}

bool cfs_root_is_plain(const struct cfs_client *c)
{
	return state_of(c) == CFS_ROOT_PLAIN;
}

bool cfs_root_is_served(const struct cfs_client *c)
{
	return state_of(c) != CFS_ROOT_UNATTACHED;
}

uint64_t cfs_node_of_ino(const struct cfs_client *c, uint64_t ino)
{
	return ino == CFS_INO_ROOT && !cfs_root_is_plain(c) ? CFS_ROOT_NODE : ino;
}

uint64_t cfs_ino_of_node(const struct cfs_client *c, uint64_t node)
{
	return node == CFS_ROOT_NODE && !cfs_root_is_plain(c) ? CFS_INO_ROOT : node;
}

bool cfs_hidden_root_translate(const struct cfs_client *c, struct fuse_in_header *in)
{
	if (in->nodeid != FUSE_ROOT_ID || cfs_root_is_plain(c)) {
		in->nodeid = cfs_ino_of_node(c, in->nodeid);
		return false;
	}
	switch (in->opcode) {
	case FUSE_STATFS:
	case FUSE_SYNCFS:
	case FUSE_FORGET:
		return false;
	case FUSE_GETXATTR: /* SELinux may read a label during mount(2). */
		return state_of(c) == CFS_ROOT_HIDDEN;
	default:
		return true;
	}
}

void cfs_hidden_root_serve(struct cfs_client *c, const struct fuse_in_header *in,
			   cfs_hidden_root_reply_fn *reply)
{
	/* These have no timeout, so the kernel fetches the real ones before it uses the child. */
	const struct fuse_attr attr = { .ino = CFS_INO_ROOT, .mode = S_IFDIR | 0100, .nlink = 2 };
	struct fuse_entry_out child = { .nodeid = CFS_ROOT_NODE,
					.entry_valid = UINT32_MAX,
					.attr = attr };
	struct fuse_attr_out own = { .attr = attr };
	const bool reachable = state_of(c) == CFS_ROOT_UNATTACHED;

	if (reachable && in->opcode == FUSE_LOOKUP) {
		/* The kernel decides by these while invalidations overtake its GETATTR requests. */
		child.attr.mode = c->kernel->root_permissions.mode;
		child.attr.uid = c->kernel->root_permissions.uid;
		child.attr.gid = c->kernel->root_permissions.gid;
		reply(c, in, 0, &child, sizeof(child));
	} else if (reachable && in->opcode == FUSE_GETATTR) {
		reply(c, in, 0, &own, sizeof(own));
	} else {
		reply(c, in, ESTALE, NULL, 0);
	}
}
