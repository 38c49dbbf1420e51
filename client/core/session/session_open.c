// SPDX-License-Identifier: MIT
/*
 * session_open.c - how a session begins; see session_i.h
 */
#include "client/core/session/session_i.h"

#include "base/log.h"
#include "base/obstacle.h"
#include "client/core/conns.h"
#include "client/core/interrupt.h"
#include "client/core/persist.h"

#include <claudefs/wire_map_delta.h>
#include <claudefs/wire_writer.h>
#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>

#define OPEN_PATIENCE_MS 30000u		/* at mount, for a server that answers but is not ready */
#define OPEN_FULL_RETRIES 3u		/* a second apart: the server reclaims idle connections meanwhile */
#define OPEN_TLS_RETRIES 2u		/* after timeouts: a busy server is slow to finish a handshake */

/* The first session is opened by the caller of the library, who may cancel that. */
static int interrupt_fd(struct cfs_client *c)
{
	const struct cfs_thread *t = cfs_thread_self(c);

	return t->cancellable ? t->intr_fd : -1;
}

static int session_open_request(struct cfs_mds *m, struct cfs_rpc_conn *conn, struct cfs_session_open_rep *rep)
{
	struct cfs_client *c = m->c;
	struct cfs_session_open_req req = {
		.slots = cfs_cpu_to_le32(CFS_CLIENT_SLOTS), .name_len = cfs_cpu_to_le32((uint32_t)strlen(c->name)),
	};
	const uint64_t dir = __atomic_load_n(&c->writer_dir, __ATOMIC_SEQ_CST);
	struct cfs_writer_claim claim = { cfs_cpu_to_le64(dir),
					  cfs_cpu_to_le64(c->o.writer_token) };
	struct iovec body[3] = { { &req, sizeof(req) },
				 { c->name, strlen(c->name) },
				 { &claim, sizeof(claim) } };
	const unsigned n_body = dir && cfs_shard_of(dir) == m->shard ? 3 : 2;
	struct cfs_rpc_reply r = { .body = rep, .body_max = sizeof(*rep) };
	struct cfs_msg_hdr hdr;
	int rc;

	if (!m->sess->nonce_set) {
		if (getrandom(m->sess->nonce, 16, 0) != 16)
			return -EIO;
		memcpy(m->sess->nonce + 16 - sizeof(c->nonce_tail), c->nonce_tail, sizeof(c->nonce_tail));
		memset(m->sess->nonce + 4, 0, sizeof(c->nonce_tail)); /* with TLS the leader XORs these into the tail */
		m->sess->nonce_set = true;
		m->sess->nonce_sent_ns = cfs_boot_ns();
	}
	memcpy(req.nonce, m->sess->nonce, 16);
	cfs_hdr_init(&hdr, CFS_OP_SESSION_OPEN);
	hdr.tag = cfs_cpu_to_le64(1);
	rc = cfs_rpc_call(conn, &hdr, body, n_body, NULL, 0, &r, interrupt_fd(c),
			  cfs_boot_ns() + ms_ns(IO_MS));
	if (rc)
		return rc;
	rc = (int)cfs_le32_to_cpu(r.hdr.status);
	if (!rc && (r.body_len != sizeof(*rep) || !rep->session || !rep->slots ||
		    cfs_le32_to_cpu(rep->slots) > CFS_SLOTS_MAX))
		rc = -EPROTO;
	return rc;
}

static uint32_t greeting_flags(const struct cfs_mds *m)
{
	uint32_t flags = cfs_client_hello_flags(m->c, m->shard);

	if (!m->shard)
		flags = CFS_HELLO_LARGE_MAP | (flags & (CFS_HELLO_RESUMES | CFS_HELLO_ATIMES));
	return cfs_session_wants_short_lease(m->c) ? flags & ~CFS_HELLO_RESUMES : flags;
}

int cfs_session_open_at(struct cfs_mds *m, uint32_t node)
{
	struct cfs_client *c = m->c;
	static const uint8_t any[16];
	const struct cfs_rpc_hello greeting = {
		.role = CFS_ROLE_WORKER, .flags = greeting_flags(m),
		.cluster = memcmp(c->cluster, any, 16) ? c->cluster : NULL,
	};
	struct cfs_session_open_rep rep;
	struct cfs_rpc_conn *conn = NULL;
	struct cfs_hello_rep hello;
	int rc;

	rc = cfs_rpc_connect(c->nodes.addr[node], cfs_client_link(c), CONNECT_MS, &conn);
	if (!rc)
		rc = cfs_rpc_hello_with(conn, &greeting, &hello, interrupt_fd(c), cfs_boot_ns() + ms_ns(IO_MS));
	cfs_reach_note(c, node, conn, rc);
	if (!rc && cfs_client_is_superseded(m, &hello))
		rc = CFS_E_NOTLEADER;
	/* Only the leader's format level is certain. */
	if (!rc && !m->shard && !(cfs_le64_to_cpu(hello.features) & CFS_FEAT_WRITERS))
		rc = hello.leader_epoch ? -EPROTONOSUPPORT : CFS_E_NOTLEADER;
	if (!rc)
		rc = session_open_request(m, conn, &rep);
	if (rc == CFS_E_NOTLEADER && !m->shard)
		cfs_client_map_ask(c, conn);
	cfs_rpc_close(conn);
	if (rc)
		return rc;
	if (cfs_le32_to_cpu(rep.flags) & CFS_SESSION_DEPOSED &&
	    !__atomic_exchange_n(&c->deposed, true, __ATOMIC_SEQ_CST))
		cfs_err("another node has become the writer of this directory: this mount can only read from now on");
	if (!greeting.cluster)
		memcpy(c->cluster, hello.cluster, 16);
	cfs_session_set_lease(m, cfs_session_lease_ms(&hello, cfs_session_wants_short_lease(c)));
	__atomic_store_n(&m->leader_epoch, cfs_le64_to_cpu(hello.leader_epoch), __ATOMIC_SEQ_CST);
	if (!m->shard)
		__atomic_store_n(&c->features, cfs_le64_to_cpu(hello.features), __ATOMIC_RELAXED);
	__atomic_store_n(&m->leader, node, __ATOMIC_SEQ_CST);
	m->sess->nonce_set = false;
	m->sess->reclaim_epoch = 0;
	m->sess->silent = false;
	cfs_persist_session(m, 0);
	cfs_slots_reset(&m->slots, cfs_le32_to_cpu(rep.slots));
	__atomic_store_n(&m->no_keeping, false, __ATOMIC_SEQ_CST);
	cfs_persist_session(m, cfs_le64_to_cpu(rep.session));
	__atomic_store_n(&m->session, cfs_le64_to_cpu(rep.session), __ATOMIC_SEQ_CST);
	__atomic_add_fetch(&m->session_gen, 1, __ATOMIC_SEQ_CST);
	cfs_session_set_state(m, CFS_SESS_LIVE);
	cfs_session_renew(m, m->sess->nonce_sent_ns);
	cfs_info("session %llu open at %s, lease %u ms", (unsigned long long)cfs_mds_session(m), c->nodes.addr[node],
		 m->lease_ms);
	return 0;
}

bool cfs_client_is_deposed(const struct cfs_client *c)
{
	return __atomic_load_n(&c->deposed, __ATOMIC_SEQ_CST);
}

const char *cfs_session_why(int rc)
{
	switch (rc) {
	case CFS_E_VERSION:
		return "it speaks another protocol version";
	case CFS_E_CLUSTER:
		return "it belongs to another cluster";
	case CFS_E_NOTLEADER:
		return "it is not the leader, and no leader was found: see claudefs health";
	case CFS_E_GRACE:
		return "it is starting up, or has too many connections";
	case -EPROTONOSUPPORT:
		return "the cluster is older than release 0.5, or not finalized: upgrade it, or finalize it with release 0.5";
	case EUSERS:
		return "it has too many connections: see claudefs health";
	default:
		return rc < 0 ? cfs_tls_strerror(rc) : strerror(rc < 512 ? rc : EPROTO);
	}
}

int cfs_session_open_first(struct cfs_client *c, char *err, size_t errlen)
{
	uint64_t give_up = cfs_boot_ns() + ms_ns(OPEN_PATIENCE_MS);
	unsigned retries = c->o.link.creds ? OPEN_TLS_RETRIES : 0;
	unsigned full_retries = OPEN_FULL_RETRIES;
	int rc = -EIO, soft;

	do {
		bool full = false;

		soft = 0;
		for (uint32_t i = 0; i < __atomic_load_n(&c->nodes.n, __ATOMIC_ACQUIRE); i++) {
			rc = cfs_session_open_at(&c->mds[0], i);
			if (!rc) {
				if (errlen)	/* forget the servers that refused before */
					err[0] = 0;
				return 0;
			}
			if (cfs_interrupted(cfs_thread_self(c))) {
				snprintf(err, errlen, "connecting was cancelled");
				return -EINTR;
			}
			if (rc == -EPROTONOSUPPORT) {
				snprintf(err, errlen, "cannot use %s: %s", c->nodes.addr[i], cfs_session_why(rc));
				return rc;
			}
			if (rc == CFS_E_NOTLEADER || rc == CFS_E_GRACE)
				soft = rc;
			if (rc == -ETIMEDOUT && !soft && retries) {
				retries--;
				soft = rc;
			}
			if (full)	/* the others' answers would hide the cause */
				continue;
			full = rc == EUSERS;
			if (full || !cfs_reach_describe(c, err, errlen))
				snprintf(err, errlen, "cannot reach %s: %s%s", c->nodes.addr[i], cfs_session_why(rc),
					 cfs_connect_hint(c->nodes.addr[i], rc));
		}
		if (full && !full_retries--)
			return -EUSERS;
		if (full)
			soft = EUSERS;
		if (soft)
			poll(NULL, 0, full ? 1000 : 100);
	} while (soft && cfs_boot_ns() < give_up);
	return rc < 0 ? rc : -EIO;
}

void cfs_session_inherit(struct cfs_mds *m)
{
	const struct cfs_pst_head *h = m->c->persist->head;
	const struct cfs_pst_shard saved = cfs_persist_saved(m->c->persist, m->shard);

	if (!saved.session)
		return;
	cfs_session_set_lease(m, cfs_max(h->lease_ms, 100u));
	__atomic_store_n(&m->leader_epoch, saved.leader_epoch, __ATOMIC_SEQ_CST);
	__atomic_store_n(&m->session, saved.session, __ATOMIC_SEQ_CST);
	__atomic_add_fetch(&m->session_gen, 1, __ATOMIC_SEQ_CST);
	cfs_session_set_state(m, CFS_SESS_LIVE);
	cfs_info("session %llu is taken over", (unsigned long long)saved.session);
}
