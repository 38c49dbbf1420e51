// SPDX-License-Identifier: MIT
/* session_resume.c - a silent session learns what it has lost (wire_silence.h); see session_i.h. */
#include "client/core/session/session_i.h"

#include "base/log.h"

#include <errno.h>
#include <inttypes.h>

#define ANNOUNCE_MS 10u

typedef void list_fn(struct cfs_client *c, const uint64_t *inos, unsigned n);

static int send_step(struct cfs_session *s, enum cfs_resume_step step, uint64_t from,
		     uint32_t timeout_ms)
{
	struct cfs_resume_req req = { .step = cfs_cpu_to_le32(step),
				      .from = cfs_cpu_to_le64(from) };
	const struct iovec body = { &req, sizeof(req) };
	struct cfs_msg_hdr hdr;

	cfs_hdr_init(&hdr, CFS_OP_RESUME);
	hdr.tag = cfs_cpu_to_le64(++s->tag);
	hdr.session = cfs_cpu_to_le64(cfs_mds_session(s->m));
	return cfs_rpc_send(s->conn, &hdr, &body, 1, NULL, 0, cfs_boot_ns() + ms_ns(timeout_ms));
}

void cfs_session_announce_close(struct cfs_session *s)
{
	if (s->greeted && !cfs_rpc_broken(s->conn))
		send_step(s, CFS_RESUME_LATER, 0, ANNOUNCE_MS);
}

static int call_step(struct cfs_session *s, enum cfs_resume_step step, uint64_t from,
		     struct cfs_rpc_reply *ret_reply)
{
	int rc = send_step(s, step, from, IO_MS);

	if (!rc)
		rc = cfs_session_await_reply(s, s->tag, ret_reply);
	return rc ? rc : (int)cfs_le32_to_cpu(ret_reply->hdr.status);
}

static int fetch_list(struct cfs_session *s, enum cfs_resume_step step, list_fn *take)
{
	uint64_t inos[CFS_RESUME_LIST_MAX];

	for (uint64_t from = 0;; from = inos[CFS_RESUME_LIST_MAX - 1] + 1) {
		struct cfs_rpc_reply reply;
		const int rc = call_step(s, step, from, &reply);
		unsigned n;

		if (rc)
			return rc;
		if (reply.body_len % sizeof(cfs_le64) || reply.body_len > sizeof(inos))
			return -EPROTO;
		n = reply.body_len / sizeof(cfs_le64);
		for (unsigned i = 0; i < n; i++)
			inos[i] = cfs_get_le64((const cfs_le64 *)s->rx + i);
		if (n)
			take(s->c, inos, n);
		if (n < CFS_RESUME_LIST_MAX)
			return 0;
	}
}

int cfs_session_resume(struct cfs_session *s)
{
	const struct cfs_upward_ops *up = s->c->up;
	struct cfs_rpc_reply reply;
	int rc = fetch_list(s, CFS_RESUME_LOCKS, up->locks_revoked);

	if (!rc)
		rc = fetch_list(s, CFS_RESUME_ORPHANS, up->orphans_kept);
	if (!rc) {
		up->entries_revoked(s->m);
		rc = cfs_session_reclaim(s);
	}
	if (!rc)
		rc = call_step(s, CFS_RESUME_DONE, 0, &reply);
	if (!rc)
		cfs_info("session %" PRIu64 " resumes after an outage", cfs_mds_session(s->m));
	else if (rc != EALREADY) /* the reply to the last DONE was lost */
		return rc;
	s->silent = false;
	s->next_ping_ns = 0;
	return 0;
}
