/* SPDX-License-Identifier: MIT */
/* tls_i.h - private to this directory, which alone knows GnuTLS. */
#ifndef CFS_TLS_TLS_I_H
#define CFS_TLS_TLS_I_H

#include <gnutls/gnutls.h>
#include <gnutls/x509.h>
#include <stdio.h>
#include <sys/types.h>

#include "base/base.h"
#include "tls/creds.h"

#define TLS_FILE_CA "ca.crt"
#define TLS_FILE_CRL "ca.crl"
#define TLS_FILE_CERT "tls.crt"
#define TLS_FILE_KEY "tls.key"
#define TLS_CHAIN_MAX 4u /* certificates that one end shows */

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

/* ---- creds.c ---- */
/* one reading of the directory: never changes, and lives as long as a stream that began with it */
struct tls_keys {
	uint32_t refs; /* atomic */
	uint64_t hash; /* of the files */
	gnutls_certificate_credentials_t own;
	gnutls_x509_trust_list_t trust;
	struct tls_revocation *revocation;
	struct cfs_crl_term crl_term;
	uint32_t crl_digest;
	gnutls_priority_t priority;
	struct cfs_identity self;
	time_t authority_expires;
};

struct tls_keys *cfs_keys_get(struct cfs_creds *creds); /* the newest */
void cfs_keys_put(struct tls_keys *keys);
/* is this chain (DER) good now, for at least @role? 0 or -CFS_TLS_E_*; @who is set in either case, as far as it can be read */
int cfs_keys_verify(const struct tls_keys *keys, const gnutls_datum_t *chain, unsigned n,
		    enum cfs_cert_role role, struct cfs_identity *who);

/* The alert that reports a failure of cfs_keys_verify(), and the error that a fatal alert means. */
gnutls_alert_description_t cfs_tls_alert_for(int err);
int cfs_tls_alert_error(gnutls_alert_description_t alert);

/* ---- subject.c ---- */
/* What a certificate claims. The role is CFS_CERT_NONE unless all of that is understood. */
struct cfs_identity cfs_cert_identity(gnutls_x509_crt_t crt);
/* Adds the role and the restrictions to the subject. Returns a GnuTLS code. */
int cfs_cert_set_units(gnutls_x509_crt_t crt, const struct cfs_identity *who);

#endif
