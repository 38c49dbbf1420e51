/* SPDX-License-Identifier: MIT */
/* recall.h - asks sessions to give up leases. serve/answer.c takes their answers. */
#ifndef CFS_SERVER_LEADER_LEASE_RECALL_H
#define CFS_SERVER_LEADER_LEASE_RECALL_H

#include "server/leader/session/session.h"

/* One CB_BREAK or CB_ASK to one session. */
struct shard_brk {
	struct cfs_hnode node; /* by tag */
	struct cfs_list sess_link, op_link;
	struct shard_sess *sess;
	struct shard_op *op; /* NULL if no request waits for it */
	uint64_t tag;
	uint64_t sent_ns;
	uint64_t stale_ns; /* If it is unanswered after this time, heartbeats renew nothing. */
	uint64_t wanted_until_ns; /* of a trim: a request that lacks its room is being repeated */
	bool sent; /* on the present callback connection */
	bool data; /* Its holder may write data back before it answers. */
	bool trim; /* It asks for an allowance. Requests wait for it, although `op` is NULL. */
	bool ranges; /* It has CFS_BRK_RANGES, and is awaited in the same way. */
	bool shed; /* Its items have CFS_BRK_SHED. */
	bool shared; /* Other requests wait for it instead of repeating it (crowd.h). */
	bool slow; /* A warning has said so. */
	uint64_t ask_ino; /* not 0 for an ASK */
	uint32_t n;
	uint32_t cur; /* while it is built: the footprint's item that its last one stands for */
	uint32_t names_len;
	char *names;
	struct cfs_break_item items[CFS_BREAK_MAX]; /* as on the wire */
};

static inline uint32_t lease_held(struct cfs_shard *s, struct shard_sess *sess, uint64_t ino)
{
	return cfs_lease_mode(cfs_lease_get(&s->leases, &sess->leases, ino));
}

static inline bool lease_may_be_dirty(const struct cfs_lease *l)
{
	return l && l->mode == CFS_LEASE_EXCL && !l->clean;
}

/* ---- break.c. The int functions return 0 or -errno ---- */

struct shard_brk *brk_find(struct cfs_shard *s, uint64_t tag);
void brk_free(struct cfs_shard *s, struct shard_brk *b);
/* Whether the request removes or replaces the entry of a directory. */
bool break_takes_dir(const struct cfs_footprint *fp);
/* What a recall with these flags changes of a directory, as enum cfs_dir_part. */
unsigned break_changed_parts(const struct shard_op *op, const struct cfs_fp_break *fb,
			     const struct cfs_lease_obj *obj, uint32_t flags);
int break_footprint(struct cfs_shard *s, struct shard_op *op, const struct cfs_footprint *fp);
int break_item(struct cfs_shard *s, struct shard_op *op, unsigned i, const struct cfs_fp_break *b);
/* Adds an item for each holder that collects, as break_item() does. DATA leaves the shared lease. */
int break_collectors(struct cfs_shard *s, struct shard_op *op, unsigned i,
		     struct cfs_lease_obj *obj, uint32_t flags);
void break_send_built(struct cfs_shard *s, struct shard_op *op);
/* Asks @to for its locks on an inode, and for its lock lease. */
int break_locks(struct cfs_shard *s, struct shard_op *op, struct shard_sess *to, uint64_t ino,
		uint32_t flags);
int break_delegation(struct cfs_shard *s, struct shard_op *op, struct cfs_lease *l);
int break_ranges(struct cfs_shard *s, struct shard_sess *to, uint64_t ino);
/* Ends the other sessions' leases on @dir that have not fetched its attributes since a storm. */
void break_idle_holders(struct cfs_shard *s, const struct shard_sess *sess,
			struct cfs_lease_obj *dir);
/* Ends up to CFS_BREAK_MAX leases of @to, for which no request waits. @flags: CFS_BRK_SHED or 0. */
int break_shed(struct cfs_shard *s, struct shard_sess *to, struct cfs_lease *const *leases,
	       unsigned n, uint32_t flags);
int ask_send(struct cfs_shard *s, struct shard_op *op, struct shard_sess *to, uint64_t ino);
/* Returns the question's tag, or 0. */
uint64_t trim_send(struct cfs_shard *s, struct shard_sess *to, uint64_t ino);
/* That question, if it is still open, counts as awaited until then. */
void trim_want(struct cfs_shard *s, uint64_t tag, uint64_t until_ns);
bool break_is_awaited(const struct cfs_shard *s, const struct shard_brk *b);
void break_resend(struct cfs_shard *s, struct shard_sess *sess, bool all);
void break_drop_op(struct cfs_shard *s, struct shard_op *op);
void break_alive(struct cfs_shard *s, struct shard_sess *sess);

/* Ends a step that has sent recalls, and has returned @rc. */
static inline enum verdict break_await(struct cfs_shard *s, struct shard_op *op, int rc)
{
	if (rc)
		return VERDICT_RETRY;
	return op->pending ? request_park(s, op, WAIT_RECALL, NULL) : VERDICT_NEXT;
}

/* ---- suspect.c: leases that may cover wrong replies ---- */

void suspect_tick(struct cfs_shard *s);
/* Recalls the next few of the session's suspect leases. */
void suspect_recall(struct cfs_shard *s, struct shard_sess *sess);

/* ---- share.c: each session's share of the lease table ---- */

/* Recalls some of what the session holds beyond its share, if the table is crowded. */
void share_enforce(struct cfs_shard *s, struct shard_sess *sess);
void share_answered(struct cfs_shard *s, struct shard_sess *sess, uint64_t freed);
/* Whether the session gets no further lease that it has not asked for. */
bool share_is_exhausted(struct cfs_shard *s, const struct shard_sess *sess);
/* Whether an OPEN or create that needs a new record should be repeated after those recalls. */
bool share_delays_open(struct cfs_shard *s, struct shard_sess *sess);

/* ---- doubt.c ---- */

/* Has revoke_due() examine the session's recalls at the end of this event, if it is silent. */
void revoke_schedule(struct cfs_shard *s, struct shard_sess *sess);
/* True if @op is a cut that goes on without this silent session's data, and is now marked. */
bool revoke_spares(struct shard_op *op, const struct shard_sess *holder);
bool revoke_spares_lease(struct shard_op *op, const struct cfs_lease *l);
/* The session may have dirty data without a lease in the volume of @ino, or with 0 in any. */
void revoke_note_doubt(struct cfs_shard *s, struct shard_sess *sess, uint64_t ino);
const struct shard_sess *revoke_find_doubt(struct cfs_shard *s, uint64_t ino);

#endif
