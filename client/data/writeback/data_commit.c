/* SPDX-License-Identifier: MIT */
/*
 * data_commit.c - COMMIT requests. What several threads want to commit while COMMITS_MAX requests are on their way
 * goes into one when the next is free to go; with fewer under way nobody waits for anybody. What is only begun is sent by a
 * thread that does nothing else, or by whoever comes by, at last by who waits for it: nobody depends on that thread. The server puts all
 * items of a request into one log entry. No signal ends what is sent for others, too (cfs_call_steadily()).
 * Items of one inode never meet here: one write-back has an inode.
 */
#include "base/errname.h"
#include "client/core/usage/accounts.h"
#include "client/data/writeback/job_i.h"
#include "client/data/writeback/senders.h"

CFS_LIMIT(COMMITS_MAX, 4u, 1);
CFS_LIMIT(ITEMS_MAX, CFS_COMMIT_MAX, 1);

static uint32_t item_len(const struct cfs_data_commit *ci)
{
	return (uint32_t)(sizeof(struct cfs_commit_item) + ci->inline_len + ci->n_ext * sizeof(struct cfs_extent)) +
	       cfs_commit_trailer_len(ci->flags);
}

static unsigned char *put(unsigned char *p, const void *data, size_t len)
{
	if (len)
		memcpy(p, data, len);
	return p + len;
}

static void encode(unsigned char *p, struct cfs_data_commit **v, unsigned n)
{
	struct cfs_commit_req req = { .n = cfs_cpu_to_le32(n) };

	p = put(p, &req, sizeof(req));
	for (unsigned i = 0; i < n; i++) {
		const struct cfs_data_commit *ci = v[i];
		struct cfs_commit_item item = {
			.ino = cfs_cpu_to_le64(ci->ino), .size = cfs_cpu_to_le64(ci->size), .mtime = ci->mtime,
			.flags = cfs_cpu_to_le32(ci->flags), .inline_len = cfs_cpu_to_le32(ci->inline_len),
			.n_extents = cfs_cpu_to_le32(ci->n_ext),
		};

		p = put(p, &item, sizeof(item));
		p = put(p, ci->inl, ci->inline_len);
		p = put(p, ci->ext, ci->n_ext * sizeof(*ci->ext));
		p = put(p, &ci->writeback, cfs_commit_trailer_len(ci->flags));
	}
}

static struct cfs_payer payer_of(const struct cfs_data_commit *ci)
{
	return ci->session ? ci->payer : cfs_payer_current();
}

static void charge_bytes(const struct cfs_data_commit *ci)
{
	uint64_t bytes = ci->n_ext ? 0 : ci->inline_len;

	for (uint32_t i = 0; i < ci->n_ext; i++)
		bytes += cfs_le32_to_cpu(ci->ext[i].len);
	cfs_payer_charge(payer_of(ci), CFS_USAGE_WRITTEN_BYTES, bytes);
}

/* one request; every item gets its rc */
static void send_request(struct cfs_data_ctx *g, struct cfs_data_commit **v, unsigned n, uint32_t body_len)
{
	uint32_t rep_len = (uint32_t)(sizeof(struct cfs_commit_rep) + n * sizeof(struct cfs_commit_result));
	unsigned char *body = malloc(body_len), *rep = malloc(rep_len);
	struct iovec iov = { body, body_len };
	struct cfs_call call = {
		.opcode = CFS_OP_COMMIT, .mutating = true, .body = &iov, .n_body = 1, .rep = rep, .rep_max = rep_len,
		.fenced_ino = v[0]->may_refuse ? v[0]->ino : 0,	/* write-through, on the writer's thread */
		.outlives_session = true, .only_session = v[0]->session,
	};
	struct cfs_commit_cover covers[CFS_COMMIT_MAX];
	struct cfs_commit_rep head;
	struct cfs_payer own;
	uint64_t sent_ns;
	int rc = -ENOMEM;

	if (!body || !rep)
		goto out;
	encode(body, v, n);
	for (unsigned i = 0; i < n; i++)
		call.map_epoch = cfs_data_older_epoch(call.map_epoch, v[i]->map_epoch);
	for (unsigned i = 0; g->p.takeover && i < n; i++)
		covers[call.n_covers++] = (struct cfs_commit_cover){ v[i]->ino, v[i]->write_serial, v[i]->size };
	call.covers = covers;
	for (unsigned i = 0; i < n; i++) {	/* of a file held exclusively they say nothing */
		v[i]->busy = g->p.changing && !cfs_data_excl(g->c, v[i]->ino);
		if (v[i]->busy)
			g->p.changing(g->p.arg, v[i]->ino, true);
	}
	sent_ns = cfs_boot_ns();
	own = cfs_payer_set(payer_of(v[0]));
	rc = cfs_call(g->c, &call);
	cfs_payer_set(own);
	if (!rc)
		cfs_write_window_round_trip(&g->wb.write_window, cfs_boot_ns() - sent_ns);
	for (unsigned i = 0; i < n; i++)
		if (v[i]->busy)
			g->p.changing(g->p.arg, v[i]->ino, false);
	if (!rc && call.rep_len == rep_len)
		memcpy(&head, rep, sizeof(head));
	if (!rc && (call.rep_len != rep_len || cfs_le32_to_cpu(head.n) != n)) {
		cfs_err("malformed reply of %u bytes to a COMMIT of %u files", call.rep_len, n);
		rc = -EPROTO;
	}
	if (rc == ENOMEDIUM) {
		cfs_info("inode %" PRIu64 ": a target may have lost uncommitted data, which is written again", v[0]->ino);
		rc = -EHOSTUNREACH;
	}
	rc = rc == CFS_E_UNAPPLIED && !v[0]->may_refuse ? -EIO : cfs_data_errno(rc);
	stat_add(g, commits, 1);
	stat_add(g, commit_items, n);
out:
	for (unsigned i = 0; i < n; i++) {
		struct cfs_commit_result res;

		v[i]->rc = rc;
		v[i]->in_doubt = call.in_doubt;
		if (rc)
			continue;
		memcpy(&res, rep + sizeof(head) + i * sizeof(res), sizeof(res));
		v[i]->rc = cfs_data_errno((int)cfs_le32_to_cpu(res.status));
		v[i]->attr = res.attr;
		v[i]->off = cfs_le64_to_cpu(res.off);
		v[i]->contended = cfs_le32_to_cpu(res.flags) & CFS_CR_CONTENDED;
		v[i]->renewed = cfs_le32_to_cpu(res.flags) & CFS_CR_RENEWED;
		if (!v[i]->rc)
			charge_bytes(v[i]);
		if (v[i]->rc == -EMSGSIZE && v[i]->flags & CFS_CI_STAGE)
			continue;
		if (v[i]->rc && !(v[i]->may_refuse && (v[i]->rc == -EINVAL || v[i]->rc == -EMSGSIZE)))
			cfs_warn("inode %" PRIu64 ": COMMIT failed with %s", v[i]->ino, cfs_error_name(v[i]->rc));
	}
	free(body);
	free(rep);
}

/* commit_lock held: the first of the queue, as many as one request takes */
static unsigned take(struct cfs_commit_queue *q, struct cfs_data_commit **v, uint32_t *ret_len)
{
	uint32_t len = sizeof(struct cfs_commit_req);
	unsigned n = 0;

	while (!cfs_list_empty(&q->commit_list) && n < ITEMS_MAX) {
		struct cfs_data_commit *ci = cfs_list_first(&q->commit_list, struct cfs_data_commit, link);

		if (len + item_len(ci) > CFS_BODY_MAX || (n && ci->session != v[0]->session))
			break;
		len += item_len(ci);
		cfs_list_del(&ci->link);
		v[n++] = ci;
	}
	CFS_ASSERT(n);		/* one item always fits */
	*ret_len = len;
	return n;
}

/* commit_lock held, and dropped meanwhile: one request of the queue, or wait for something to change */
static void turn(struct cfs_commit_queue *q)
{
	struct cfs_data_commit *batch[CFS_COMMIT_MAX];
	uint32_t len;
	unsigned k;

	if (cfs_list_empty(&q->commit_list) || q->n_commits == COMMITS_MAX) {
		pthread_cond_wait(&q->commit_cond, &q->commit_lock);
		return;
	}
	k = take(q, batch, &len);
	q->n_commits++;
	pthread_mutex_unlock(&q->commit_lock);
	send_request(q->g, batch, k, len);
	/* The leader refuses the whole request for one file that has no allowance, no lease, or late objects. */
	for (unsigned i = 0; k > 1 && i < k; i++)
		if (batch[i]->rc == -EDQUOT || batch[i]->rc == -EBUSY || batch[i]->rc == -EHOSTUNREACH)
			cfs_data_commit_alone(q->g, batch[i]);
	pthread_mutex_lock(&q->commit_lock);
	q->n_commits--;
	for (unsigned i = 0; i < k; i++)
		batch[i]->done = true;
	pthread_cond_broadcast(&q->commit_cond);
}

/* commit_lock held */
static void queue(struct cfs_commit_queue *q, struct cfs_data_commit *ci)
{
	CFS_ASSERT(ci->n_ext <= CFS_DATA_COMMIT_EXTENTS_FULL && ci->inline_len <= CFS_INLINE_MAX);
	CFS_ASSERT(cfs_shard_of(ci->ino) == q->mds);
	ci->done = false;
	cfs_list_add_tail(&q->commit_list, &ci->link);
}

void cfs_data_commit(struct cfs_data_ctx *g, struct cfs_data_commit **v, unsigned n)
{
	struct cfs_commit_queue *q = cfs_commit_queue_of(g, n ? v[0]->ino : 0);

	CFS_LOCKED(&q->commit_lock);
	for (unsigned i = 0; i < n; i++)
		queue(q, v[i]);
	for (unsigned i = 0; i < n; i++)
		while (!v[i]->done)
			turn(q);
}

bool cfs_data_commit_is_done(struct cfs_data_ctx *g, const struct cfs_data_commit *ci, bool wait)
{
	struct cfs_commit_queue *q = cfs_commit_queue_of(g, ci->ino);

	CFS_LOCKED(&q->commit_lock);
	while (wait && !ci->done)
		turn(q);
	return ci->done;
}

static uint32_t send_begun(void *arg)
{
	struct cfs_commit_queue *q = arg;

	CFS_LOCKED(&q->commit_lock);
	while (!cfs_list_empty(&q->commit_list))
		turn(q);
	return CFS_POLL_WHEN_WOKEN;
}

void cfs_data_commit_alone(struct cfs_data_ctx *g, struct cfs_data_commit *ci)
{
	CFS_ASSERT(ci->n_ext <= CFS_DATA_COMMIT_EXTENTS_FULL && ci->inline_len <= CFS_STAGE_LARGE_MAX);
	send_request(g, &ci, 1, (uint32_t)sizeof(struct cfs_commit_req) + item_len(ci));
	if (!ci->rc && ci->flags & CFS_CI_STAGE)
		stat_add(g, bytes_written_net, ci->inline_len);
}

void cfs_data_commit_begin(struct cfs_data_ctx *g, struct cfs_data_commit *ci)
{
	struct cfs_commit_queue *q = cfs_commit_queue_of(g, ci->ino);

	CFS_LOCKED(&q->commit_lock);
	queue(q, ci);
	if (q->committer.poll)
		cfs_poller_wake(&q->committer);
	else
		cfs_poller_start(&q->committer, send_begun, q);
}

void cfs_writeback_start(struct cfs_data_ctx *g)
{
	cfs_write_window_init(&g->wb.write_window, cfs_min(g->sizing.read_ahead_bytes, g->p.dirty_bytes / 2));
	cfs_senders_init(g);
	pthread_mutex_init(&g->wb.buf_lock, NULL);
	cfs_cond_init(&g->wb.buf_cond);
	for (uint32_t mds = 0; mds < CFS_SHARDS_MAX; mds++) {
		struct cfs_commit_queue *q = &g->wb.queues[mds];

		*q = (struct cfs_commit_queue){ .g = g, .mds = mds, .commit_lock = PTHREAD_MUTEX_INITIALIZER };
		cfs_cond_init(&q->commit_cond);
		cfs_list_init(&q->commit_list);
	}
}
