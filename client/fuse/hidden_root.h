/* SPDX-License-Identifier: MIT */
/*
 * hidden_root.h - the node IDs of a mount whose FUSE root is hidden.
 *
 * The kernel never caches the ACL of a FUSE root, and asks for it in each path walk of anybody but
 * its owner. So the root directory is the only child of an otherwise unused FUSE root, and that
 * child is attached to the mount point (client/mount/attach/unattached.h). Thread-safe.
 */
#ifndef CFS_CLIENT_FUSE_HIDDEN_ROOT_H
#define CFS_CLIENT_FUSE_HIDDEN_ROOT_H

#include <stdbool.h>
#include <stdint.h>

struct cfs_client;
struct fuse_in_header;

enum cfs_root_state {
	CFS_ROOT_PLAIN, /* the FUSE root is the root directory */
	CFS_ROOT_UNATTACHED, /* only this process can reach the mount, and looks up the child */
	CFS_ROOT_HIDDEN, /* only a file handle can name the FUSE root, and it is stale */
};

/* Those of the root directory when it is mounted. */
struct cfs_root_permissions {
	uint32_t mode, uid, gid;
};

void cfs_root_set_state(struct cfs_client *c, enum cfs_root_state state);
bool cfs_root_is_plain(const struct cfs_client *c);
/* Whether other processes can reach the mount. */
bool cfs_root_is_served(const struct cfs_client *c);

uint64_t cfs_node_of_ino(const struct cfs_client *c, uint64_t ino);
uint64_t cfs_ino_of_node(const struct cfs_client *c, uint64_t node);

/*
 * Replaces the request's node ID with an inode number. Returns true if the request is for the
 * hidden root, and must go to cfs_hidden_root_serve() instead of a handler.
 */
bool cfs_hidden_root_translate(const struct cfs_client *c, struct fuse_in_header *in);

typedef void cfs_hidden_root_reply_fn(struct cfs_client *c, const struct fuse_in_header *in,
				      int err, void *body, uint32_t len);
/* Calls @reply once. */
void cfs_hidden_root_serve(struct cfs_client *c, const struct fuse_in_header *in,
			   cfs_hidden_root_reply_fn *reply);

#endif
