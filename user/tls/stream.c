/* SPDX-License-Identifier: MIT */
/*
 * stream.c - see stream.h. GnuTLS pulls from and pushes to the caller's memory, which it has for the time of one call. A push never has
 * to wait, so that no call is to be repeated. GnuTLS changes keys by itself before they wear out (RFC 8446 5.5).
 */
#include "tls/stream.h"

#include <stdlib.h>
#include <string.h>

#include "tls/tls_i.h"

#define HANDSHAKE_MAX_BYTES (32u << 10) /* that a stranger can have us keep */
#define PENDING_MAX_BYTES (64u << 10)

struct cfs_tls {
	gnutls_session_t session;
	struct cfs_creds *creds;
	struct tls_keys *keys; /* that the session uses */
	bool accepting, heard, verified, shaken;
	int err;
	struct cfs_identity peer;
	uint64_t verified_by; /* hash of those keys */

	const uint8_t *in; /* during cfs_tls_peek() */
	size_t in_left;
	gnutls_packet_t packet; /* the latest record, */
	gnutls_datum_t plain; /* and what is not consumed of it */

	uint8_t *out; /* during cfs_tls_seal() */
	size_t out_left;
	uint8_t *pending;
	size_t n_pending;
};

/* ---- what GnuTLS calls ------------------------------------------------------------------------- */

static ssize_t pull(gnutls_transport_ptr_t arg, void *buf, size_t len)
{
	struct cfs_tls *tls = arg;

	if (!tls->in_left) {
		gnutls_transport_set_errno(tls->session, EAGAIN);
		return -1;
	}
	len = cfs_min(len, tls->in_left);
	memcpy(buf, tls->in, len);
	tls->in += len;
	tls->in_left -= len;
	return (ssize_t)len;
}

/* as much as there is room for at the caller's */
static size_t put_out(struct cfs_tls *tls, const void *buf, size_t len)
{
	len = cfs_min(len, tls->out_left);
	if (len) {
		tls->out = mempcpy(tls->out, buf, len);
		tls->out_left -= len;
	}
	return len;
}

static ssize_t push(gnutls_transport_ptr_t arg, const void *buf, size_t len)
{
	struct cfs_tls *tls = arg;
	size_t done = put_out(tls, buf, len), total = tls->n_pending + len - done;
	uint8_t *grown;

	if (done == len)
		return (ssize_t)len;
	grown = total <= PENDING_MAX_BYTES ? realloc(tls->pending, total) : NULL;
	if (!grown) {
		gnutls_transport_set_errno(tls->session, ENOMEM);
		return -1;
	}
	memcpy(grown + tls->n_pending, (const uint8_t *)buf + done, len - done);
	tls->pending = grown;
	tls->n_pending = total;
	return (ssize_t)len;
}

/* by the newest keys: what was revoked since the handshake began counts */
static int verify(gnutls_session_t session)
{
	struct cfs_tls *tls = gnutls_transport_get_ptr(session);
	struct tls_keys *keys = cfs_keys_get(tls->creds);
	unsigned n = 0;
	const gnutls_datum_t *chain = gnutls_certificate_get_peers(session, &n);

	tls->err = cfs_keys_verify(keys, chain, n,
				   tls->accepting ? CFS_CERT_CLIENT : CFS_CERT_SERVER, &tls->peer);
	tls->verified = !tls->err;
	tls->verified_by = keys->hash;
	cfs_keys_put(keys);
	return tls->err ? GNUTLS_E_CERTIFICATE_ERROR : 0;
}

/* ---- the handshake, and failures --------------------------------------------------------------- */

static int error_of(struct cfs_tls *tls, int code)
{
	switch (code) {
	case GNUTLS_E_MEMORY_ERROR:
	case GNUTLS_E_PUSH_ERROR:
		return -ENOMEM;
	case GNUTLS_E_NO_CERTIFICATE_FOUND:
	case GNUTLS_E_CERTIFICATE_REQUIRED:
		return -CFS_TLS_E_UNTRUSTED;
	case GNUTLS_E_FATAL_ALERT_RECEIVED:
		return cfs_tls_alert_error(gnutls_alert_get(tls->session));
	}
	return -CFS_TLS_E_BROKEN;
}

/* with a code of GnuTLS's; an error that has been set knows better */
static int fail(struct cfs_tls *tls, int code)
{
	if (!tls->err)
		tls->err = error_of(tls, code);
	if (code == GNUTLS_E_CERTIFICATE_ERROR)
		gnutls_alert_send(tls->session, GNUTLS_AL_FATAL, cfs_tls_alert_for(tls->err));
	else if (code != GNUTLS_E_FATAL_ALERT_RECEIVED)
		gnutls_alert_send_appropriate(tls->session, code);
	return tls->err;
}

static void shake(struct cfs_tls *tls)
{
	int code = gnutls_handshake(tls->session);

	if (!code && !tls->verified)
		code = GNUTLS_E_NO_CERTIFICATE_FOUND;
	if (code && code != GNUTLS_E_AGAIN)
		fail(tls, code);
	tls->shaken = !code;
}

int cfs_tls_create(struct cfs_creds *creds, bool accepting, struct cfs_tls **ret_tls)
{
	unsigned flags = accepting ?
				 GNUTLS_SERVER :
				 GNUTLS_CLIENT | GNUTLS_FORCE_CLIENT_CERT | GNUTLS_KEY_SHARE_TOP;
	struct cfs_tls *tls = calloc(1, sizeof(*tls));
	gnutls_session_t session;

	if (!tls || gnutls_init(&session, flags | GNUTLS_NONBLOCK | GNUTLS_NO_TICKETS))
		goto err;
	*tls = (struct cfs_tls){ .session = session,
				 .creds = creds,
				 .keys = cfs_keys_get(creds),
				 .accepting = accepting };
	if (gnutls_priority_set(session, tls->keys->priority) ||
	    gnutls_credentials_set(session, GNUTLS_CRD_CERTIFICATE, tls->keys->own))
		goto err;
	gnutls_transport_set_ptr(session, tls);
	gnutls_transport_set_pull_function(session, pull);
	gnutls_transport_set_push_function(session, push);
	gnutls_session_set_verify_function(session, verify);
	gnutls_handshake_set_timeout(session, 0); /* time is the caller's business */
	gnutls_handshake_set_max_packet_length(session, HANDSHAKE_MAX_BYTES);
	if (accepting)
		gnutls_certificate_server_set_request(session, GNUTLS_CERT_REQUIRE);
	else
		shake(tls);
	if (tls->err)
		goto err;
	*ret_tls = tls;
	return 0;
err:
	cfs_tls_destroy(tls);
	return -ENOMEM;
}

void cfs_tls_destroy(struct cfs_tls *tls)
{
	if (!tls)
		return;
	gnutls_packet_deinit(tls->packet);
	gnutls_deinit(tls->session);
	cfs_keys_put(tls->keys);
	free(tls->pending);
	free(tls);
}

bool cfs_tls_ready(const struct cfs_tls *tls)
{
	return tls->shaken && !tls->err;
}

const struct cfs_identity *cfs_tls_peer(const struct cfs_tls *tls)
{
	return &tls->peer;
}

const char *cfs_tls_cipher(const struct cfs_tls *tls)
{
	return tls->shaken ? gnutls_cipher_get_name(gnutls_cipher_get(tls->session)) : NULL;
}

int cfs_tls_recheck(struct cfs_tls *tls)
{
	struct tls_keys *keys = cfs_keys_get(tls->creds);
	bool due = keys->hash != tls->verified_by || time(NULL) > tls->peer.expires;
	int code;

	cfs_keys_put(keys);
	if (!due || !cfs_tls_ready(tls))
		return 0;
	code = verify(tls->session);
	return code ? fail(tls, code) : 1;
}

/* ---- receiving --------------------------------------------------------------------------------- */

static void open_record(struct cfs_tls *tls)
{
	ssize_t n = gnutls_record_recv_packet(tls->session, &tls->packet);

	if (n > 0)
		gnutls_packet_get(tls->packet, &tls->plain, NULL);
	else if (n == 0)
		tls->err = -EPIPE;
	else if (n != GNUTLS_E_AGAIN)
		fail(tls, (int)n);
}

ssize_t cfs_tls_peek(struct cfs_tls *tls, const uint8_t *wire, uint32_t *at, uint32_t len,
		     const uint8_t **ret_plain)
{
	tls->in = wire + *at;
	tls->in_left = len - *at;
	if (!tls->heard && tls->in_left >= 2 && !cfs_tls_begins(tls->in, tls->in_left)) {
		tls->err = -CFS_TLS_E_ABSENT;
		fail(tls, GNUTLS_E_UNEXPECTED_PACKET);
	}
	tls->heard |= tls->in_left > 0;
	/* GnuTLS pulls no further than to the end of a record; after one of its own, such as new keys, it wants to be called again */
	while (!tls->err && !tls->plain.size && tls->in_left) {
		if (tls->shaken)
			open_record(tls);
		else
			shake(tls);
	}
	*at = len - (uint32_t)tls->in_left;
	tls->in_left = 0;
	if (tls->err)
		return tls->err;
	*ret_plain = tls->plain.data;
	return tls->plain.size;
}

void cfs_tls_consume(struct cfs_tls *tls, size_t bytes)
{
	CFS_ASSERT(tls->packet && bytes <= tls->plain.size);
	tls->plain.data += bytes;
	tls->plain.size -= (unsigned)bytes;
	if (!tls->plain.size) {
		gnutls_packet_deinit(tls->packet);
		tls->packet = NULL;
	}
}

/* ---- sending ----------------------------------------------------------------------------------- */

size_t cfs_tls_pending(const struct cfs_tls *tls)
{
	return tls->n_pending;
}

static void put_pending(struct cfs_tls *tls)
{
	size_t done = put_out(tls, tls->pending, tls->n_pending);

	tls->n_pending -= done;
	if (tls->n_pending) {
		memmove(tls->pending, tls->pending + done, tls->n_pending);
	} else {
		free(tls->pending);
		tls->pending = NULL;
	}
}

/* `bytes` from `from` on in one piece: where they are, or gathered in `room`, so that small messages share a record */
static const uint8_t *in_one_piece(const struct iovec *part, size_t from, size_t bytes,
				   uint8_t *room)
{
	for (; from >= part->iov_len; part++)
		from -= part->iov_len;
	if (part->iov_len - from >= bytes)
		return (const uint8_t *)part->iov_base + from;
	for (size_t have = 0, n; have < bytes; have += n, part++, from = 0) {
		n = cfs_min(part->iov_len - from, bytes - have);
		memcpy(room + have, (const uint8_t *)part->iov_base + from, n);
	}
	return room;
}

ssize_t cfs_tls_seal(struct cfs_tls *tls, const struct iovec *plain, size_t from, size_t bytes,
		     uint8_t *wire, size_t wire_max)
{
	uint8_t room[CFS_TLS_RECORD_BYTES];
	ssize_t n = 0;

	CFS_ASSERT(!bytes || cfs_tls_ready(tls));
	tls->out = wire;
	tls->out_left = wire_max;
	put_pending(tls);
	for (size_t done = 0; done < bytes; done += (size_t)n) {
		size_t len = cfs_min(bytes - done, sizeof(room));

		n = gnutls_record_send(tls->session, in_one_piece(plain, from + done, len, room),
				       len);
		if (n < 0)
			break;
	}
	tls->out_left = 0;
	return n < 0 ? fail(tls, (int)n) : tls->out - wire;
}
