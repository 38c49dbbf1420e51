// SPDX-License-Identifier: MIT
/* failure.c - see failure.h. The codes are those of the S3 API reference. */
#include "s3/failure.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/base.h"

#define SKEW_MAX_S 900 /* what Signature Version 4 tolerates */

void cfs_s3_fail(struct cfs_bucket_req *req, int rc, const char *format, ...)
{
	va_list args;

	req->rc = rc;
	req->space = CFS_BUCKET_SPACE_UNKNOWN;
	req->deferred = false;
	va_start(args, format);
	vsnprintf(req->why, sizeof(req->why), format, args);
	va_end(args);
	for (char *c = req->why; *c; c++)
		if (*c < ' ' || *c > '~')
			*c = '?';
}

static bool is(const struct cfs_s3_failure *f, const char *code)
{
	return !strcmp(f->error.code, code);
}

static bool is_transient(const struct cfs_s3_failure *f)
{
	if (f->status == 200 || f->status == 408 || f->status == 409 || f->status == 429)
		return true;
	if (f->status >= 500)
		return f->status != 501;
	/* The body was delayed or damaged on its way. */
	return is(f, "RequestTimeout") || is(f, "IncompleteBody") || is(f, "BadDigest") ||
	       is(f, "XAmzContentSHA256Mismatch");
}

/* The S3 API has no code for it. Stores use HTTP 507 (RFC 4918), or a code like radosgw's. */
static bool is_full(const struct cfs_s3_failure *f)
{
	return f->status == 507 || strstr(f->error.code, "QuotaExceeded");
}

long cfs_s3_status_of(const struct cfs_s3_error *error)
{
	if (!strcmp(error->code, "AccessDenied"))
		return 403;
	if (!strcmp(error->code, "InternalError"))
		return 500;
	if (!strcmp(error->code, "SlowDown") || !strcmp(error->code, "ServiceUnavailable"))
		return 503;
	return 400;
}

static bool refuses_header(const struct cfs_s3_failure *f)
{
	return f->status == 501 || is(f, "InvalidArgument") || is(f, "InvalidRequest");
}

bool cfs_s3_may_need_checksum(const struct cfs_s3_failure *f, enum cfs_s3_checksum sent)
{
	if (sent == CFS_S3_CHECKSUM_MD5)
		return false;
	return is(f, "InvalidRequest") || is(f, "MissingContentMD5") ||
	       (sent == CFS_S3_CHECKSUM_SHA256 && refuses_header(f));
}

static const char *wrong_credential(const struct cfs_s3_failure *f)
{
	if (is(f, "InvalidAccessKeyId"))
		return "the store does not know the access key";
	if (is(f, "SignatureDoesNotMatch"))
		return "the secret key is wrong";
	if (is(f, "ExpiredToken") || is(f, "TokenRefreshRequired"))
		return "the session token has expired";
	if (is(f, "InvalidToken") || is(f, "InvalidTokenId"))
		return "the session token is wrong";
	return NULL;
}

static const char *const permissions[CFS_BUCKET_VERBS] = {
	[CFS_BUCKET_PUT] = "s3:PutObject",
	[CFS_BUCKET_GET] = "s3:GetObject",
	[CFS_BUCKET_DELETE] = "s3:DeleteObject",
	[CFS_BUCKET_LIST] = "s3:ListBucket",
};

/* Returns false if the failure is not about credentials, region or clock. */
static bool explain_denial(const struct cfs_s3_failure *f, const struct cfs_s3_options *o,
			   const char *reply, struct cfs_bucket_req *req)
{
	const bool denied = f->status == 401 || f->status == 403;
	const bool misplaced = f->status == 301 || is(f, "AuthorizationHeaderMalformed") ||
			       is(f, "InvalidRegion") ||
			       is(f, "IllegalLocationConstraintException");
	const long long skew_s = llabs(f->clock_ahead_s);

	if (wrong_credential(f))
		cfs_s3_fail(req, -EACCES, "%s (%s)", wrong_credential(f), reply);
	else if (skew_s > SKEW_MAX_S && denied)
		cfs_s3_fail(req, -EACCES, "this machine's clock is %lld s %s the store's (%s)",
			    skew_s, f->clock_ahead_s > 0 ? "ahead of" : "behind", reply);
	else if (is(f, "RequestTimeTooSkewed"))
		cfs_s3_fail(req, -EACCES, "this machine's clock differs from the store's (%s)",
			    reply);
	else if ((misplaced || f->status == 307) && f->error.region[0] &&
		 strcmp(f->error.region, o->region))
		cfs_s3_fail(req, -EACCES, "the bucket is in region %s, not %s (%s)",
			    f->error.region, o->region, reply);
	else if (misplaced)
		cfs_s3_fail(req, -EACCES, "region %s or the endpoint is wrong for the bucket (%s)",
			    o->region, reply);
	else if (denied && req->verb == CFS_BUCKET_PUT)
		cfs_s3_fail(req, -EACCES,
			    "the credentials are wrong or lack permission %s for bucket %s%s (%s)",
			    permissions[req->verb], o->bucket,
			    o->encryption ? ", or for this encryption or KMS key" :
					    ", or its policy requires [s3] encryption",
			    reply);
	else if (denied && !is(f, "InvalidObjectState"))
		cfs_s3_fail(req, -EACCES,
			    "the credentials are wrong or lack permission %s for bucket %s (%s)",
			    permissions[req->verb], o->bucket, reply);
	else
		return false;
	return true;
}

bool cfs_s3_explain_failure(const struct cfs_s3_failure *f, const struct cfs_s3_options *options,
			    struct cfs_bucket_req *req)
{
	char reply[sizeof(f->error.code) + 32];

	snprintf(reply, sizeof(reply), "HTTP %ld%s%s", f->status, f->error.code[0] ? " " : "",
		 f->error.code);
	if (is_full(f)) {
		cfs_s3_fail(req, -EIO, "the bucket is full (%s)", reply);
		req->space = CFS_BUCKET_FULL;
		return false;
	}
	if (is_transient(f)) {
		cfs_s3_fail(req, -EIO, "the store replied %s", reply);
		if (f->status == 500)
			req->space = CFS_BUCKET_MAYBE_FULL;
		return true;
	}
	if (explain_denial(f, options, reply, req))
		return false;
	/* A bare 404 may be a proxy's, and does not prove that an object is gone. */
	if (is(f, "NoSuchBucket"))
		cfs_s3_fail(req, -ENXIO, "bucket %s does not exist (%s)", options->bucket, reply);
	else if (is(f, "NoSuchKey") && req->verb == CFS_BUCKET_DELETE)
		req->rc = 0;
	else if (is(f, "NoSuchKey") && req->verb == CFS_BUCKET_GET)
		cfs_s3_fail(req, -ENOENT, "the object does not exist (%s)", reply);
	else if (f->status == 412 && req->verb == CFS_BUCKET_PUT && req->put.exclusive)
		cfs_s3_fail(req, -EEXIST, "the object exists (%s)", reply);
	else if (f->status == 416 && req->verb == CFS_BUCKET_GET)
		cfs_s3_fail(req, -ERANGE, "the object ends before the range (%s)", reply);
	else if (is(f, "InvalidObjectState"))
		cfs_s3_fail(req, -EIO, "the object is archived (%s)", reply);
	else if (is(f, "InvalidStorageClass"))
		cfs_s3_fail(req, -EIO, "the store has no storage_class %s (%s)",
			    options->storage_class, reply);
	else if (!strncasecmp(f->error.code, "KMS", strlen("KMS")))
		cfs_s3_fail(req, -EIO, "the store cannot use the KMS key (%s)", reply);
	else if (req->verb == CFS_BUCKET_PUT && refuses_header(f) &&
		 (options->encryption || options->storage_class[0]))
		cfs_s3_fail(req, -EIO,
			    "the store replied %s: check encryption, kms_key_id and storage_class",
			    reply);
	else if (f->status == 407)
		cfs_s3_fail(req, -EIO, "the proxy requires a valid user and password (%s)", reply);
	else if (f->status / 100 == 3)
		cfs_s3_fail(req, -EIO, "the endpoint redirects to another one (%s)", reply);
	else
		cfs_s3_fail(req, -EIO, "the store replied %s", reply);
	return false;
}
