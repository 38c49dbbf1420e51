/* SPDX-License-Identifier: MIT */
/* stat.c - numbers of a shard leader for status pages and metrics. Reads only; the shard's thread. */
#include "server/leader/serve/serve.h"
#include "tls/creds.h"

#include "base/version.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

void cfs_shard_stat(struct cfs_shard *s, struct cfs_shard_stat *ret)
{
	*ret = s->st;
	ret->sessions = s->sessions.n;
	ret->conns = s->conns.n;
	ret->dir_leases = s->leases.dir_leases;
	ret->file_leases = s->leases.file_leases;
	ret->lease_bytes = cfs_leases_bytes(&s->leases);
	ret->leases_max = s->leases.max;
	ret->granted_bytes = s->space.granted;
	ret->dangling_junctions = cfs_meta_shards(s->p.meta)->dangling;
	ret->unattached_volumes = audit_unattached(s);
	ret->leader = s->leader;
	ret->grace = s->leader && (s->grace || !s->ready);
}

static CFS_PRINTF(2, 3) void put(struct cfs_builder *b, const char *fmt, ...)
{
	size_t room = b->cap - b->len;
	va_list ap;
	int n;

	va_start(ap, fmt);
	n = vsnprintf((char *)b->buf + b->len, room, fmt, ap);
	va_end(ap);
	if (n < 0 || (size_t)n >= room)
		b->err = "text";
	else if (!b->err)
		b->len += (size_t)n;
}

/* a JSON string: what a client calls itself is anything */
static void put_string(struct cfs_builder *b, const char *str)
{
	put(b, "\"");
	for (; *str && !b->err; str++) {
		unsigned char ch = (unsigned char)*str;

		if (ch == '"')
			put(b, "\\\"");
		else if (ch < 0x20 || ch >= 0x7f || ch == '\\')
			put(b, "\\\\x%02x", ch);
		else
			put(b, "%c", ch);
	}
	put(b, "\"");
}

/* empty without TLS, and while the session has no connection */
static const char *certificate_name(const struct shard_sess *sess)
{
	const struct cfs_identity *who =
		cfs_list_empty(&sess->conns) ? NULL : cfs_list_first(&sess->conns, struct shard_conn, sess_link)->conn->who;

	return who ? who->name : "";
}

static void put_session(struct cfs_builder *b, const struct cfs_shard *s, const struct shard_sess *sess)
{
	int64_t left_ns = (int64_t)(sess->deadline_ns - cfs_clock_boot_ns(s->p.clock));
	const struct shard_conn *conn = cfs_list_empty(&sess->conns) ? NULL : cfs_list_first(&sess->conns, struct shard_conn, sess_link);
	char version[CFS_VERSION_TEXT_BYTES];
	unsigned recalls = 0;

	for (const struct cfs_list *pos = sess->brks.next; pos != &sess->brks; pos = pos->next)
		recalls++;
	put(b, "{\"id\":%" PRIu64 ",\"name\":", sess->id);
	put_string(b, sess->name);
	put(b, ",\"certificate\":");
	put_string(b, certificate_name(sess));
	put(b, ",\"address\":");
	put_string(b, conn ? conn->conn->peer : "");
	put(b, ",\"version\":");
	put_string(b, conn ? cfs_version_text(conn->version, version) : "");
	put(b, ",\"atime\":");
	put_string(b, !conn ? "" : atime_is_recorded(s, sess->cb ?: conn) ? "yes" : "no");
	put(b, ",\"client\":%u", cfs_meta_session_client(s->p.meta, sess->id));
	put(b, ",\"state\":\"%s\"", sess->evicting || sess->fencing ? "evicting" :
	    silence_is_on(&sess->silence) ? "silent" : left_ns < 0 ? "expired" : "live");
	put(b, ",\"connections\":%u,\"callback\":%s,\"requests\":%u,\"leases\":%" PRIu64 ",\"recalls\":%u,\"deadline_ms\":%"
	       PRId64 ",\"fencing\":%s}",
	    sess->n_conns, sess->cb ? "true" : "false", sess->n_ops, sess->leases.n, recalls,
	    left_ns / (int64_t)CFS_NSEC_PER_MSEC, sess->fencing ? "true" : "false");
}

int cfs_shard_json(struct cfs_shard *s, uint64_t first_id, char *buf, size_t len)
{
	const size_t tail = sizeof("],\"sessions_left_out\":18446744073709551615}");
	struct cfs_shard_stat st;
	struct cfs_builder b;
	struct cfs_list *pos;
	uint64_t left_out = s->sessions.n;

	if (len <= tail)
		return -ENOSPC;
	cfs_shard_stat(s, &st);
	cfs_builder_init(&b, buf, len - tail);
	put(&b, "{\"shard\":%u,\"leader\":%s,\"epoch\":%" PRIu64 ",\"grace\":%s,\"applied\":%" PRIu64, s->p.shard,
	    st.leader ? "true" : "false", s->epoch, st.grace ? "true" : "false", cfs_meta_applied(s->p.meta));
#define PUT(field) put(&b, ",\"" #field "\":%" PRIu64, st.field)
	PUT(conns);
	PUT(dir_leases);
	PUT(file_leases);
	PUT(lease_bytes);
	PUT(leases_max);
	PUT(leases_shed);
	PUT(requests);
	PUT(batches);
	PUT(batched_requests);
	PUT(breaks_sent);
	PUT(asks_sent);
	PUT(fenced);
	PUT(replays);
	PUT(waits);
	PUT(lock_waiters);
#undef PUT
	put(&b, ",\"requests_in_progress\":%" PRIu64 ",\"n_sessions\":%" PRIu64 ",\"sessions\":[", s->op_pool.used,
	    s->sessions.n);
	if (b.err)
		return -ENOSPC;
	cfs_list_for_each(pos, &s->sess_list) {
		const struct shard_sess *sess = cfs_list_entry(pos, struct shard_sess, link);
		size_t before = b.len;

		if (sess->id >= first_id) {
			put(&b, "%s", buf[before - 1] == '[' ? "" : ",");
			put_session(&b, s, sess);
		}
		if (b.err) {
			b.len = before;
			break;
		}
		left_out--;
	}
	b.err = NULL;
	b.cap = len;
	put(&b, "],\"sessions_left_out\":%" PRIu64 "}", left_out);
	CFS_ASSERT(!b.err);
	return (int)b.len;
}
