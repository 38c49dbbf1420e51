// SPDX-License-Identifier: MIT
/* scoped.c - see scoped.h. */
#include "s3/scoped.h"

#include "base/base.h"

#include <string.h>

/* Keys are our own, or were listed with this scope, so they fit. */
static void add_scope(char key[CFS_BUCKET_KEY_MAX], const char *scope, size_t len)
{
	CFS_ASSERT(len + strlen(key) < CFS_BUCKET_KEY_MAX);
	memmove(key + len, key, strlen(key) + 1);
	memcpy(key, scope, len);
}

static void strip_scope(char *key, size_t len)
{
	memmove(key, key + len, strlen(key + len) + 1);
}

static void done(struct cfs_bucket_req *req)
{
	const size_t len = req->scoped.len;

	strip_scope(req->key, len);
	if (req->verb == CFS_BUCKET_LIST) {
		strip_scope(req->list.after, req->list.after[0] ? len : 0);
		for (unsigned i = 0; !req->rc && i < req->list.count; i++)
			strip_scope(req->list.entries[i].key, len);
	}
	req->done = req->scoped.done;
	req->done(req);
}

void cfs_bucket_submit_in(struct cfs_bucket *bucket, const char *scope, struct cfs_bucket_req *req)
{
	if (*scope) {
		req->scoped.len = strlen(scope);
		req->scoped.done = req->done;
		req->done = done;
		add_scope(req->key, scope, req->scoped.len);
		if (req->verb == CFS_BUCKET_LIST && req->list.after[0])
			add_scope(req->list.after, scope, req->scoped.len);
	}
	cfs_bucket_submit(bucket, req);
}

static void scoped_submit(struct cfs_bucket *bucket, struct cfs_bucket_req *req)
{
	const struct cfs_scoped_bucket *s =
		cfs_container_of(bucket, struct cfs_scoped_bucket, bucket);

	cfs_bucket_submit_in(s->parent, strcmp(req->key, s->shared_key) ? s->scope : "", req);
}

static void scoped_shutdown(struct cfs_bucket *bucket)
{
	(void)bucket;
}

static void scoped_stat(const struct cfs_bucket *bucket, struct cfs_bucket_stat *ret_stat)
{
	const struct cfs_bucket *parent = ((const struct cfs_scoped_bucket *)bucket)->parent;

	parent->ops->stat(parent, ret_stat);
}

const struct cfs_bucket_ops cfs_scoped_bucket_ops = { scoped_submit, scoped_shutdown, scoped_stat };
