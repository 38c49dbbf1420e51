/* SPDX-License-Identifier: MIT */
/*
 * wire_owner.h - a change that only an inode's owner may make.
 *
 * The client checks its caller before it sends the request, which can then wait behind a chown. So
 * the request names the owner that it was checked against.
 */
#ifndef CLAUDEFS_WIRE_OWNER_H
#define CLAUDEFS_WIRE_OWNER_H

#include <claudefs/wire.h>

#define CFS_FEAT_IF_OWNER (1ull << 36)

/*
 * May end the body of SETATTR and SETXATTR, and is not logged. The request fails with EOWNERDEAD if
 * the inode has another owner. A server without CFS_FEAT_IF_OWNER answers CFS_E_PROTO.
 */
struct cfs_if_owner {
	cfs_le32 uid;
	cfs_le32 pad;
};
_Static_assert(sizeof(struct cfs_if_owner) == 8, "cfs_if_owner");

#endif
