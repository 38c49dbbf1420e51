// SPDX-License-Identifier: MIT
/* effects.c - what each kind of applied record changes in the memory of the leader that logged it. */
#include "server/leader/serve/serve.h"

#include <claudefs/wire_writer.h>
#include <inttypes.h>

#define UNUSED __attribute__((unused))
#define EFFECT(name)                                                     \
	int name(struct cfs_shard *s UNUSED, struct shard_op *op UNUSED, \
		 const struct applied *applied UNUSED)

/* ---- before the reply ---- */

EFFECT(commit_applied)
{
	if (!applied->status)
		space_committed(s, op);
	return 0;
}

EFFECT(control_applied)
{
	uint32_t action;

	if (applied->status)
		return 0;
	action = cfs_get_le32((const uint8_t *)op->body + offsetof(struct cfs_volume_req, action));
	space_committed(s, op);
	if (action == CFS_CONTROL_EXCHANGE && s->peers)
		audit_restart(s);
	if (action == CFS_CONTROL_LIMIT_DIR && s->peers)
		enrol_limit_applied(s, op, applied->body, applied->len);
	if (action == CFS_CONTROL_VOLUME)
		s->leases.conversions += 2;
	if (action == CFS_CONTROL_CLONE && op->unstored)
		jobs_clone_incomplete(s, cfs_get_le64(applied->body));
	return 0;
}

EFFECT(lock_applied)
{
	if (applied->status == EAGAIN)
		lock_refused(s, op);
	else if (!applied->status)
		lock_told(s, op);
	return 0;
}

EFFECT(peer_applied)
{
	if (applied->len >= sizeof(cfs_le64))
		op->peer_result = cfs_get_le64(applied->body);
	return 0;
}

EFFECT(standing_record_applied)
{
	silence_applied(s, op);
	return 0;
}

EFFECT(session_opened)
{
	struct cfs_session_open_req req;
	struct cfs_session_open_rep rep;
	struct shard_sess *sess;
	struct cfs_cursor cur;
	const char *name;
	int rc;

	if (applied->status)
		return 0;
	cfs_cursor_init(&cur, op->body, op->len);
	cfs_take_struct(&cur, &req);
	name = cfs_take(&cur, cfs_le32_to_cpu(req.name_len), "name");
	CFS_ASSERT(applied->body != NULL);
	cfs_cursor_init(&cur, applied->body, applied->len);
	cfs_take_struct(&cur, &rep);
	CFS_ASSERT(name && !cur.err);
	rc = sess_add(s, cfs_le64_to_cpu(rep.session), cfs_le32_to_cpu(rep.slots), name,
		      cfs_le32_to_cpu(req.name_len), &sess);
	if (rc)
		return rc;
	sess_note_reclaimed(s, sess);
	sess->leases_known = true;
	sess->marks_complete = cfs_meta_marks_are_complete(s->p.meta, sess->id);
	silence_opened(s, sess, op->conn);
	if (op->conn && !op->conn->sess && access_session(s, op->conn, sess->id))
		sess_bind(s, sess, op->conn);
	return 0;
}

EFFECT(writer_applied)
{
	struct cfs_list *pos;

	if (applied->status || cfs_get_le32(applied->body) != CFS_WRITER_BUSY)
		return 0;
	cfs_list_for_each(pos, &s->sess_list) {
		struct shard_sess *sess = cfs_list_entry(pos, struct shard_sess, link);

		if (!sess->fencing && writer_has_lapsed(s, sess, cfs_get_le64(op->body)))
			sess_fence(s, sess, "is replaced as the writer of a volume");
	}
	return 0;
}

EFFECT(session_closing)
{
	op->subject_session = op->sess ? op->sess->id : 0;
	return 0;
}

/* ---- after the request's release ---- */

EFFECT(lock_finished)
{
	if (!applied->status && op->ino)
		lock_recheck(s, op->ino);
	return 0;
}

EFFECT(session_closed)
{
	struct shard_sess *sess = sess_find(s, op->subject_session);
	int rc = 0;

	if (!sess)
		return 0;
	if (!applied->status && applied->len == sizeof(cfs_le64))
		rc = keeper_add(s, sess, cfs_get_le64(applied->body));
	sess_drop(s, sess);
	return rc;
}

/* The entries of earlier leaders are applied too, so the state has all sessions and intents. */
EFFECT(first_entry_applied)
{
	int rc;

	if (s->ready)
		return 0;
	supply_note_map(s);
	rc = sess_load_all(s);
	if (rc) {
		cfs_err("shard %u: the sessions cannot be read: %s", s->p.shard, strerror(-rc));
		return rc;
	}
	rc = peer_start(s);
	if (rc) {
		cfs_err("shard %u: the junction intents cannot be read: %s", s->p.shard,
			strerror(-rc));
		peer_stop(s);
		return rc;
	}
	s->ready = true;
	sess_end_grace_if_complete(s);
	cfs_info("shard %u: leads with epoch %" PRIu64 "%s", s->p.shard, s->epoch,
		 s->grace ? ", waits for sessions to come back" : "");
	return 0;
}

EFFECT(dead_done_applied)
{
	s->space_ns = 0; /* The last sample lacks that space. */
	s->space.freed_ns = s->now_ns;
	dead_record_applied(s);
	return 0;
}

EFFECT(marks_record_applied)
{
	if (applied->status) /* The table would no longer match the state. */
		return -EPROTO;
	marks_applied(s);
	return 0;
}

EFFECT(index_applied)
{
	s->index_busy = false;
	return 0;
}

EFFECT(purge_applied)
{
	s->purge_busy = false;
	return 0;
}

EFFECT(proposal_applied)
{
	if (s->p.proposed)
		s->p.proposed(s->p.arg, op->opcode, applied->status);
	return 0;
}
