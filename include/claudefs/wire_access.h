/* SPDX-License-Identifier: MIT */
/*
 * wire_access.h - ACCESS, with which a server asks the leader about a client's object request.
 *
 * The reply has no body. Its status is 0; CFS_E_BADSESSION if the session is not the principal's;
 * CFS_E_NOOBJECT if the client may not read the object; or CFS_E_GRACE if there is no answer now.
 */
#ifndef CLAUDEFS_WIRE_ACCESS_H
#define CLAUDEFS_WIRE_ACCESS_H

#include <claudefs/wire.h>

#define CFS_ACCESS_DIR_BYTES 240u
#define CFS_ACCESS_ROOT_SQUASH 1u

struct cfs_access_req {
	cfs_le64 session;
	cfs_le64 principal;
	struct cfs_file_pos pos; /* ino 0: only the session is checked */
	struct cfs_oid oid; /* as in extents, without a fragment number */
	cfs_le32 flags; /* CFS_ACCESS_* */
	cfs_le32 pad;
	char dir[CFS_ACCESS_DIR_BYTES]; /* that the client is confined to, or empty; NUL-terminated */
};
_Static_assert(sizeof(struct cfs_access_req) == 296, "cfs_access_req");

#endif
