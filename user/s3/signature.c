// SPDX-License-Identifier: MIT
/* signature.c - see signature.h. */
#include "s3/signature.h"

#include <gnutls/crypto.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/base.h"
#include "base/hex.h"

#define ALGORITHM "AWS4-HMAC-SHA256"
#define HASH_BYTES 32u
#define HEX_SIZE (2 * HASH_BYTES + 1)
#define HEADER_NAME_MAX 64u

struct signing {
	struct cfs_s3_signable request; /* with all headers, sorted */
	const char *target; /* path and query */
	char host[CFS_S3_BUCKET_MAX + CFS_S3_ENDPOINT_MAX];
	char date[sizeof("YYYYMMDDTHHMMSSZ")], day[sizeof("YYYYMMDD")];
	char scope[CFS_S3_REGION_MAX + 32];
	char names[CFS_S3_HEADERS_MAX * HEADER_NAME_MAX];
};

void cfs_s3_add_header(struct cfs_s3_signable *request, const char *name, const char *value)
{
	CFS_ASSERT(request->n_headers < CFS_S3_HEADERS_MAX && strlen(name) < HEADER_NAME_MAX);
	if (*value)
		request->headers[request->n_headers++] = (struct cfs_s3_header){ name, value };
}

static int by_name(const void *a, const void *b)
{
	const struct cfs_s3_header *x = a, *y = b;

	return strcmp(x->name, y->name);
}

static void prepare(struct signing *s, const char *token)
{
	struct cfs_s3_signable *r = &s->request;
	const char *host = strstr(r->url, "://") + strlen("://");
	char *at = s->names;
	struct tm tm;

	s->target = strchr(host, '/');
	snprintf(s->host, sizeof(s->host), "%.*s", (int)(s->target - host), host);
	gmtime_r(&r->time, &tm);
	strftime(s->date, sizeof(s->date), "%Y%m%dT%H%M%SZ", &tm);
	strftime(s->day, sizeof(s->day), "%Y%m%d", &tm);
	snprintf(s->scope, sizeof(s->scope), "%s/%s/s3/aws4_request", s->day, r->region);
	cfs_s3_add_header(r, "host", s->host);
	cfs_s3_add_header(r, "x-amz-content-sha256", r->digest);
	cfs_s3_add_header(r, "x-amz-date", s->date);
	cfs_s3_add_header(r, "x-amz-security-token", token);
	qsort(r->headers, r->n_headers, sizeof(r->headers[0]), by_name);
	for (unsigned i = 0; i < r->n_headers; i++)
		at = stpcpy(stpcpy(at, i ? ";" : ""), r->headers[i].name);
}

static bool hash_canonical_request(const struct signing *s, char ret_hex[HEX_SIZE])
{
	const struct cfs_s3_signable *r = &s->request;
	const char *query = strchrnul(s->target, '?');
	uint8_t hash[HASH_BYTES];
	char *text = NULL;
	size_t len = 0;
	FILE *out = open_memstream(&text, &len);
	bool ok;

	if (!out)
		return false;
	fprintf(out, "%s\n%.*s\n%s\n", r->method, (int)(query - s->target), s->target,
		*query ? query + 1 : "");
	for (unsigned i = 0; i < r->n_headers; i++)
		fprintf(out, "%s:%s\n", r->headers[i].name, r->headers[i].value);
	fprintf(out, "\n%s\n%s", s->names, r->digest);
	ok = !ferror(out);
	ok = !fclose(out) && ok && !gnutls_hash_fast(GNUTLS_DIG_SHA256, text, len, hash);
	if (ok)
		cfs_hex_encode(hash, sizeof(hash), ret_hex);
	free(text);
	return ok;
}

static bool compute_signature(const struct signing *s, const struct cfs_s3_keys *keys,
			      char ret_hex[HEX_SIZE])
{
	char key[sizeof(keys->secret) + sizeof("AWS4")], text[256], hash[HEX_SIZE];
	const char *const chain[] = { s->day, s->request.region, "s3", "aws4_request", text };
	uint8_t mac[HASH_BYTES] = { 0 };
	size_t key_len;
	int rc = 0;

	if (!hash_canonical_request(s, hash))
		return false;
	snprintf(text, sizeof(text), ALGORITHM "\n%s\n%s\n%s", s->date, s->scope, hash);
	key_len = (size_t)snprintf(key, sizeof(key), "AWS4%s", keys->secret);
	for (size_t i = 0; i < CFS_ARRAY_SIZE(chain) && !rc; i++) {
		rc = gnutls_hmac_fast(GNUTLS_MAC_SHA256, key, key_len, chain[i], strlen(chain[i]),
				      mac);
		key_len = sizeof(mac);
		memcpy(key, mac, key_len);
	}
	explicit_bzero(key, sizeof(key));
	cfs_hex_encode(mac, sizeof(mac), ret_hex);
	return !rc;
}

static CFS_PRINTF(2, 3) bool append(struct curl_slist **list, const char *format, ...)
{
	struct curl_slist *longer = NULL;
	va_list args;
	char *line;

	va_start(args, format);
	if (vasprintf(&line, format, args) >= 0) {
		longer = curl_slist_append(*list, line);
		free(line);
	}
	va_end(args);
	if (longer)
		*list = longer;
	return longer;
}

struct curl_slist *cfs_s3_sign(const struct cfs_s3_signable *request,
			       const struct cfs_s3_keys *keys)
{
	struct signing s = { .request = *request };
	struct curl_slist *list = NULL;
	char signature[HEX_SIZE];
	bool ok;

	prepare(&s, keys->token);
	ok = compute_signature(&s, keys, signature) &&
	     append(&list,
		    "Authorization: " ALGORITHM " Credential=%s/%s, SignedHeaders=%s, Signature=%s",
		    keys->access_key, s.scope, s.names, signature);
	for (unsigned i = 0; ok && i < s.request.n_headers; i++)
		ok = append(&list, "%s: %s", s.request.headers[i].name, s.request.headers[i].value);
	if (ok)
		return list;
	curl_slist_free_all(list);
	return NULL;
}
