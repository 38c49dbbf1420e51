/* SPDX-License-Identifier: MIT */
/*
 * token.h - join tokens: a machine gets its first certificate over the network (docs/guide/security.md).
 *
 *   token.c        the text: ROLE-HEX, of the expiry, the secret, the pin and a checksum
 *   token_store.c  the authority's side: one record for each token in its directory tokens/
 *   token_join.c   the new machine's side: its key, its request and its credentials
 *   guest.c        the TLS connection between the two, on which only the server has a certificate
 *
 * The request is a JSON object with `secret` (hex) and `request` (PKCS #10 in PEM). The reply has
 * `certificate`, `authorities` and `revocations` (PEM), to which the server adds its `cluster`.
 *
 * Everything may block. Failures are -errno with one line in `why`, which never has a secret.
 */
#ifndef CFS_TLS_TOKEN_H
#define CFS_TLS_TOKEN_H

#include <limits.h>

#include "tls/creds.h"

#define CFS_TOKEN_SECRET_BYTES 16u
#define CFS_TOKEN_PIN_BYTES 20u
#define CFS_TOKEN_TEXT_BYTES 96u /* with the NUL */
#define CFS_TOKEN_REQUEST_MAX 4096u /* bytes */

struct cfs_token {
	enum cfs_cert_role role; /* informative: the authority's record decides */
	time_t expires; /* so is this */
	uint8_t secret[CFS_TOKEN_SECRET_BYTES];
	uint8_t pin[CFS_TOKEN_PIN_BYTES]; /* the start of the CA certificate's SHA-256 */
};

void cfs_token_format(const struct cfs_token *token, char ret_text[CFS_TOKEN_TEXT_BYTES]);
/* False: mistyped, or no token at all. */
bool cfs_token_parse(const char *text, struct cfs_token *ret_token);

/* ---- the authority ---- */

#define CFS_TOKEN_USES_MAX 10000u
#define CFS_TOKEN_PREFIX_MAX 53u /* bytes of a name that gets a dash and up to ten digits */

struct cfs_invitation {
	struct cfs_identity who; /* of the certificate */
	time_t expires; /* of the token */
	unsigned uses; /* so many machines get the names NAME-1, NAME-2, ...; 0: one gets NAME */
};

int cfs_token_create(const char *ca_dir, const struct cfs_invitation *invitation,
		     char why[CFS_CREDS_WHY_MAX], char ret_text[CFS_TOKEN_TEXT_BYTES]);
/* Cancels the tokens for @name. Return: how many had not expired. */
int cfs_token_cancel(const char *ca_dir, const char *name, char why[CFS_CREDS_WHY_MAX]);
/**
 * cfs_token_redeem() - answer an untrusted request. Its key may repeat it until the token expires.
 * @ret_reply: owned by the caller
 * Return: 0; -EKEYREJECTED, and @why is meant for the sender; or another error.
 */
int cfs_token_redeem(const char *ca_dir, const void *request, size_t len,
		     char why[CFS_CREDS_WHY_MAX], struct cfs_identity *ret_who,
		     struct json_t **ret_reply);
/* The authority whose tokens a server redeems: the directory `ca` beside its credentials. */
void cfs_token_ca_dir(const struct cfs_creds *creds, char ret_dir[PATH_MAX]);

/* ---- the new machine ---- */

/* Credentials without a certificate, which trust only the token's CA. 0 or -ENOMEM. */
int cfs_creds_open_guest(const struct cfs_token *token, struct cfs_creds **ret_creds);

enum cfs_join_state {
	CFS_JOIN_NEW, /* the directory has no key */
	CFS_JOIN_BEGUN, /* between cfs_join_request() and cfs_join_end() */
	CFS_JOIN_OCCUPIED, /* it has other credentials */
};
enum cfs_join_state cfs_join_state(const char *dir);
/* Makes a key in @dir, unless a join has begun there. The caller frees *@ret_request. */
int cfs_join_request(const char *dir, const struct cfs_token *token, char why[CFS_CREDS_WHY_MAX],
		     char **ret_request);
/* Writes the credentials. */
int cfs_join_install(const char *dir, const struct json_t *reply, char why[CFS_CREDS_WHY_MAX]);
/* The request can no longer be repeated. Removes @dir if that leaves it empty. */
void cfs_join_end(const char *dir);

#endif
