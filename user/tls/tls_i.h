/* SPDX-License-Identifier: MIT */
/* tls_i.h - private to this directory, which alone knows GnuTLS. */
#ifndef CFS_TLS_TLS_I_H
#define CFS_TLS_TLS_I_H

#include <gnutls/abstract.h>
#include <gnutls/gnutls.h>
#include <gnutls/x509.h>
#include <pthread.h>
#include <stdio.h>
#include <sys/types.h>

#include "base/hex.h"
#include "base/base.h"
#include "tls/creds.h"
#include "tls/token.h"

#define TLS_FILE_CA "ca.crt"
#define TLS_FILE_CRL "ca.crl"
#define TLS_FILE_CERT "tls.crt"
#define TLS_FILE_KEY "tls.key"
#define TLS_CHAIN_MAX 4u /* certificates that one end shows */
#define TLS_SERIAL_BYTES_MAX 64u /* RFC 5280 allows 20 */
/* ALPN (RFC 7301). Released clients do not offer the second, and would fail on a ticket. */
#define TLS_PROTOCOL_GUEST "claudefs-join/1"
#define TLS_PROTOCOL_TICKETS "claudefs-tickets/1"

/* ---- pem.c: files. Failures are -errno, with a line in `why` ---- */
/* writes "DIR/NAME: text"; returns err */
static inline int cfs_pem_fail(char why[CFS_CREDS_WHY_MAX], int err, const char *dir,
			       const char *name, const char *text)
{
	CFS_ASSERT(err < 0);
	snprintf(why, CFS_CREDS_WHY_MAX, "%.300s/%s: %s", dir, name, text);
	return err;
}
/* all of a file, for cfs_pem_free(). secret: -EACCES if everybody can get at it */
int cfs_pem_read(const char *dir, const char *name, bool secret, char why[CFS_CREDS_WHY_MAX],
		 gnutls_datum_t *ret_pem);
/* in one step, and durably */
int cfs_pem_write(const char *dir, const char *name, bool secret, const gnutls_datum_t *pem,
		  char why[CFS_CREDS_WHY_MAX]);
/* 0 or -ENOMEM */
int cfs_pem_append(gnutls_datum_t *pem, const gnutls_datum_t *more);
/* wipes it first; also for what GnuTLS has exported, and for an empty one */
void cfs_pem_free(gnutls_datum_t *pem);

/* ---- revocation.c ---- */
struct tls_revocation;
struct tls_authority_files {
	const char *dir;
	const gnutls_datum_t *authorities, *lists; /* PEM; lists->data NULL: there is no ca.crl */
};
/* Adds the authorities that are not revoked to @trust, which borrows them. -errno with @why. */
int cfs_revocation_load(const struct tls_authority_files *files, gnutls_x509_trust_list_t trust,
			char why[CFS_CREDS_WHY_MAX], struct tls_revocation **ret_revocation);
/* Accepts NULL. */
void cfs_revocation_free(struct tls_revocation *r);
/* Whether the certificate is revoked; whether its issuer is a revoked authority in ca.crt. */
bool cfs_revocation_names(const struct tls_revocation *r, gnutls_x509_crt_t crt);
bool cfs_revocation_names_issuer(const struct tls_revocation *r, gnutls_x509_crt_t crt);
/* Whether @next lacks a list of @now that revokes something, and any newer one of its authority. */
bool cfs_revocation_regresses(const struct tls_revocation *now, const struct tls_revocation *next);
struct cfs_crl_term cfs_revocation_term(const struct tls_revocation *r);
uint32_t cfs_revocation_digest(const struct tls_revocation *r);
bool cfs_crl_is_signed_by(gnutls_x509_crl_t list, gnutls_x509_crt_t authority);

/* ---- crl_merge.c ---- */
struct tls_merge {
	bool strict; /* in: refuse an authority's lists if they lack a revocation that we have */
	bool taken, foreign, lossy; /* an offered list was added; had no signer; was so refused */
	gnutls_datum_t pem; /* if taken: all lists that are not superseded; for cfs_pem_free() */
};
/* All in PEM; have->data NULL: none. The result revokes all that @have does. 0 or -errno. */
int cfs_crl_merge(struct tls_merge *merge, const gnutls_datum_t *authorities,
		  const gnutls_datum_t *have, const gnutls_datum_t *offered);

/* ---- creds.c ---- */
enum tls_file { TLS_CA, TLS_CRL, TLS_CERT, TLS_KEY, TLS_FILES };

struct cfs_creds {
	pthread_mutex_t lock; /* of `keys` and `failure` */
	pthread_mutex_t reading; /* of the files, which can hang. Before `reloading` */
	pthread_mutex_t reloading; /* of the three below, and held to replace `keys`. Before `lock` */
	gnutls_datum_t files[TLS_FILES]; /* what `keys` was made from */
	uint64_t files_hash;
	gnutls_datum_t adopted; /* lists.h */
	struct tls_keys *keys;
	char failure[CFS_CREDS_WHY_MAX]; /* of the last reload; empty: it succeeded */
	enum cfs_cert_role role; /* CFS_CERT_NONE: a guest */
	uint64_t full_handshakes, resumed_handshakes; /* atomic */
	char dir[];
};

/* With `reloading` held: @lists becomes `adopted`, and gets the previous value. */
int cfs_creds_adopt(struct cfs_creds *creds, gnutls_datum_t *lists, char why[CFS_CREDS_WHY_MAX]);

/* one reading of the directory: only its caches change, and it lives as long as a stream that began with it */
struct tls_keys {
	uint32_t refs; /* atomic */
	uint64_t hash; /* of the files and `lists` */
	gnutls_datum_t lists; /* in force, in PEM */
	uint8_t pin[CFS_TOKEN_PIN_BYTES]; /* of a guest, which has no `trust` */
	gnutls_certificate_credentials_t own;
	gnutls_certificate_credentials_t for_guests; /* of a server: with its CA; or NULL */
	gnutls_x509_trust_list_t trust;
	struct tls_revocation *revocation;
	struct cfs_crl_term crl_term;
	uint32_t crl_digest;
	gnutls_priority_t priority;
	struct cfs_identity self;
	time_t authority_expires;
	uint8_t ticket_key[64];
	pthread_mutex_t cache_lock; /* of the two below */
	struct tls_ticket *tickets;
	struct tls_verified **verified; /* NULL for a guest */
};

struct tls_keys *cfs_keys_get(struct cfs_creds *creds); /* the newest */
void cfs_keys_put(struct tls_keys *keys);
/* is this chain (DER) good now, for at least @role? 0 or -CFS_TLS_E_*; @who is set in either case, as far as it can be read */
int cfs_keys_verify(struct tls_keys *keys, const gnutls_datum_t *chain, unsigned n,
		    enum cfs_cert_role role, struct cfs_identity *who);

/* The alert that reports a failure of cfs_keys_verify(), and the error that a fatal alert means. */
gnutls_alert_description_t cfs_tls_alert_for(int err);
int cfs_tls_alert_error(gnutls_alert_description_t alert);

/* ---- verified.c ---- */
struct tls_chain_id {
	uint32_t sha256[8];
};
/* Returns a GnuTLS code. */
int cfs_chain_identify(const gnutls_datum_t *chain, unsigned n, struct tls_chain_id *ret_id);
/* 0 or -ENOMEM */
int cfs_verified_init(struct tls_keys *keys);
void cfs_verified_free(struct tls_keys *keys);
bool cfs_verified_find(struct tls_keys *keys, const struct tls_chain_id *id,
		       struct cfs_identity *ret_who);
void cfs_verified_add(struct tls_keys *keys, const struct tls_chain_id *id,
		      const struct cfs_identity *who, time_t until);

/* ---- tickets.c. An int is a GnuTLS code. Other failures only cost a full handshake ---- */
int cfs_tickets_derive_key(struct tls_keys *keys, const gnutls_datum_t pem[TLS_FILES]);
/* Before the handshake: for a server, and for a client. */
int cfs_tickets_accept(struct tls_keys *keys, gnutls_session_t session);
void cfs_tickets_offer(struct tls_keys *keys, const char *server, gnutls_session_t session);
/* After @session has received a ticket. */
void cfs_tickets_store(struct tls_keys *keys, const char *server, gnutls_session_t session);
void cfs_tickets_forget(struct tls_keys *keys, const char *server);
void cfs_tickets_free(struct tls_keys *keys);

/* ---- ca.c ---- */
struct cfs_ca;
/* Returns a GnuTLS code. */
int cfs_key_generate(gnutls_x509_privkey_t key);
gnutls_x509_crt_t cfs_ca_certificate(const struct cfs_ca *ca);
/* As cfs_ca_issue(), for a key that is elsewhere. cfs_pem_free() follows in any case. */
int cfs_ca_sign(struct cfs_ca *ca, const struct cfs_identity *who, gnutls_pubkey_t key,
		gnutls_datum_t *ret_pem);

/* ---- token.c, token_store.c ---- */
/* Whether this server's authority has a token that has not expired. One stat(2). */
bool cfs_token_any_valid(const struct cfs_creds *creds);

/* ---- guest.c. An int is a GnuTLS code unless stated ---- */
/* For a server, after a guest's ClientHello. */
int cfs_guest_welcome(gnutls_session_t session, const struct cfs_creds *creds,
		      const struct tls_keys *keys);
/* Sets keys->for_guests if an authority in ca.crt has issued @own. */
void cfs_guest_prepare(struct tls_keys *keys, gnutls_x509_crt_t own, gnutls_x509_privkey_t key);
/* As cfs_keys_verify(), for a guest that checks its server. */
int cfs_guest_verify(const struct tls_keys *keys, const gnutls_datum_t *chain, unsigned n,
		     struct cfs_identity *who);
bool cfs_cert_pin(gnutls_x509_crt_t crt, uint8_t ret_pin[CFS_TOKEN_PIN_BYTES]);

/* ---- subject.c ---- */
/* What a certificate claims. The role is CFS_CERT_NONE unless all of that is understood. */
struct cfs_identity cfs_cert_identity(gnutls_x509_crt_t crt);
/* Adds the role and the restrictions to the subject. Returns a GnuTLS code. */
int cfs_cert_set_units(gnutls_x509_crt_t crt, const struct cfs_identity *who);

/* crl_merge.c: whether @outer names every serial of @inner. False if that cannot be read. */
bool cfs_crl_contains(gnutls_x509_crl_t outer, gnutls_x509_crl_t inner);
/* Adds the entries of @from that @except lacks. Either may be NULL. Returns a code of GnuTLS. */
int cfs_crl_copy(gnutls_x509_crl_t to, gnutls_x509_crl_t from, gnutls_x509_crl_t except);

#endif
