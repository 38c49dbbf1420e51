// SPDX-License-Identifier: MIT
/* reply.c - see reply.h. */
#include "s3/reply.h"

#include <curl/curl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/base.h"
#include "s3/names.h"
#include "s3/xml.h"

/* Consumes a number below 2^63 and the character @end that must follow it. */
static bool take_number(const char **text, char end, uint64_t *ret_number)
{
	const size_t digits = strspn(*text, "0123456789");

	*ret_number = strtoull(*text, NULL, 10);
	if (!digits || (*text)[digits] != end || *ret_number > INT64_MAX)
		return false;
	*text += digits + 1;
	return true;
}

bool cfs_s3_decode_range(const char *text, struct cfs_s3_range *ret_range)
{
	uint64_t first, last, size;

	if (strncmp(text, "bytes ", strlen("bytes ")))
		return false;
	text += strlen("bytes ");
	if (!take_number(&text, '-', &first) || !take_number(&text, '/', &last) ||
	    !take_number(&text, 0, &size) || first > last || last >= size)
		return false;
	*ret_range = (struct cfs_s3_range){ first, last - first + 1, size };
	return true;
}

struct error_walker {
	struct cfs_xml_walker walker;
	struct cfs_s3_error error;
};

static const char *error_element(struct cfs_xml_walker *w, unsigned depth, const char *name,
				 const char *text)
{
	struct cfs_s3_error *e = &cfs_container_of(w, struct error_walker, walker)->error;

	if (depth == 1 && !strcmp(name, "Code") && cfs_s3_name_valid(text, sizeof(e->code), ".:"))
		snprintf(e->code, sizeof(e->code), "%s", text);
	if (depth == 1 && !strcmp(name, "Region") &&
	    cfs_s3_name_valid(text, sizeof(e->region), "-._"))
		snprintf(e->region, sizeof(e->region), "%s", text);
	return NULL;
}

bool cfs_s3_decode_error(const char *xml, size_t len, struct cfs_s3_error *ret_error)
{
	struct error_walker e = { .walker = { .root = "Error", .element = error_element } };
	const bool valid = !cfs_xml_walk(&e.walker, xml, len) && e.error.code[0];

	*ret_error = valid ? e.error : (struct cfs_s3_error){ 0 };
	return valid;
}

struct listing {
	struct cfs_xml_walker walker;
	const char *prefix;
	struct cfs_bucket_req *req;
	char *token;
	bool url_encoded;
	bool has_truncated, has_key, has_size, archived;
	char key[CFS_XML_TEXT_MAX];
	uint64_t size;
};

static const char *take_key(struct listing *l, const char *text)
{
	char *decoded = NULL;
	int len = 0;

	if (l->url_encoded) {
		decoded = curl_easy_unescape(NULL, text, 0, &len);
		if (!decoded)
			return "out of memory";
	}
	/* A key with a NUL is foreign. Its percent sign has it skipped. */
	snprintf(l->key, sizeof(l->key), "%s",
		 decoded && strlen(decoded) == (size_t)len ? decoded : text);
	curl_free(decoded);
	l->has_key = true;
	return NULL;
}

static const char *add_entry(struct listing *l)
{
	struct cfs_bucket_req *req = l->req;
	struct cfs_bucket_entry *next = req->list.entries + req->list.count;
	const char *key = l->key + strlen(l->prefix);
	const bool archived = l->archived;

	if (!l->has_key || !l->has_size)
		return "entry without key or size";
	l->has_key = l->has_size = l->archived = false;
	if (!cfs_s3_name_valid(l->key, sizeof(l->key), "-._/"))
		return NULL;
	if (strncmp(l->key, l->prefix, strlen(l->prefix)) ||
	    strncmp(key, req->key, strlen(req->key)))
		return "key outside the requested prefix";
	if (!cfs_s3_key_valid(key, CFS_BUCKET_KEY_MAX))
		return NULL;
	if (strcmp(key, req->list.count ? next[-1].key : req->list.after) <= 0)
		return "keys out of order; directory buckets are not supported";
	if (req->list.count == req->list.max) {
		req->list.more = true;
		return NULL;
	}
	memcpy(next->key, key, strlen(key) + 1);
	next->size = l->size;
	next->archived = archived;
	req->list.count++;
	return NULL;
}

static const char *listing_element(struct cfs_xml_walker *w, unsigned depth, const char *name,
				   const char *text)
{
	struct listing *l = cfs_container_of(w, struct listing, walker);

	if (depth == 2 && !strcmp(name, "Key"))
		return take_key(l, text);
	if (depth == 2 && !strcmp(name, "Size"))
		l->has_size = take_number(&text, 0, &l->size);
	if (depth == 2 && !strcmp(name, "StorageClass"))
		l->archived = !strcmp(text, "GLACIER") || !strcmp(text, "DEEP_ARCHIVE");
	if (depth != 1)
		return NULL;
	if (!strcmp(name, "Contents"))
		return add_entry(l);
	l->has_key = l->has_size = l->archived = false;
	if (!strcmp(name, "IsTruncated")) {
		l->has_truncated = !strcmp(text, "true") || !strcmp(text, "false");
		l->req->list.more |= !strcmp(text, "true");
	} else if (!strcmp(name, "NextContinuationToken") && strlen(text) < CFS_S3_TOKEN_MAX) {
		memcpy(l->token, text, strlen(text) + 1);
	}
	return NULL;
}

const char *cfs_s3_decode_listing(const char *xml, size_t len, const char *prefix,
				  struct cfs_bucket_req *req, char ret_token[CFS_S3_TOKEN_MAX])
{
	/* The element may follow the keys. A key cannot imitate it, because XML escapes "<". */
	static const char encoded[] = "<EncodingType>url<";
	struct listing l = {
		.walker = { .root = "ListBucketResult", .element = listing_element },
		.prefix = prefix,
		.req = req,
		.token = ret_token,
		.url_encoded = len && memmem(xml, len, encoded, strlen(encoded)),
	};
	const char *defect;

	req->list.count = 0;
	req->list.more = false;
	ret_token[0] = 0;
	defect = cfs_xml_walk(&l.walker, xml, len);
	if (!defect && !l.has_truncated)
		defect = "no IsTruncated element";
	if (!defect && req->list.more && !req->list.count && !ret_token[0])
		defect = "no continuation token";
	if (defect) {
		req->list.count = 0;
		req->list.more = false;
	}
	return defect;
}
