// SPDX-License-Identifier: MIT
/*
 * token_store.c - an authority's tokens; see token.h.
 *
 * A record is a JSON file named by the SHA-256 of the secret, so the directory reveals no token. It
 * changes only while the authority is open, which is exclusive.
 *
 * A holder is an object with the `key` that has used the token and its `certificate`. A single-use
 * record is its own holder. A record with `uses` has an array `holders`, each also with its `name`.
 */
#include "tls/token.h"

#include <dirent.h>
#include <fcntl.h>
#include <gnutls/crypto.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "tls/ca.h"
#include "tls/tls_i.h"

#define DIR_TOKENS "tokens"
#define FILE_UNTIL "open-until" /* its mtime is the last expiry of all tokens */
#define DIGEST_BYTES 32u
#define NAME_BYTES (2 * DIGEST_BYTES + 1)

struct store {
	const char *ca_dir;
	char dir[PATH_MAX];
	char *why;
	struct cfs_ca *ca;
};

static void store_init(struct store *s, const char *ca_dir, char *why)
{
	s->ca_dir = ca_dir;
	s->why = why;
	s->ca = NULL;
	snprintf(s->dir, sizeof(s->dir), "%.4000s/" DIR_TOKENS, ca_dir);
}

static int fail_errno(const struct store *s, const char *name)
{
	const int err = errno ? errno : EIO;

	return cfs_pem_fail(s->why, -err, s->dir, name, strerror(err));
}

static int refuse(const struct store *s, const char *text)
{
	snprintf(s->why, CFS_CREDS_WHY_MAX, "%s", text);
	return -EKEYREJECTED;
}

static void record_name(const uint8_t secret[CFS_TOKEN_SECRET_BYTES], char ret_name[NAME_BYTES])
{
	uint8_t digest[DIGEST_BYTES];
	const int code =
		gnutls_hash_fast(GNUTLS_DIG_SHA256, secret, CFS_TOKEN_SECRET_BYTES, digest);

	CFS_ASSERT(!code);
	cfs_hex_encode(digest, sizeof(digest), ret_name);
}

/* NULL: absent or unreadable. */
static json_t *record_read(const struct store *s, const char *name)
{
	char path[PATH_MAX + NAME_MAX + 1];

	snprintf(path, sizeof(path), "%s/%s", s->dir, name);
	return json_load_file(path, 0, NULL);
}

static int record_write(const struct store *s, const char *name, const json_t *record)
{
	char *text = json_dumps(record, JSON_INDENT(1));
	const gnutls_datum_t content = { (unsigned char *)text, text ? (unsigned)strlen(text) : 0 };
	const int rc = text ? cfs_pem_write(s->dir, name, true, &content, s->why) :
			      cfs_pem_fail(s->why, -ENOMEM, s->dir, "", "out of memory");

	free(text);
	return rc;
}

static time_t record_expiry(const json_t *record)
{
	return (time_t)json_integer_value(json_object_get(record, "expires"));
}

static int set_open_until(const struct store *s, int dir_fd, time_t until)
{
	const struct timespec times[2] = { { .tv_sec = until }, { .tv_sec = until } };
	const int fd = openat(dir_fd, FILE_UNTIL, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
	const bool failed = fd < 0 || futimens(fd, times) || fsync(fd) || fsync(dir_fd);
	const int rc = failed ? fail_errno(s, FILE_UNTIL) : 0;

	if (fd >= 0)
		close(fd);
	return rc;
}

/* Removes the expired records, and those of @holder unless NULL. Returns how many of the latter. */
static int sweep(const struct store *s, const char *holder)
{
	DIR *dir = opendir(s->dir);
	const struct dirent *entry;
	int cancelled = 0, rc = 0;
	time_t until = 0;

	if (!dir)
		return errno == ENOENT ? 0 : fail_errno(s, "");
	while (!rc && (entry = readdir(dir))) {
		json_t *record = strlen(entry->d_name) == NAME_BYTES - 1 ?
					 record_read(s, entry->d_name) :
					 NULL;
		const char *name = json_string_value(
			json_object_get(json_object_get(record, "grants"), "name"));
		const bool live = record_expiry(record) > time(NULL);

		if (live && !(holder && name && strcmp(name, holder) == 0))
			until = cfs_max(until, record_expiry(record));
		else if (record && unlinkat(dirfd(dir), entry->d_name, 0))
			rc = fail_errno(s, entry->d_name);
		else
			cancelled += live;
		json_decref(record);
	}
	if (!rc)
		rc = set_open_until(s, dirfd(dir), until);
	closedir(dir);
	return rc ? rc : cancelled;
}

void cfs_token_ca_dir(const struct cfs_creds *creds, char ret_dir[PATH_MAX])
{
	size_t len = strlen(creds->dir);

	while (len > 1 && creds->dir[len - 1] == '/')
		len--;
	while (len && creds->dir[len - 1] != '/')
		len--;
	snprintf(ret_dir, PATH_MAX, "%.*sca", (int)len, creds->dir);
}

bool cfs_token_any_valid(const struct cfs_creds *creds)
{
	char dir[PATH_MAX], path[PATH_MAX + sizeof(DIR_TOKENS FILE_UNTIL) + 2];
	struct stat st;

	cfs_token_ca_dir(creds, dir);
	snprintf(path, sizeof(path), "%s/" DIR_TOKENS "/" FILE_UNTIL, dir);
	return !stat(path, &st) && st.st_mtime > time(NULL);
}

static json_t *record_new(const struct cfs_invitation *invitation)
{
	const unsigned uses = invitation->uses;

	return json_pack("{s:I, s:o, s:o*, s:o*}", "expires", (json_int_t)invitation->expires,
			 "grants", cfs_identity_json(&invitation->who), "uses",
			 uses ? json_integer(uses) : NULL, "holders", uses ? json_array() : NULL);
}

int cfs_token_create(const char *ca_dir, const struct cfs_invitation *invitation,
		     char why[CFS_CREDS_WHY_MAX], char ret_text[CFS_TOKEN_TEXT_BYTES])
{
	struct cfs_token token = { .role = invitation->who.role, .expires = invitation->expires };
	json_t *record = record_new(invitation);
	char name[NAME_BYTES];
	struct store s;
	int rc;

	store_init(&s, ca_dir, why);
	rc = cfs_ca_open(ca_dir, why, &s.ca);
	if (!rc && (!cfs_cert_pin(cfs_ca_certificate(s.ca), token.pin) ||
		    gnutls_rnd(GNUTLS_RND_KEY, token.secret, sizeof(token.secret))))
		rc = cfs_pem_fail(why, -EIO, ca_dir, "", "GnuTLS cannot make a token");
	if (!rc && mkdir(s.dir, 0700) && errno != EEXIST)
		rc = fail_errno(&s, "");
	if (!rc) {
		record_name(token.secret, name);
		rc = record_write(&s, name, record);
	}
	if (!rc)
		rc = sweep(&s, NULL);
	if (!rc)
		cfs_token_format(&token, ret_text);
	cfs_ca_close(s.ca);
	json_decref(record);
	return rc;
}

int cfs_token_cancel(const char *ca_dir, const char *name, char why[CFS_CREDS_WHY_MAX])
{
	struct store s;
	int rc;

	store_init(&s, ca_dir, why);
	rc = cfs_ca_open(ca_dir, why, &s.ca);
	if (!rc)
		rc = sweep(&s, name);
	cfs_ca_close(s.ca);
	return rc;
}

/* ---- redeeming ---- */

static int read_grant(const struct store *s, json_t *record, struct cfs_identity *who)
{
	const char *name, *role, *dir;
	int read_only, root_squash;
	json_int_t expires;

	if (json_unpack(record, "{s:{s:s, s:s, s:I, s:b, s:b, s:s}}", "grants", "name", &name,
			"role", &role, "expires", &expires, "read_only", &read_only, "root_squash",
			&root_squash, "directory", &dir))
		return cfs_pem_fail(s->why, -EINVAL, s->dir, "", "a record is malformed");
	*who = (struct cfs_identity){ .role = cfs_cert_role_parse(role),
				      .expires = (time_t)expires,
				      .rights = { .read_only = read_only,
						  .root_squash = root_squash } };
	snprintf(who->name, sizeof(who->name), "%s", name);
	snprintf(who->rights.dir, sizeof(who->rights.dir), "%s", strcmp(dir, "/") != 0 ? dir : "");
	return 0;
}

/* Only the key is taken from a request, once its signature proves that the sender has it. */
static bool read_key(const char *text, gnutls_pubkey_t key, char ret_id[NAME_BYTES])
{
	const gnutls_datum_t pem = { (unsigned char *)text, (unsigned)strlen(text) };
	gnutls_x509_crq_t request = NULL;
	uint8_t id[DIGEST_BYTES];
	size_t len = sizeof(id);
	const bool valid = !gnutls_x509_crq_init(&request) &&
			   !gnutls_x509_crq_import(request, &pem, GNUTLS_X509_FMT_PEM) &&
			   gnutls_x509_crq_verify(request, 0) >= 0 &&
			   !gnutls_pubkey_import_x509_crq(key, request, 0) &&
			   gnutls_pubkey_get_pk_algorithm(key, NULL) == GNUTLS_PK_EDDSA_ED25519 &&
			   !gnutls_pubkey_get_key_id(key, GNUTLS_KEYID_USE_SHA256, id, &len);

	gnutls_x509_crq_deinit(request);
	if (valid)
		cfs_hex_encode(id, len, ret_id);
	return valid;
}

static bool has_key(const json_t *holder, const char *id)
{
	const char *key = json_string_value(json_object_get(holder, "key"));

	return key && strcmp(key, id) == 0;
}

static json_t *find_holder(json_t *record, const char *id)
{
	const json_t *holders = json_object_get(record, "holders");

	for (size_t i = 0; i < json_array_size(holders); i++)
		if (has_key(json_array_get(holders, i), id))
			return json_array_get(holders, i);
	return has_key(record, id) ? record : NULL;
}

/* The number follows all that the authority has issued, so that no two machines share a name. */
static json_t *next_name(const struct store *s, const char *prefix)
{
	const size_t len = strlen(prefix);
	unsigned long long last = 0;
	struct cfs_identity issued;
	bool revoked;

	for (unsigned i = 0; cfs_ca_issued(s->ca, i, &issued, &revoked); i++) {
		unsigned long long number;
		char *end;

		if (strncmp(issued.name, prefix, len) != 0 || issued.name[len] != '-')
			continue;
		number = strtoull(issued.name + len + 1, &end, 10);
		if (!*end && number <= UINT32_MAX)
			last = cfs_max(last, number);
	}
	return json_sprintf("%s-%llu", prefix, last + 1);
}

static int add_holder(const struct store *s, json_t *record, const char *prefix,
		      json_t **ret_holder)
{
	const json_int_t uses = json_integer_value(json_object_get(record, "uses"));
	json_t *holders = json_object_get(record, "holders"), *holder;

	if (json_object_get(record, "key"))
		return refuse(s, "the token has already been used");
	if (!holders) {
		*ret_holder = record;
		return 0;
	}
	if ((json_int_t)json_array_size(holders) >= uses)
		return refuse(s,
			      "the token has already been used by as many machines as it allows");
	holder = json_pack("{s:o}", "name", next_name(s, prefix));
	if (json_array_append_new(holders, holder))
		return cfs_pem_fail(s->why, -ENOMEM, s->dir, "", "out of memory");
	*ret_holder = holder;
	return 0;
}

static int sign(const struct store *s, const struct cfs_identity *who, gnutls_pubkey_t key,
		const char *id, json_t *holder)
{
	gnutls_datum_t pem = { 0 };
	int rc = cfs_ca_sign(s->ca, who, key, &pem);

	if (!rc &&
	    (json_object_set_new(holder, "key", json_string(id)) ||
	     json_object_set_new(holder, "certificate", json_stringn((char *)pem.data, pem.size))))
		rc = cfs_pem_fail(s->why, -ENOMEM, s->dir, "", "out of memory");
	cfs_pem_free(&pem);
	return rc;
}

/* A new key gets a certificate, which the record then keeps for it. @who gets the holder's name. */
static int certify(const struct store *s, const char *name, json_t *record, const char *request,
		   struct cfs_identity *who, json_t **ret_holder)
{
	gnutls_pubkey_t key = NULL;
	const char *own_name;
	char id[NAME_BYTES];
	json_t *holder;
	int rc;

	if (gnutls_pubkey_init(&key) || !read_key(request, key, id)) {
		rc = refuse(s, "the certificate request is not valid");
		goto out;
	}
	holder = find_holder(record, id);
	rc = holder ? 0 : add_holder(s, record, who->name, &holder);
	if (rc)
		goto out;
	own_name = json_string_value(json_object_get(holder, "name"));
	if (own_name)
		snprintf(who->name, sizeof(who->name), "%s", own_name);
	if (!has_key(holder, id))
		rc = sign(s, who, key, id, holder) ?: record_write(s, name, record);
	if (!rc)
		*ret_holder = holder;
out:
	gnutls_pubkey_deinit(key);
	return rc;
}

static int make_reply(const struct store *s, const json_t *holder, json_t **ret_reply)
{
	gnutls_datum_t authorities = { 0 }, lists = { 0 };
	int rc = cfs_pem_read(s->ca_dir, TLS_FILE_CA, false, s->why, &authorities);

	if (!rc)
		rc = cfs_pem_read(s->ca_dir, TLS_FILE_CRL, false, s->why, &lists);
	if (!rc) {
		*ret_reply = json_pack("{s:O, s:s%, s:s%}", "certificate",
				       json_object_get(holder, "certificate"), "authorities",
				       authorities.data, (size_t)authorities.size, "revocations",
				       lists.data, (size_t)lists.size);
		if (!*ret_reply)
			rc = cfs_pem_fail(s->why, -ENOMEM, s->dir, "", "out of memory");
	}
	cfs_pem_free(&lists);
	cfs_pem_free(&authorities);
	return rc;
}

static int find_valid(const struct store *s, const char *name, json_t **ret_record)
{
	json_t *record = record_read(s, name);

	if (!record)
		return refuse(s, "the token is unknown: it has expired or was revoked");
	if (record_expiry(record) <= time(NULL)) {
		json_decref(record);
		return refuse(s, "the token has expired");
	}
	*ret_record = record;
	return 0;
}

static int redeem(struct store *s, const char *name, const char *request, struct cfs_identity *who,
		  json_t **ret_reply)
{
	json_t *record = NULL, *holder = NULL;
	int rc = find_valid(s, name, &record);

	/* Only a valid token opens the authority. The record counts as it is under the lock. */
	json_decref(record);
	record = NULL;
	if (!rc)
		rc = cfs_ca_open(s->ca_dir, s->why, &s->ca);
	if (!rc)
		rc = find_valid(s, name, &record);
	if (!rc)
		rc = read_grant(s, record, who);
	if (!rc)
		rc = certify(s, name, record, request, who, &holder);
	if (!rc)
		rc = make_reply(s, holder, ret_reply);
	cfs_ca_close(s->ca);
	json_decref(record);
	return rc;
}

int cfs_token_redeem(const char *ca_dir, const void *request, size_t len,
		     char why[CFS_CREDS_WHY_MAX], struct cfs_identity *ret_who, json_t **ret_reply)
{
	json_t *root = json_loadb(request, len, 0, NULL);
	uint8_t secret[CFS_TOKEN_SECRET_BYTES];
	const char *hex, *pem;
	char name[NAME_BYTES];
	struct store s;
	int rc;

	store_init(&s, ca_dir, why);
	if (json_unpack(root, "{s:s, s:s}", "secret", &hex, "request", &pem) ||
	    !cfs_hex_decode(hex, sizeof(secret), secret)) {
		rc = refuse(&s, "the request is malformed");
	} else {
		record_name(secret, name);
		rc = redeem(&s, name, pem, ret_who, ret_reply);
	}
	json_decref(root);
	return rc;
}
