/* SPDX-License-Identifier: MIT */
/*
 * access.h - the leader's authorisation of requests by certificate (docs/guide/security.md).
 *
 *   access.c   sessions and their principals, read-only clients, leases, objects
 *   confine.c  clients that are confined to a directory
 *   squash.c   clients that may not act as root
 *
 * A request is judged on arrival, and may be rewritten before anything else sees it. A body that is
 * too short to judge is left for its decoder to refuse.
 */
#ifndef CFS_SERVER_LEADER_ADMIT_ACCESS_H
#define CFS_SERVER_LEADER_ADMIT_ACCESS_H

#include "server/leader/admit/admit.h"

/* A request of a restricted session. */
struct access_request {
	struct cfs_shard *s;
	struct shard_sess *sess;
	enum cfs_opcode opcode;
	uint8_t *body; /* a copy, 8-byte aligned */
	uint32_t len;
};

/* Replaces the inode number at this offset of the body by one that no inode ever has. */
static inline void access_hide(const struct access_request *r, size_t at)
{
	memset(r->body + at, 0xff, sizeof(cfs_le64));
}

/* The session, if it exists and the connection may act in it. */
struct shard_sess *access_session(struct cfs_shard *s, const struct shard_conn *c, uint64_t id);
/* Returns 0 or the status to refuse with. May point msg->body to a rewritten copy in s->in. */
uint32_t access_admit(struct cfs_shard *s, const struct shard_conn *c, struct cfs_msg *msg);
/* The strongest lease that a session may reclaim, or -1 if it may not know of the inode. */
int access_lease_max(struct cfs_shard *s, struct shard_sess *sess, const struct cfs_attr *attr);

uint32_t confine_admit(const struct access_request *r);
/* True for every inode if the session is not confined. */
bool confine_covers(struct cfs_shard *s, struct shard_sess *sess, uint64_t ino);
/* Whether a target may serve the file's objects to a client that is confined to @dir: 0 or a status. */
uint32_t confine_admit_object(struct cfs_shard *s, struct shard_sess *sess, const char *dir,
			      uint64_t ino);
/*
 * The reply in s->out names inodes that the client will ask about. Returns CFS_E_GRACE while any
 * of them is a hard link that must first be recorded, and otherwise 0.
 */
uint32_t confine_record_links(struct cfs_shard *s, const struct shard_sess *sess,
			      const struct cfs_msg *msg);

uint32_t squash_admit(const struct access_request *r);
/* Judges a change of an inode again, because it may have waited behind a chown or chmod. */
uint32_t squash_readmit(struct cfs_shard *s, struct shard_op *op);
/* Adds the exclusive lease of a squashed session to the recalls, if @op may end its right to it. */
void squash_recall_writer(struct cfs_shard *s, const struct shard_op *op, struct cfs_footprint *fp);
/* Whether some user other than root has that permission. Both overwrite s->out. */
bool squash_may_read(struct cfs_shard *s, const struct cfs_attr *attr);
/* Whether @dir is a sticky directory of root. An error counts as yes. */
bool squash_protects_entries(struct cfs_shard *s, uint64_t dir);
bool squash_may_write(struct cfs_shard *s, const struct cfs_attr *attr);

#endif
