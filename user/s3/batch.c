// SPDX-License-Identifier: MIT
/* batch.c - see batch.h. Quiet mode is not used: a key counts as gone only if the reply says so. */
#include "s3/batch.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/base.h"
#include "s3/names.h"
#include "s3/xml.h"

bool cfs_s3_batch_key(const struct cfs_bucket_req *req, unsigned index,
		      char ret_key[CFS_BUCKET_KEY_MAX])
{
	const char *name = req->del.names[index].text;
	const size_t start = strnlen(req->key, CFS_BUCKET_KEY_MAX);

	if (start + strnlen(name, CFS_BUCKET_KEY_MAX) >= CFS_BUCKET_KEY_MAX)
		return false;
	stpcpy(mempcpy(ret_key, req->key, start), name);
	return true;
}

bool cfs_s3_batch_valid(const struct cfs_bucket_req *req)
{
	char key[CFS_BUCKET_KEY_MAX];

	if (req->del.count > CFS_BUCKET_DELETE_MAX)
		return false;
	for (unsigned i = 0; i < req->del.count; i++)
		if (!cfs_s3_batch_key(req, i, key) || !cfs_s3_key_valid(key, sizeof(key)))
			return false;
	return true;
}

struct cfs_s3_batch *cfs_s3_batch_new(struct cfs_bucket_req *req, const char *prefix)
{
	struct cfs_s3_batch *batch = malloc(sizeof(*batch));

	if (batch)
		*batch = (struct cfs_s3_batch){ req, prefix, .left = req->del.count };
	return batch;
}

void cfs_s3_batch_free(struct cfs_s3_batch *batch)
{
	if (batch)
		free(batch->body.iov_base);
	free(batch);
}

/* Valid keys have no character that XML must escape. */
bool cfs_s3_batch_encode(struct cfs_s3_batch *batch)
{
	const struct cfs_bucket_req *req = batch->req;
	char *text = NULL;
	size_t len = 0;
	FILE *out = open_memstream(&text, &len);
	bool ok;

	if (!out)
		return false;
	fputs("<Delete xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\">", out);
	for (unsigned i = 0; i < req->del.count; i++)
		if (!batch->gone[i])
			fprintf(out, "<Object><Key>%s%s%s</Key></Object>", batch->prefix, req->key,
				req->del.names[i].text);
	fputs("</Delete>", out);
	ok = !ferror(out);
	ok = !fclose(out) && ok;
	free(batch->body.iov_base);
	batch->body = (struct iovec){ text, len };
	return ok;
}

struct result {
	struct cfs_xml_walker walker;
	struct cfs_s3_batch *batch;
	struct cfs_s3_error first, error;
	char key[CFS_S3_PREFIX_MAX + CFS_BUCKET_KEY_MAX];
};

static const char *after(const char *text, const char *start)
{
	return text && !strncmp(text, start, strlen(start)) ? text + strlen(start) : NULL;
}

static void mark_gone(struct cfs_s3_batch *batch, const char *key)
{
	const struct cfs_bucket_req *req = batch->req;
	const char *name = after(after(key, batch->prefix), req->key);

	for (unsigned i = 0; name && i < req->del.count; i++)
		if (!batch->gone[i] && !strcmp(name, req->del.names[i].text)) {
			batch->gone[i] = true;
			batch->left--;
		}
}

static const char *result_element(struct cfs_xml_walker *w, unsigned depth, const char *name,
				  const char *text)
{
	struct result *r = cfs_container_of(w, struct result, walker);

	if (depth == 2 && !strcmp(name, "Key") && strlen(text) < sizeof(r->key))
		stpcpy(r->key, text);
	if (depth == 2 && !strcmp(name, "Code") &&
	    cfs_s3_name_valid(text, sizeof(r->error.code), ".:"))
		stpcpy(r->error.code, text);
	if (depth != 1)
		return NULL;
	if (!strcmp(name, "Deleted") || !strcmp(r->error.code, "NoSuchKey"))
		mark_gone(r->batch, r->key);
	else if (!r->first.code[0])
		r->first = r->error;
	r->key[0] = r->error.code[0] = 0;
	return NULL;
}

const char *cfs_s3_batch_decode(struct cfs_s3_batch *batch, const char *xml, size_t len,
				struct cfs_s3_error *ret_error)
{
	struct result r = { .walker = { .root = "DeleteResult", .element = result_element },
			    .batch = batch };
	const char *defect = cfs_xml_walk(&r.walker, xml, len);

	*ret_error = r.first;
	return defect;
}
