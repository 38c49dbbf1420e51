/* SPDX-License-Identifier: MIT */
/* creds.c - see creds.h. One function judges every certificate: ours at the start, the other end's in the handshake, and again later. */
#include "tls/tls_i.h"

#include <jansson.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "base/hash.h"

#define PRIORITY                                                                                  \
	"NORMAL:-VERS-ALL:+VERS-TLS1.3:-CIPHER-ALL:+AES-128-GCM:+AES-256-GCM:+CHACHA20-POLY1305:" \
	"-GROUP-ALL:+GROUP-X25519:+GROUP-SECP256R1"
#define VERIFY_FLAGS \
	GNUTLS_PROFILE_TO_VFLAGS(GNUTLS_PROFILE_MEDIUM) /* 112 bits: RSA from 2048 on, no SHA-1 */

/* ---- words ------------------------------------------------------------------------------------- */

static const char *error_text(int err)
{
	switch (-err) {
	case CFS_TLS_E_REQUIRED:
		return "it speaks only TLS, and we were given no certificate (option tls)";
	case CFS_TLS_E_ABSENT:
		return "it takes no part in a TLS handshake: it lacks the option tls, is going "
		       "down, or is no ClaudeFS server";
	case CFS_TLS_E_REFUSED:
		return "it does not accept our certificate, and says why in its log";
	case CFS_TLS_E_OWN_UNTRUSTED:
		return "it does not accept our certificate: no authority in its " TLS_FILE_CA
		       " vouches for it";
	case CFS_TLS_E_OWN_EXPIRED:
		return "it does not accept our certificate: it has expired, or is not valid yet";
	case CFS_TLS_E_OWN_REVOKED:
		return "it does not accept our certificate: it is revoked";
	case CFS_TLS_E_UNTRUSTED:
		return "it has no sound certificate of an authority in " TLS_FILE_CA;
	case CFS_TLS_E_EXPIRED:
		return "its certificate has expired, or is not valid yet by this machine's clock";
	case CFS_TLS_E_REVOKED:
		return "its certificate is revoked";
	case CFS_TLS_E_ROLE:
		return "its certificate is not for this role, or has a claudefs- unit that is not valid";
	case CFS_TLS_E_NO_GUESTS:
		return "it has no valid join token";
	case CFS_TLS_E_BROKEN:
		return "what it sent is not TLS 1.3, or was changed on the way";
	}
	return NULL;
}

bool cfs_tls_is_error(int err)
{
	return error_text(err);
}

/* RFC 8446 6.2 */
static const struct {
	gnutls_alert_description_t alert;
	enum cfs_tls_error sent_for, received_as;
} alerts[] = {
	{ GNUTLS_A_UNKNOWN_CA, CFS_TLS_E_UNTRUSTED, CFS_TLS_E_OWN_UNTRUSTED },
	{ GNUTLS_A_CERTIFICATE_EXPIRED, CFS_TLS_E_EXPIRED, CFS_TLS_E_OWN_EXPIRED },
	{ GNUTLS_A_CERTIFICATE_REVOKED, CFS_TLS_E_REVOKED, CFS_TLS_E_OWN_REVOKED },
	{ GNUTLS_A_BAD_CERTIFICATE, CFS_TLS_E_ROLE, CFS_TLS_E_REFUSED },
};

gnutls_alert_description_t cfs_tls_alert_for(int err)
{
	for (size_t i = 0; i < CFS_ARRAY_SIZE(alerts); i++)
		if (-err == (int)alerts[i].sent_for)
			return alerts[i].alert;
	return GNUTLS_A_BAD_CERTIFICATE;
}

int cfs_tls_alert_error(gnutls_alert_description_t alert)
{
	for (size_t i = 0; i < CFS_ARRAY_SIZE(alerts); i++)
		if (alert == alerts[i].alert)
			return -(int)alerts[i].received_as;
	return alert == GNUTLS_A_NO_APPLICATION_PROTOCOL ? -CFS_TLS_E_NO_GUESTS : -CFS_TLS_E_BROKEN;
}

bool cfs_tls_is_refusal(int err)
{
	for (size_t i = 0; i < CFS_ARRAY_SIZE(alerts); i++)
		if (-err == (int)alerts[i].received_as)
			return true;
	return false;
}

const char *cfs_tls_strerror(int err)
{
	return error_text(err) ?: strerror(-err);
}

const char *cfs_cert_role_name(enum cfs_cert_role role)
{
	static const char *const names[] = { "none", [CFS_CERT_CLIENT] = "client",
					     [CFS_CERT_ADMIN] = "admin",
					     [CFS_CERT_SERVER] = "server" };

	return names[role];
}

enum cfs_cert_role cfs_cert_role_parse(const char *name)
{
	enum cfs_cert_role role = CFS_CERT_SERVER;

	while (role != CFS_CERT_NONE && strcmp(name, cfs_cert_role_name(role)))
		role--;
	return role;
}

/* ---- certificates ------------------------------------------------------------------------------ */

static int verdict(unsigned status)
{
	const unsigned times = GNUTLS_CERT_EXPIRED | GNUTLS_CERT_NOT_ACTIVATED;

	if (status & times && !(status & GNUTLS_CERT_SIGNER_NOT_FOUND))
		return -CFS_TLS_E_EXPIRED;
	return status ? -CFS_TLS_E_UNTRUSTED : 0;
}

int cfs_keys_verify(struct tls_keys *keys, const gnutls_datum_t *chain, unsigned n,
		    enum cfs_cert_role role, struct cfs_identity *who)
{
	gnutls_x509_crt_t crts[TLS_CHAIN_MAX] = { 0 };
	int rc = -CFS_TLS_E_UNTRUSTED;
	time_t until = keys->authority_expires;
	struct tls_chain_id id;
	unsigned status;

	*who = (struct cfs_identity){ 0 };
	if (!chain || !n || n > TLS_CHAIN_MAX || cfs_chain_identify(chain, n, &id))
		return rc;
	if (cfs_verified_find(keys, &id, who))
		return who->role < role ? -CFS_TLS_E_ROLE : 0;
	for (unsigned i = 0; i < n; i++)
		if (gnutls_x509_crt_init(&crts[i]) ||
		    gnutls_x509_crt_import(crts[i], &chain[i], GNUTLS_X509_FMT_DER))
			goto out;
	*who = cfs_cert_identity(crts[0]);
	if (!gnutls_x509_trust_list_verify_crt(keys->trust, crts, n, VERIFY_FLAGS, &status, NULL))
		rc = verdict(status);
	for (unsigned i = 0; i < n; i++)
		if (cfs_revocation_names(keys->revocation, crts[i]) ||
		    (rc && cfs_revocation_names_issuer(keys->revocation, crts[i])))
			rc = -CFS_TLS_E_REVOKED;
	for (unsigned i = 0; i < n; i++)
		until = cfs_min(until, gnutls_x509_crt_get_expiration_time(crts[i]));
	if (!rc)
		cfs_verified_add(keys, &id, who, until);
	if (!rc && who->role < role)
		rc = -CFS_TLS_E_ROLE;
out:
	for (unsigned i = 0; i < n; i++)
		gnutls_x509_crt_deinit(crts[i]);
	return rc;
}

/* ---- one reading of the directory -------------------------------------------------------------- */

static const char *const file_names[TLS_FILES] = { TLS_FILE_CA, TLS_FILE_CRL, TLS_FILE_CERT,
						   TLS_FILE_KEY };

struct tls_keys *cfs_keys_get(struct cfs_creds *creds)
{
	struct tls_keys *keys;

	pthread_mutex_lock(&creds->lock);
	keys = creds->keys;
	__atomic_add_fetch(&keys->refs, 1, __ATOMIC_RELAXED);
	pthread_mutex_unlock(&creds->lock);
	return keys;
}

void cfs_keys_put(struct tls_keys *keys)
{
	if (!keys || __atomic_sub_fetch(&keys->refs, 1, __ATOMIC_ACQ_REL))
		return;
	if (keys->own)
		gnutls_certificate_free_credentials(keys->own);
	if (keys->for_guests)
		gnutls_certificate_free_credentials(keys->for_guests);
	cfs_pem_free(&keys->lists);
	gnutls_x509_trust_list_deinit(keys->trust, 0);
	cfs_revocation_free(keys->revocation);
	gnutls_priority_deinit(keys->priority);
	cfs_tickets_free(keys);
	cfs_verified_free(keys);
	pthread_mutex_destroy(&keys->cache_lock);
	free(keys);
}

/* GnuTLS 3.7 takes any Ed25519 key for any such certificate; and while they are renewed, one of the two files is the newer */
static bool is_key_of(gnutls_x509_privkey_t key, gnutls_x509_crt_t crt)
{
	uint8_t a[64], b[64];
	size_t a_len = sizeof(a), b_len = sizeof(b);

	return !gnutls_x509_privkey_get_key_id(key, 0, a, &a_len) &&
	       !gnutls_x509_crt_get_key_id(crt, 0, b, &b_len) && a_len == b_len &&
	       !memcmp(a, b, a_len);
}

static int add_own(struct tls_keys *keys, const char *dir, const gnutls_datum_t *pem, char *why)
{
	gnutls_x509_crt_t crts[TLS_CHAIN_MAX];
	gnutls_x509_privkey_t key = NULL;
	unsigned max = TLS_CHAIN_MAX;
	int n, rc = 0;

	n = gnutls_x509_crt_list_import(crts, &max, &pem[TLS_CERT], GNUTLS_X509_FMT_PEM,
					GNUTLS_X509_CRT_LIST_IMPORT_FAIL_IF_EXCEED);
	if (n <= 0)
		rc = cfs_pem_fail(why, -EINVAL, dir, TLS_FILE_CERT,
				  "not 1 to 4 certificates in PEM");
	else if (gnutls_x509_privkey_init(&key) ||
		 gnutls_x509_privkey_import(key, &pem[TLS_KEY], GNUTLS_X509_FMT_PEM))
		rc = cfs_pem_fail(why, -EINVAL, dir, TLS_FILE_KEY,
				  "not a key in PEM, without a password");
	else if (!is_key_of(key, crts[0]) ||
		 gnutls_certificate_set_x509_key(keys->own, crts, n, key) < 0)
		rc = cfs_pem_fail(why, -EINVAL, dir, TLS_FILE_KEY, "not the key of " TLS_FILE_CERT);
	else if (cfs_cert_identity(crts[0]).role == CFS_CERT_SERVER)
		cfs_guest_prepare(keys, crts[0], key);
	while (n > 0)
		gnutls_x509_crt_deinit(crts[--n]);
	gnutls_x509_privkey_deinit(key);
	return rc;
}

/* of the certificates in @pem after the first @skip; @so_far if none is earlier */
static time_t first_expiry(const gnutls_datum_t *pem, unsigned skip, time_t so_far)
{
	gnutls_x509_crt_t *crts;
	unsigned n;

	if (gnutls_x509_crt_list_import2(&crts, &n, pem, GNUTLS_X509_FMT_PEM, 0) < 0)
		return so_far;
	for (unsigned i = 0; i < n; i++) {
		const time_t expires = gnutls_x509_crt_get_expiration_time(crts[i]);

		if (i >= skip && (!so_far || expires < so_far))
			so_far = expires;
		gnutls_x509_crt_deinit(crts[i]);
	}
	gnutls_free(crts);
	return so_far;
}

static int keys_fill(struct tls_keys *keys, const struct cfs_creds *creds,
		     const gnutls_datum_t *pem, char *why)
{
	gnutls_datum_t chain[TLS_CHAIN_MAX];
	const char *dir = creds->dir;
	unsigned n = 0;
	int rc;

	if (gnutls_certificate_allocate_credentials(&keys->own) ||
	    gnutls_x509_trust_list_init(&keys->trust, 0) || cfs_verified_init(keys) ||
	    cfs_tickets_derive_key(keys, pem) ||
	    gnutls_priority_init(&keys->priority, PRIORITY, NULL))
		return cfs_pem_fail(why, -EINVAL, dir, "", "GnuTLS cannot be set up for TLS 1.3");
	rc = cfs_revocation_load(&(struct tls_authority_files){ dir, &pem[TLS_CA], &keys->lists },
				 keys->trust, why, &keys->revocation);
	if (rc)
		return rc;
	keys->crl_term = cfs_revocation_term(keys->revocation);
	keys->crl_digest = cfs_revocation_digest(keys->revocation);
	rc = add_own(keys, dir, pem, why);
	if (rc)
		return rc;
	keys->authority_expires = first_expiry(&pem[TLS_CERT], 1, first_expiry(&pem[TLS_CA], 0, 0));
	while (n < CFS_ARRAY_SIZE(chain) &&
	       !gnutls_certificate_get_crt_raw(keys->own, 0, n, &chain[n]))
		n++;
	rc = cfs_keys_verify(keys, chain, n, creds->role, &keys->self);
	return rc ? cfs_pem_fail(why, rc, dir, TLS_FILE_CERT, error_text(rc)) : 0;
}

/* The lists of ca.crl, and the adopted ones that ca.crt still vouches for. */
static int join_lists(struct tls_keys *keys, const struct cfs_creds *creds,
		      const gnutls_datum_t *pem, char *why)
{
	struct tls_merge merge = { .strict = false };
	int rc = 0;

	if (creds->adopted.data)
		rc = cfs_crl_merge(&merge, &pem[TLS_CA], &pem[TLS_CRL], &creds->adopted);
	keys->lists = merge.pem;
	if (!rc && !merge.taken && pem[TLS_CRL].data)
		rc = cfs_pem_append(&keys->lists, &pem[TLS_CRL]);
	return rc ? cfs_pem_fail(why, rc, creds->dir, TLS_FILE_CRL,
				 "it or " TLS_FILE_CA " cannot be parsed") :
		    0;
}

static int keys_replace(struct cfs_creds *creds, const gnutls_datum_t *pem, uint64_t hash,
			char *why)
{
	struct tls_keys *keys = calloc(1, sizeof(*keys)), *old = creds->keys;
	const bool files_changed = old && hash != creds->files_hash;
	int rc;

	if (!keys)
		return cfs_pem_fail(why, -ENOMEM, creds->dir, "", strerror(ENOMEM));
	keys->refs = 1;
	pthread_mutex_init(&keys->cache_lock, NULL);
	rc = join_lists(keys, creds, pem, why) ?: keys_fill(keys, creds, pem, why);
	keys->hash = keys->lists.data ? cfs_hash64(keys->lists.data, keys->lists.size, hash) : hash;
	/* Not for a mount: it has no health report, and its renewal would fail unnoticed. */
	if (!rc && files_changed && creds->role == CFS_CERT_SERVER &&
	    cfs_revocation_regresses(old->revocation, keys->revocation))
		rc = cfs_pem_fail(why, -ESTALE, creds->dir, TLS_FILE_CRL,
				  "a list is missing or older than the one in use, "
				  "which would undo revocations");
	if (!rc) {
		creds->files_hash = hash;
		pthread_mutex_lock(&creds->lock);
		creds->keys = keys;
		pthread_mutex_unlock(&creds->lock);
	}
	cfs_keys_put(rc ? keys : old);
	return rc;
}

static void swap_pem(gnutls_datum_t *a, gnutls_datum_t *b)
{
	const gnutls_datum_t first = *a;

	*a = *b;
	*b = first;
}

int cfs_creds_adopt(struct cfs_creds *creds, gnutls_datum_t *lists, char why[CFS_CREDS_WHY_MAX])
{
	int rc;

	swap_pem(&creds->adopted, lists);
	rc = keys_replace(creds, creds->files, creds->files_hash, why);
	if (rc)
		swap_pem(&creds->adopted, lists);
	return rc;
}

int cfs_creds_reload(struct cfs_creds *creds, char why[CFS_CREDS_WHY_MAX])
{
	gnutls_datum_t pem[TLS_FILES] = { 0 };
	uint64_t hash = 0;
	int rc = 0;

	pthread_mutex_lock(&creds->reading);
	for (unsigned i = 0; i < TLS_FILES && !rc; i++) {
		rc = cfs_pem_read(creds->dir, file_names[i], i == TLS_KEY, why, &pem[i]);
		if (!rc)
			hash = cfs_hash64(pem[i].data, pem[i].size, hash);
		else if (rc == -ENOENT && i == TLS_CRL)
			rc = 0;
	}
	pthread_mutex_lock(&creds->reloading);
	if (!rc && (!creds->keys || creds->files_hash != hash))
		rc = keys_replace(creds, pem, hash, why) ?: 1;
	for (unsigned i = 0; rc > 0 && i < TLS_FILES; i++)
		swap_pem(&creds->files[i], &pem[i]);
	pthread_mutex_lock(&creds->lock);
	snprintf(creds->failure, sizeof(creds->failure), "%s", rc < 0 ? why : "");
	pthread_mutex_unlock(&creds->lock);
	pthread_mutex_unlock(&creds->reloading);
	pthread_mutex_unlock(&creds->reading);
	for (unsigned i = 0; i < TLS_FILES; i++)
		cfs_pem_free(&pem[i]);
	return rc;
}

bool cfs_creds_reload_failed(struct cfs_creds *creds, char why[CFS_CREDS_WHY_MAX])
{
	pthread_mutex_lock(&creds->lock);
	snprintf(why, CFS_CREDS_WHY_MAX, "%s", creds->failure);
	pthread_mutex_unlock(&creds->lock);
	return why[0];
}

/* ---- life -------------------------------------------------------------------------------------- */

static struct cfs_creds *creds_new(const char *dir, enum cfs_cert_role role)
{
	struct cfs_creds *creds = calloc(1, sizeof(*creds) + strlen(dir) + 1);

	if (!creds)
		return NULL;
	pthread_mutex_init(&creds->lock, NULL);
	pthread_mutex_init(&creds->reading, NULL);
	pthread_mutex_init(&creds->reloading, NULL);
	creds->role = role;
	memcpy(creds->dir, dir, strlen(dir) + 1);
	return creds;
}

int cfs_creds_open_guest(const struct cfs_token *token, struct cfs_creds **ret_creds)
{
	struct cfs_creds *creds = creds_new("", CFS_CERT_NONE);
	struct tls_keys *keys = creds ? calloc(1, sizeof(*keys)) : NULL;

	if (keys) {
		keys->refs = 1;
		pthread_mutex_init(&keys->cache_lock, NULL);
		memcpy(keys->pin, token->pin, sizeof(keys->pin));
		creds->keys = keys;
	}
	if (!keys || gnutls_certificate_allocate_credentials(&keys->own) ||
	    gnutls_priority_init(&keys->priority, PRIORITY, NULL)) {
		cfs_creds_close(creds);
		return -ENOMEM;
	}
	*ret_creds = creds;
	return 0;
}

int cfs_creds_open(const char *dir, enum cfs_cert_role role, char why[CFS_CREDS_WHY_MAX],
		   struct cfs_creds **ret_creds)
{
	struct cfs_creds *creds = creds_new(dir, role);
	int rc;

	CFS_ASSERT(role != CFS_CERT_NONE);
	if (!creds)
		return cfs_pem_fail(why, -ENOMEM, dir, "", strerror(ENOMEM));
	rc = cfs_creds_reload(creds, why);
	if (rc < 0) {
		cfs_creds_close(creds);
		return rc;
	}
	*ret_creds = creds;
	return 0;
}

void cfs_creds_close(struct cfs_creds *creds)
{
	if (!creds)
		return;
	cfs_keys_put(creds->keys);
	for (unsigned i = 0; i < TLS_FILES; i++)
		cfs_pem_free(&creds->files[i]);
	cfs_pem_free(&creds->adopted);
	pthread_mutex_destroy(&creds->reading);
	pthread_mutex_destroy(&creds->reloading);
	pthread_mutex_destroy(&creds->lock);
	free(creds);
}

json_t *cfs_identity_json(const struct cfs_identity *who)
{
	const struct cfs_rights *rights = &who->rights;

	return json_pack("{s:s, s:s, s:I, s:b, s:b, s:s}", "name", who->name, "role",
			 cfs_cert_role_name(who->role), "expires", (json_int_t)who->expires,
			 "read_only", rights->read_only, "root_squash", rights->root_squash,
			 "directory", rights->dir[0] ? rights->dir : "/");
}

struct cfs_identity cfs_creds_identity(struct cfs_creds *creds)
{
	struct tls_keys *keys = cfs_keys_get(creds);
	const struct cfs_identity self = keys->self;

	cfs_keys_put(keys);
	return self;
}

time_t cfs_creds_authority_expires(struct cfs_creds *creds)
{
	struct tls_keys *keys = cfs_keys_get(creds);
	const time_t expires = keys->authority_expires;

	cfs_keys_put(keys);
	return expires;
}

uint32_t cfs_creds_crl_digest(struct cfs_creds *creds)
{
	struct tls_keys *keys = cfs_keys_get(creds);
	const uint32_t digest = keys->crl_digest;

	cfs_keys_put(keys);
	return digest;
}

struct cfs_crl_term cfs_creds_crl_term(struct cfs_creds *creds)
{
	struct tls_keys *keys = cfs_keys_get(creds);
	const struct cfs_crl_term term = keys->crl_term;

	cfs_keys_put(keys);
	return term;
}

static json_t *counter_json(const uint64_t *counter)
{
	return json_integer((json_int_t)__atomic_load_n(counter, __ATOMIC_RELAXED));
}

json_t *cfs_creds_json(struct cfs_creds *creds)
{
	struct tls_keys *keys = creds ? cfs_keys_get(creds) : NULL;
	json_t *self = keys ? cfs_identity_json(&keys->self) : json_null();

	if (keys) {
		json_object_set_new(self, "full_handshakes", counter_json(&creds->full_handshakes));
		json_object_set_new(self, "resumed_handshakes",
				    counter_json(&creds->resumed_handshakes));
	}
	cfs_keys_put(keys);
	return self;
}
