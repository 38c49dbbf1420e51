/* SPDX-License-Identifier: MIT */
/*
 * junction.h - the leader's part of junctions (docs/internals/shards.md).
 *
 *   peer.c      receives the messages of other shards, and serves a parent's requests
 *   peer_out.c  sends messages, and starts records
 *   intent.c    drives this shard's intents
 *   junction.c  decides which requests of clients need one, and shows junctions to clients
 *   audit.c     reconciles junctions and anchors
 *   enrol.c     tells anchored volumes the quotas and settings above them
 *   inherit.c   gives directories the settings that they inherit
 *   inquiry.h   asks other shards what they hold
 *   transit.h   renames directories above junctions
 */
#ifndef CFS_SERVER_LEADER_VOLUME_JUNCTION_H
#define CFS_SERVER_LEADER_VOLUME_JUNCTION_H

#include "server/meta/junction/junction.h"
#include "server/meta/volume/inherit.h"
#include "server/leader/volume/inquiry.h"
#include "server/leader/volume/transit.h"

#include <sys/uio.h>

#define JUNCTION_INTENTS_MAX 256u /* open ones for each other shard */
#define JUNCTION_RECORDS_MAX 1024u /* in progress for other shards and for audits */
#define INHERIT_RECORDS_MAX 256u /* in progress; each may have a barrier */
#define JUNCTION_WAIT_LEASES 2u /* lease times that a request waits for another shard */

enum intent_phase {
	INTENT_BEGINNING, /* its BEGIN is in the log */
	INTENT_PREPARING, /* waits for the child */
	INTENT_PREPARED, /* its request is on the way to the log */
	INTENT_CONCLUDING, /* waits for the child to abort or release */
	INTENT_ENDING, /* its END is in the log */
};

struct shard_intent {
	struct cfs_list link; /* in shard_peers.intents, oldest first */
	enum intent_phase phase;
	struct cfs_junction_msg msg; /* what the child is sent in this phase */
	struct shard_op *op; /* the request that can commit it, or NULL */
	uint64_t root; /* as soon as it is known */
	uint64_t subject; /* the root, or the digest of a new volume's place */
	uint64_t digest; /* of its plan */
	uint64_t owner; /* of a sealed root, as its reply has it */
	uint64_t deadline_ns, resend_ns;
	uint8_t decision[CFS_JUNCTION_HEAD_BYTES];
	uint8_t seed[];
};

/* Of the junctions to one shard, or of the anchors from it. */
struct shard_audit {
	bool settled; /* the last pass has found nothing to do */
	bool disputed; /* this pass has */
	uint64_t gone_life; /* of the other shard, if the last probe found it removed */
	uint64_t leadership; /* of the other shard, at its last answer */
	uint64_t cursor, next_cursor; /* roots; 0: between passes */
	uint64_t tag; /* of the unanswered message, or 0 */
	uint64_t due_ns;
	uint64_t missing, last_missing; /* in this pass, and in the last one */
};

struct shard_heirs {
	struct cfs_heir_walk walk;
	bool walking, wanted; /* a pass is under way; another one has to follow */
	unsigned n_records;
	uint64_t dirs[INHERIT_RECORDS_MAX]; /* of those */
};

/* Reset with each leadership. */
struct shard_peers {
	struct cfs_list intents;
	uint64_t min_intent; /* the highest ceiling of a child that has refused one */
	struct iovec loopback[JUNCTION_RECORDS_MAX]; /* messages to this shard itself */
	unsigned n_loopback, n_records;
	uint64_t leadership, next_tag;
	unsigned next_audit;
	struct shard_audit audits[CFS_SIDES][CFS_SHARDS_MAX];
	struct shard_transits transits;
	struct shard_enrol *enrol;
	struct shard_heirs heirs;
	struct shard_inquiries inquiries;
};

static inline bool peer_is_record(const struct shard_op *op)
{
	return op->opcode == CFS_LOG_ANCHOR || op->opcode == CFS_LOG_JUNCTION;
}

/* ---- peer.c ---- */

/* When the leader is ready. Return: 0 or -errno. */
int peer_start(struct cfs_shard *s);
void peer_stop(struct cfs_shard *s);
void peer_tick(struct cfs_shard *s);
void peer_receive(struct cfs_shard *s, const void *body, uint32_t len);
/* Before any request is freed. A record has its status in op->status, and its reply in op->peer_result. */
void peer_op_done(struct cfs_shard *s, struct shard_op *op);

/* ---- peer_out.c ---- */

/* `shard` and `life` of @msg name the receiver. */
void peer_send(struct cfs_shard *s, const struct cfs_junction_msg *msg);
bool peer_exists(struct cfs_shard *s, uint32_t shard);
/* Starts a record, which takes keys and recalls leases as a request does. NULL: out of memory. */
struct shard_op *peer_log(struct cfs_shard *s, const struct cfs_junction_msg *msg);
/* The same, unless it is in progress or cannot start now. The caller has to repeat it. */
void peer_try_log(struct cfs_shard *s, const struct cfs_junction_msg *msg);

/* ---- intent.c ---- */

/* Concludes the intents of earlier leaders. Return: 0 or -errno. */
int intent_load_all(struct cfs_shard *s);
void intent_drop_all(struct cfs_shard *s);
void intent_tick(struct cfs_shard *s);
/*
 * Prepares the plan on its shard, and then wakes @op, which is NULL for an adoption. If that fails,
 * the request has no intent, and the reason in op->peer_status.
 * Return: 0, CFS_E_GRACE if other intents are in the way, or EHOSTDOWN if those are overdue.
 */
uint32_t intent_begin(struct cfs_shard *s, struct shard_op *op,
		      const struct cfs_junction_plan *plan, uint64_t wait_ns);
void intent_reply(struct cfs_shard *s, const struct cfs_junction_msg *reply);
/* The request or record is done with its intent, and is not in the log. */
void intent_leave(struct cfs_shard *s, struct shard_op *op);
/* If the request is logged as CFS_LOG_DECIDE, the CFS_JUNCTION_HEAD_BYTES before its body; else NULL. */
const uint8_t *intent_decision(const struct shard_op *op);

/* ---- junction.c ---- */

/* Before a client's request takes its keys. It may have to wait for another shard. */
enum verdict junction_intercept(struct cfs_shard *s, struct shard_op *op, struct cfs_footprint *fp);
/* Gives the entry of a junction the inode number of its root. @attr may be NULL. */
void junction_show_entry(struct cfs_shard *s, struct cfs_dirent *entry, struct cfs_attr *attr);

/* ---- enrol.c, which also runs admit/slices.h ---- */

int enrol_start(struct cfs_shard *s);
void enrol_stop(struct cfs_shard *s);
void enrol_tick(struct cfs_shard *s);
/* An ENROL or ENROLLED. */
void enrol_receive(struct cfs_shard *s, const struct cfs_junction_msg *msg);
/* Before any request is freed. */
void enrol_op_done(struct cfs_shard *s, const struct shard_op *op);
/* A child has answered under this leadership. */
void enrol_note_leader(struct cfs_shard *s, uint64_t shard, uint64_t leadership);
/* With the reply to a successful CONTROL. */
void enrol_limit_applied(struct cfs_shard *s, const struct shard_op *op, const void *reply,
			 uint32_t len);
/* Whether a request's limit or setting has yet to reach all below it. It must be repeated. */
bool enrol_delays(struct cfs_shard *s, const struct shard_op *op, uint32_t status,
		  const void *reply, uint32_t len);

/* ---- inherit.c ---- */

/* Some heirs on this shard may be outdated. */
void inherit_restart(struct cfs_shard *s);
void inherit_step(struct cfs_shard *s);
/* Whether all heirs whose parent is on this shard have their settings. */
bool inherit_is_done(const struct cfs_shard *s);
/* Whether the directory has these settings. Otherwise it logs them if it can, and is called again. */
bool inherit_offer(struct cfs_shard *s, const struct cfs_inheritance *record);
/* Logs that the shard has decided. */
void inherit_decide(struct cfs_shard *s);
void inherit_record_done(struct cfs_shard *s, const struct shard_op *op);

/* ---- audit.c ---- */

void audit_tick(struct cfs_shard *s);
void audit_restart(struct cfs_shard *s);
void audit_answer(struct cfs_shard *s, const struct cfs_junction_msg *msg);
void audit_verdicts(struct cfs_shard *s, const struct cfs_junction_msg *msg);
/* Starts the record that attaches an adopted root. NULL if there is no place for it on this shard. */
struct shard_op *audit_attach(struct cfs_shard *s, const struct cfs_junction_msg *adopted);
uint64_t audit_unattached(const struct cfs_shard *s);

#endif
