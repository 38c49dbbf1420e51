/* SPDX-License-Identifier: MIT */
/*
 * garbage.c - which of some stored objects belongs to nothing: what a client wrote and never committed before its
 * session ended.
 *
 * An object is named by the session that wrote it, and only that session ever brings it into a file. So once the
 * session has ended, an object that no extent refers to in one consistent view of the state never will be: extents are copied
 * from extents. The same holds for what a leader wrote itself, once there is another mover (relocate.c). Objects on the DEAD list are waited for by readers, and deleted from there.
 */
#include "server/meta/meta_i.h"

uint64_t cfs_meta_sessions_ended(struct cfs_meta *m)
{
	return m->st.next_session - m->st.sessions;
}

bool cfs_meta_may_commit(struct cfs_meta *m, const struct cfs_oid *oid)
{
	uint64_t owner = cfs_le64_to_cpu(oid->owner);

	/* a session that this replica has not heard of may live, too */
	return owner != CFS_OID_OWNER_META &&
	       (owner >= m->st.next_session || owner == cfs_meta_mover(m) || cfs_meta_session_exists(m, owner));
}
