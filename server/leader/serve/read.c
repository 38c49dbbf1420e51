/* SPDX-License-Identifier: MIT */
/*
 * read.c - requests that change no state: answered at once from what is applied, unless they
 * have to recall a delegation or ranges, ask a file's exclusive holder, or take several turns.
 */
#include "server/leader/serve/serve.h"
#include "server/meta/elapsed.h"
#include "server/meta/subtree.h"
#include "server/meta/tier/tier.h"

#include <sys/stat.h>

/* ---- leases and CFS_V_ bits for the reply that the state has built in s->out ---- */

static uint32_t patch_lookup(struct cfs_shard *s, struct shard_sess *sess,
			     const struct cfs_msg *msg, uint32_t status, uint32_t len)
{
	struct cfs_entry_rep *rep = (void *)s->out;
	struct cfs_lookup_req req;
	struct cfs_cursor cur;
	const char *name;
	uint32_t name_len, valid = 0;
	uint64_t ino;

	if ((status && status != ENOENT) || len < sizeof(*rep))
		return len;
	cfs_cursor_init(&cur, msg->body, cfs_le32_to_cpu(msg->hdr.body_len));
	cfs_take_struct(&cur, &req);
	name_len = cfs_le32_to_cpu(req.name_len);
	name = cfs_take(&cur, name_len, "name");
	CFS_ASSERT(name); /* meta has looked it up */
	ino = cfs_le64_to_cpu(rep->attr.ino);
	/* "." and ".." are no entries: no recall would ever name them */
	/* nor would one tell that an absent `.snap` has appeared, at the end of an upgrade */
	if (!(name[0] == '.' && (name_len == 1 || (name_len == 2 && name[1] == '.'))) &&
	    (ino || cfs_ino_is_view(cfs_le64_to_cpu(req.dir)) || !cfs_ms_names_snapdir(&req, name)))
		valid |=
			grant_name(s, sess, cfs_le64_to_cpu(req.dir), name, name_len,
				   !ino				       ? CFS_DIR_ABSENT :
				   cfs_is_snapdir_name(name, name_len) ? CFS_DIR_NAMES :
									 entry_part(rep->attr.mode),
				   NULL);
	if (ino && rep->inline_len && S_ISREG(cfs_le32_to_cpu(rep->attr.mode)) &&
	    !((cfs_le32_to_cpu(req.flags) & CFS_LOOKUP_DATA) && lease_share(s, sess, ino, NULL))) {
		rep->inline_len = 0;
		len = sizeof(*rep);
	}
	if (ino) {
		valid |= grant_attr(s, sess, &rep->attr, true, NULL);
		rep->lease = cfs_cpu_to_le32(lease_held(s, sess, ino));
		if (!(valid & CFS_V_ENTRY))
			cfs_lease_note_miss(cfs_lease_obj(&s->leases, cfs_le64_to_cpu(req.dir)),
					    &sess->leases, s->now_ns);
	}
	rep->valid = cfs_cpu_to_le32(valid);
	return len;
}

static void patch_readdir(struct cfs_shard *s, struct shard_sess *sess, const struct cfs_msg *msg,
			  uint32_t len)
{
	struct cfs_readdir_rep *rep = (void *)s->out;
	struct cfs_readdir_req req;
	size_t pos = sizeof(*rep);
	uint64_t dir;
	unsigned withheld;
	bool held, quiet, leases;

	memcpy(&req, msg->body, sizeof(req));
	dir = cfs_le64_to_cpu(req.dir);
	withheld = cfs_lease_withheld(cfs_lease_obj(&s->leases, dir), &sess->leases, s->now_ns);
	held = withheld != CFS_DIR_NAMES && grant_dir(s, sess, dir, CFS_DIR_NAMES & ~withheld) &&
	       !keys_busy(s, dir, CFS_FP_ALL_NAMES, NULL);
	quiet = !keys_busy(s, dir, 0, NULL); /* who changes names has the directory's key, too */
	leases = held && (cfs_le32_to_cpu(req.flags) & CFS_READDIR_LEASES);
	if (held && quiet && !withheld)
		rep->flags |= cfs_cpu_to_le32(CFS_READDIR_KEEP);
	for (uint32_t i = 0, n = cfs_le32_to_cpu(rep->n); i < n; i++) {
		struct cfs_dirent *de = (void *)(s->out + pos);
		struct cfs_attr *attr = NULL;
		unsigned name_len = cfs_le16_to_cpu(de->name_len);

		pos += sizeof(*de);
		if (cfs_le32_to_cpu(req.flags) & CFS_READDIR_PLUS) {
			attr = (void *)(s->out + pos);
			pos += sizeof(*attr);
		}
		CFS_ASSERT(pos + name_len <= len);
		if (held && !(withheld & entry_part(de->mode)) &&
		    (quiet ||
		     !keys_busy(s, dir,
				cfs_meta_name_hash(s->p.meta, (char *)s->out + pos, name_len),
				NULL)))
			de->valid |= CFS_V_ENTRY;
		if (attr)
			de->valid |= (uint8_t)grant_attr(
				s, sess, attr,
				leases && !(cfs_le32_to_cpu(attr->flags) & CFS_IF_JUNCTION), NULL);
		junction_show_entry(s, de, attr);
		pos = (size_t)cfs_align_up(pos + name_len, 8);
	}
}

static void patch_getattr(struct cfs_shard *s, struct shard_sess *sess)
{
	struct cfs_attr_rep *rep = (void *)s->out;

	rep->valid = cfs_cpu_to_le32(grant_attr(s, sess, &rep->attr, true, NULL));
	rep->lease = cfs_cpu_to_le32(lease_held(s, sess, cfs_le64_to_cpu(rep->attr.ino)));
}

void patch_open(struct cfs_shard *s, struct shard_sess *sess)
{
	struct cfs_open_rep *rep = (void *)s->out;

	rep->valid = cfs_cpu_to_le32(grant_attr(s, sess, &rep->attr, false, NULL) |
				     quota_lease_bits(s, sess, cfs_le64_to_cpu(rep->attr.ino)));
	rep->lease = cfs_cpu_to_le32(lease_held(s, sess, cfs_le64_to_cpu(rep->attr.ino)));
}

/* Returns 0 or CFS_E_GRACE. */
static uint32_t patch_statfs(struct cfs_shard *s, struct shard_sess *sess,
			     const struct cfs_msg *msg)
{
	struct cfs_statfs_rep *rep = (void *)s->out;

	uint64_t total, free_bytes, ino = msg->hdr.body_len ? cfs_get_le64(msg->body) : 0;

	if (!s->p.space)
		return 0;
	cfs_shard_space(s, &total, &free_bytes);
	total +=
		cfs_meta_tier(s->p.meta)->residences[CFS_EVICTED].bytes; /* df counts them as used */
	rep->total_bytes = cfs_cpu_to_le64(total);
	rep->free_bytes = cfs_cpu_to_le64(free_bytes);
	if (!cfs_meta_has_limits(s->p.meta))
		return 0;
	if (!ino || !confine_covers(s, sess, ino))
		ino = cfs_subtree_open(s->p.meta, sess->rights.dir).top;
	return quota_statfs(s, ino, rep);
}

uint64_t cfs_shard_idle_ns(struct cfs_shard *s)
{
	const uint64_t applied_ns = cfs_meta_elapsed_ns(s->p.meta);

	return applied_ns ? batch_elapsed_ns(s) - applied_ns : 0;
}

static uint32_t name_lost_writer(struct cfs_shard *s, uint64_t ino)
{
	const struct shard_sess *spared =
		s->spared.top == ino ? sess_find(s, s->spared.session) : NULL;
	const struct shard_sess *sess =
		spared && silence_is_on(&spared->silence) ? spared : barrier_missed_session(s, ino);
	const cfs_le64 id = cfs_cpu_to_le64(sess ? sess->id : 0);

	if (!sess)
		return 0;
	memcpy(s->out, &id, sizeof(id));
	memcpy(s->out + sizeof(id), sess->name, strlen(sess->name));
	return (uint32_t)(sizeof(id) + strlen(sess->name));
}

static uint32_t patch_query(struct cfs_shard *s, const struct cfs_msg *msg, uint32_t len)
{
	const uint32_t action =
		cfs_get_le32((const uint8_t *)msg->body + offsetof(struct cfs_volume_req, action));
	struct cfs_mirror_rep *rep = (void *)s->out;

	if (action == CFS_QUERY_MIRROR_WRITER) {
		const uint64_t ino = cfs_get_le64(msg->body),
			       top = cfs_meta_tree_of(s->p.meta, ino);

		return name_lost_writer(s, top && s->spared.top != ino ? top : ino);
	}
	if (action == CFS_QUERY_MIRROR)
		rep->now_ns = cfs_cpu_to_le64(
			rep->now_ns ? cfs_le64_to_cpu(rep->now_ns) + cfs_shard_idle_ns(s) :
				      cfs_max(cfs_clock_real_ns(s->p.clock), s->last_ns));
	jobs_clone_polled(s, msg);
	return len;
}

static struct shard_sess *foreign_holder(struct cfs_shard *s, const struct shard_sess *sess,
					 uint64_t ino)
{
	struct cfs_lease_obj *obj = cfs_lease_obj(&s->leases, ino);

	if (!obj || !obj->excl || obj->excl->owner == &sess->leases)
		return NULL;
	return cfs_container_of(obj->excl->owner, struct shard_sess, leases);
}

static enum verdict getattr_finish(struct cfs_shard *s, struct shard_op *op,
				   const struct cfs_ask_rep *merge)
{
	struct cfs_attr_rep *rep = (void *)s->out;
	uint32_t len = 0, status;

	status = cfs_meta_read(s->p.meta, CFS_OP_GETATTR, op->sess->id, op->body, op->len, s->out,
			       &len);
	if (!status) {
		CFS_ASSERT(len >= sizeof(*rep));
		if (merge) {
			rep->attr.size = merge->size;
			rep->attr.alloc = merge->alloc;
			rep->attr.mtime = merge->mtime;
			rep->attr.ctime = cfs_time_max(rep->attr.ctime, merge->ctime);
		}
		patch_getattr(s, op->sess);
	}
	return request_answer(s, op, status, s->out, len);
}

/* The lease can move on while its holder is asked. A holder that has let go has stored everything. */
enum verdict getattr_ask(struct cfs_shard *s, struct shard_op *op)
{
	struct getattr_state *state = &op->getattr;
	struct shard_sess *holder;

	op->ino = cfs_get_le64(op->body);
	holder = foreign_holder(s, op->sess, op->ino);
	if (holder && holder->id != state->asked && state->asks < SHARD_ASKS_MAX) {
		*state = (struct getattr_state){ .asked = holder->id, .asks = state->asks + 1 };
		return break_await(s, op, ask_send(s, op, holder, op->ino));
	}
	return getattr_finish(s, op,
			      holder && holder->id == state->asked && state->answer.known ?
				      &state->answer :
				      NULL);
}

enum verdict seek_begin(struct cfs_shard *s, struct shard_op *op)
{
	_Static_assert(sizeof(struct cfs_seek_req) <= SHARD_OP_INLINE, "fits");
	(void)s;
	op->seek_start = cfs_get_le64(op->inl + offsetof(struct cfs_seek_req, off));
	return VERDICT_NEXT;
}

enum verdict seek_part(struct cfs_shard *s, struct shard_op *op)
{
	struct cfs_seek_req req;
	uint32_t len = 0, status;
	uint64_t off;

	status =
		cfs_meta_read(s->p.meta, CFS_OP_SEEK, op->sess->id, op->inl, op->len, s->out, &len);
	memcpy(&req, op->inl, sizeof(req));
	off = cfs_le64_to_cpu(req.off);
	if (status == CFS_META_MORE) {
		off = cfs_get_le64(s->out);
	} else if (status == ENXIO && off != op->seek_start) {
		/* no data; or another mount has just made the file shorter, and where it ends now is a hole */
		off = op->seek_start;
		status = cfs_le32_to_cpu(req.whence) == 4 ? CFS_META_MORE : ENXIO;
	}
	if (status != CFS_META_MORE)
		return request_answer(s, op, status, s->out, len);
	req.off = cfs_cpu_to_le64(off);
	memcpy(op->inl, &req, sizeof(req));
	return request_yield(s, op);
}

enum obstacle {
	OBSTACLE_NONE, /* The read has been answered. */
	OBSTACLE_DELEGATION,
	OBSTACLE_RANGES,
	OBSTACLE_OWN_STAGE, /* It needs the stage that its opcode has after READ. */
	OBSTACLE_LONG_LISTING, /* It has only skipped entries that are newer than its snapshot. */
};

static enum obstacle find_obstacle(struct cfs_shard *s, const struct shard_sess *sess,
				   const struct cfs_msg *msg, uint64_t *ret_ino)
{
	const uint16_t opcode = cfs_le16_to_cpu(msg->hdr.opcode);
	const uint32_t len = cfs_le32_to_cpu(msg->hdr.body_len);

	if (opcode == CFS_OP_GETLK) /* Locks are not delegated. */
		return getlk_may_wait(s, sess, msg) ? OBSTACLE_OWN_STAGE : OBSTACLE_NONE;
	if (opcode == CFS_OP_STATFS || len < sizeof(cfs_le64))
		return OBSTACLE_NONE;
	*ret_ino = cfs_get_le64(msg->body);
	if (delegate_is_foreign(s, sess, *ret_ino))
		return OBSTACLE_DELEGATION;
	if ((opcode == CFS_OP_GETATTR || opcode == CFS_OP_EXTENTS || opcode == CFS_OP_SEEK) &&
	    range_is_held(s, *ret_ino))
		return OBSTACLE_RANGES;
	if (opcode == CFS_OP_GETATTR && len == sizeof(struct cfs_ino_req) &&
	    foreign_holder(s, sess, *ret_ino))
		return OBSTACLE_OWN_STAGE;
	return opcode == CFS_OP_SEEK && len == sizeof(struct cfs_seek_req) ? OBSTACLE_OWN_STAGE :
									     OBSTACLE_NONE;
}

/* An obstacle leaves no trace, except for the cookie of a long listing in s->out. */
static enum obstacle answer_read(struct cfs_shard *s, struct shard_conn *c,
				 const struct cfs_msg *msg, uint64_t *ret_ino)
{
	const enum obstacle obstacle = find_obstacle(s, c->sess, msg, ret_ino);
	uint16_t opcode = cfs_le16_to_cpu(msg->hdr.opcode);
	uint32_t status, len = 0;

	if (obstacle)
		return obstacle;
	status = cfs_meta_read(s->p.meta, opcode, c->sess->id, msg->body,
			       cfs_le32_to_cpu(msg->hdr.body_len), s->out, &len);
	if (status == CFS_META_MORE && opcode == CFS_OP_READDIR)
		return OBSTACLE_LONG_LISTING;
	if (!status && opcode == CFS_OP_LOOKUP) {
		*ret_ino = cfs_get_le64(s->out);
		if (delegate_is_foreign(s, c->sess, *ret_ino))
			return OBSTACLE_DELEGATION;
	}
	if (!status && confine_record_links(s, c->sess, msg)) {
		shard_reply_hdr(s, c, &msg->hdr, CFS_E_GRACE, NULL, 0);
		return OBSTACLE_NONE;
	}
	if (opcode == CFS_OP_LOOKUP)
		len = patch_lookup(s, c->sess, msg, status, len);
	if (!status && opcode == CFS_OP_READDIR)
		patch_readdir(s, c->sess, msg, len);
	if (!status && opcode == CFS_OP_GETATTR)
		patch_getattr(s, c->sess);
	if (!status && opcode == CFS_OP_EXTENTS) {
		patch_open(s, c->sess);
		cfs_shard_mark_residence(s->p.meta, msg->body, s->out);
	}
	if (!status && opcode == CFS_OP_STATFS)
		status = patch_statfs(s, c->sess, msg);
	if (!status && opcode == CFS_OP_QUERY)
		status = quota_await_usage(s, c->sess, msg, len);
	if (status == CFS_E_GRACE)
		len = 0;
	if (!status && opcode == CFS_OP_QUERY)
		len = patch_query(s, msg, len);
	shard_reply_hdr(s, c, &msg->hdr, status, s->out, len);
	return OBSTACLE_NONE;
}

bool read_at_once(struct cfs_shard *s, struct shard_conn *c, const struct cfs_msg *msg)
{
	uint64_t ino;

	return answer_read(s, c, msg, &ino) == OBSTACLE_NONE;
}

enum verdict read_try(struct cfs_shard *s, struct shard_op *op)
{
	const struct cfs_msg msg = { .hdr = op->hdr, .body = op->body };
	uint64_t ino = 0;

	switch (answer_read(s, op->conn, &msg, &ino)) {
	case OBSTACLE_DELEGATION:
		return delegate_recall(s, op, ino);
	case OBSTACLE_RANGES:
		return s->grace ? VERDICT_RETRY : range_recall(s, op, ino);
	case OBSTACLE_OWN_STAGE:
		return inherit_delays_read(s, op->sess, ino) ? VERDICT_RETRY : VERDICT_NEXT;
	case OBSTACLE_LONG_LISTING:
		memcpy(op->inl + offsetof(struct cfs_readdir_req, cookie), s->out,
		       sizeof(cfs_le64));
		return request_yield(s, op);
	case OBSTACLE_NONE:
		break;
	}
	return VERDICT_DONE;
}
