// SPDX-License-Identifier: MIT
/* stat.c - a leader's counters and sessions, for status and metrics. It runs on the shard's thread. */
#include "server/leader/fair.h"

#include "base/version.h"
#include "tls/creds.h"

#include <jansson.h>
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

struct json_t *cfs_shard_waits_json(const struct cfs_shard *s)
{
	static const char *const names[WAIT_REASONS] = {
		[WAIT_KEY] = "request",	  [WAIT_RECALL] = "recall", [WAIT_RANGES] = "range_lease",
		[WAIT_OPEN] = "open",	  [WAIT_LOCK] = "lock",	    [WAIT_SHARD] = "shard",
		[WAIT_PAUSE] = "barrier", [WAIT_TURN] = "leader",   [WAIT_BATCH] = "batch",
		[WAIT_COMMIT] = "commit", [WAIT_MARK] = "mark",	    [WAIT_ATIME] = "atime",
		[WAIT_CROWD] = "crowd",
	};
	json_t *waits = json_object();

	for (enum wait_reason reason = WAIT_NONE + 1; reason < WAIT_REASONS; reason++)
		json_object_set_new(waits, names[reason],
				    json_integer((json_int_t)s->waits_by_reason[reason]));
	json_object_set_new(waits, "fair_share", json_integer((json_int_t)s->st.held_back));
	return waits;
}

/* A client chooses its own name, so all but printable ASCII becomes \xNN. */
static json_t *text_json(const char *text)
{
	char escaped[CFS_NAME_MAX * 4 + 1];
	size_t len = 0;

	for (size_t i = 0; i < CFS_NAME_MAX && text[i]; i++) {
		const unsigned char c = (unsigned char)text[i];

		if (c < ' ' || c > '~' || c == '\\')
			len += (size_t)snprintf(escaped + len, sizeof(escaped) - len, "\\x%02x", c);
		else
			escaped[len++] = (char)c;
	}
	return json_stringn(escaped, len);
}

static json_t *held_json(struct cfs_shard *s, const struct fair_row *row)
{
	const json_int_t id = (json_int_t)row->owner.id;
	json_t *json =
		json_pack("{sI sI sf sf}", "shard", (json_int_t)s->p.shard, "waiting",
			  (json_int_t)row->waiting, "requests_per_s",
			  (double)row->held * CFS_NSEC_PER_SEC / (double)row->span_ns, "wait_s",
			  (double)row->wait_ns / (double)row->held / CFS_NSEC_PER_SEC);

	switch (row->owner.kind) {
	case FAIR_USER:
		json_object_set_new(json, "uid", json_integer(id));
		break;
	case FAIR_SESSION:
		json_object_set_new(json, "id", json_integer(id));
		json_object_set_new(json, "name",
				    text_json(cfs_shard_session_name(s, row->owner.id) ?: ""));
		break;
	case FAIR_CERTIFICATE:
		json_object_set_new(json, "certificate", text_json(row->certificate));
		break;
	}
	return json;
}

struct json_t *cfs_shard_held_json(struct cfs_shard *s)
{
	struct fair_row rows[FAIR_ROWS_MAX];
	json_t *list = json_array();

	for (unsigned i = 0, n = fair_report(s, rows); i < n; i++)
		json_array_append_new(list, held_json(s, &rows[i]));
	return list;
}

static const char *state_of(const struct shard_sess *sess, int64_t left_ns)
{
	if (sess->evicting || sess->fencing)
		return "evicting";
	if (sess_is_keeper(sess))
		return "keeper";
	if (silence_is_on(&sess->silence))
		return "silent";
	return left_ns < 0 ? "expired" : "live";
}

static json_t *session_json(const struct cfs_shard *s, const struct shard_sess *sess)
{
	const int64_t left_ns = (int64_t)(sess->deadline_ns - cfs_clock_boot_ns(s->p.clock));
	const char *certificate = "", *address = "", *version = "", *atime = "";
	char version_text[CFS_VERSION_TEXT_BYTES];
	json_int_t recalls = 0;

	if (!cfs_list_empty(&sess->conns)) {
		const struct shard_conn *conn =
			cfs_list_first(&sess->conns, struct shard_conn, sess_link);

		certificate = conn->conn->who ? conn->conn->who->name : "";
		address = conn->conn->peer;
		version = cfs_version_text(conn->version, version_text);
		atime = (sess->cb ?: conn)->reports_atimes ? "yes" : "no";
	}
	for (const struct cfs_list *pos = sess->brks.next; pos != &sess->brks; pos = pos->next)
		recalls++;
	return json_pack("{sI so so so so ss sI ss sI sb sI sI sI sI sb}", "id",
			 (json_int_t)sess->id, "name", text_json(sess->name), "certificate",
			 text_json(certificate), "address", text_json(address), "version",
			 text_json(version), "atime", atime, "client",
			 (json_int_t)cfs_meta_session_client(s->p.meta, sess->id), "state",
			 state_of(sess, left_ns), "connections", (json_int_t)sess->n_conns,
			 "callback", sess->cb != NULL, "requests", (json_int_t)sess->n_ops,
			 "leases", (json_int_t)sess->leases.n, "recalls", recalls, "deadline_ms",
			 (json_int_t)(left_ns / (int64_t)CFS_NSEC_PER_MSEC), "fencing",
			 sess->fencing);
}

static json_t *counters_json(struct cfs_shard *s)
{
	struct cfs_shard_stat st;

	cfs_shard_stat(s, &st);
#define COUNT(field) #field, (json_int_t)st.field
	return json_pack(
		"{sI sb sI sb sI sI sI sI sI sI sI sI sI sI sI sI sI sI sI sI sI sI s[] sI}",
		"shard", (json_int_t)s->p.shard, "leader", st.leader, "epoch", (json_int_t)s->epoch,
		"grace", st.grace, "applied", (json_int_t)cfs_meta_applied(s->p.meta), COUNT(conns),
		COUNT(dir_leases), COUNT(file_leases), COUNT(lease_bytes), COUNT(leases_max),
		COUNT(leases_shed), COUNT(requests), COUNT(batches), COUNT(batched_requests),
		COUNT(breaks_sent), COUNT(asks_sent), COUNT(fenced), COUNT(replays), COUNT(waits),
		COUNT(lock_waiters), "requests_in_progress", (json_int_t)s->op_pool.used,
		"n_sessions", (json_int_t)st.sessions, "sessions", "sessions_left_out",
		(json_int_t)st.sessions);
}

struct json_t *cfs_shard_json(struct cfs_shard *s, uint64_t first_id, size_t max_bytes)
{
	json_t *page = counters_json(s);
	json_int_t left_out = (json_int_t)s->sessions.n;
	struct cfs_list *pos;
	size_t bytes;

	if (!page)
		return NULL;
	bytes = json_dumpb(page, NULL, 0, JSON_COMPACT);
	cfs_list_for_each(pos, &s->sess_list) {
		const struct shard_sess *sess = cfs_list_entry(pos, struct shard_sess, link);

		if (sess->id >= first_id) {
			json_t *entry = session_json(s, sess);

			bytes += json_dumpb(entry, NULL, 0, JSON_COMPACT) + 1;
			if (bytes > max_bytes) {
				json_decref(entry);
				break;
			}
			if (json_array_append_new(json_object_get(page, "sessions"), entry))
				break;
		}
		left_out--;
	}
	json_integer_set(json_object_get(page, "sessions_left_out"), left_out);
	return page;
}
