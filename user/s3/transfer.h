/* SPDX-License-Identifier: MIT */
/* transfer.h - one HTTP exchange for a request: building it, moving its bodies, judging its reply. */
#ifndef CFS_S3_TRANSFER_H
#define CFS_S3_TRANSFER_H

#include "s3/batch.h"
#include "s3/credentials.h"
#include "s3/digest.h"
#include "s3/reply.h"

#include <curl/curl.h>

enum cfs_s3_verdict {
	CFS_S3_FINAL, /* req->rc is the result */
	CFS_S3_TRANSIENT, /* req->rc is a failure that may pass */
	CFS_S3_THROTTLED, /* the same, and the store asks for fewer requests */
	CFS_S3_NEXT_CHECKSUM, /* the store may accept the PUT with the next kind of checksum */
	CFS_S3_NO_BATCH, /* the store may accept the keys of a DELETE one by one */
	CFS_S3_NEXT_PAGE, /* a listing had no usable key yet: start again */
};

enum cfs_s3_reply_header {
	CFS_S3_REPLY_RANGE,
	CFS_S3_REPLY_ETAG,
	CFS_S3_REPLY_DATE,
	CFS_S3_REPLY_REGION,
	CFS_S3_REPLY_VERSION,
	CFS_S3_REPLY_HEADERS,
};

enum cfs_s3_sink {
	CFS_S3_SINK_UNKNOWN, /* the headers have not been examined */
	CFS_S3_SINK_OBJECT,
	CFS_S3_SINK_DOCUMENT,
};

/* The owner zeroes it and sets the first five fields. It serves all attempts of a request. */
struct cfs_s3_transfer {
	const struct cfs_s3_options *options;
	struct cfs_bucket_req *req;
	struct cfs_s3_digest digest;
	struct cfs_s3_batch *batch; /* of a DELETE with a count; freed with the transfer */
	bool new_connection; /* idle connections may be dead */

	char *page_token; /* URL-encoded */
	unsigned n_pages;

	struct cfs_s3_attempt {
		CURL *easy;
		struct curl_slist *headers;
		char *reply_headers[CFS_S3_REPLY_HEADERS]; /* NULL if absent */
		unsigned part; /* the next byte to send is in this element of the iovec */
		size_t part_offset;
		enum cfs_s3_sink sink;
		uint64_t skip; /* bytes of the reply before the requested range */
		size_t expected; /* bytes for the caller's buffer */
		char *document;
		size_t document_len, document_capacity;
		uint64_t received; /* bytes of the reply's body */
		bool versioned; /* the store has given the object a version */
		const char *defect; /* why the reply was refused */
		char curl_error[CURL_ERROR_SIZE];
	} attempt;
};

uint64_t cfs_s3_body_size(const struct cfs_bucket_req *req);

/* Makes attempt.easy ready for a multi handle. False, with req->rc set, if that fails. */
bool cfs_s3_transfer_start(struct cfs_s3_transfer *t, const struct cfs_s3_keys *keys);
/* Sets the request's results once libcurl has finished. */
enum cfs_s3_verdict cfs_s3_transfer_judge(struct cfs_s3_transfer *t, CURLcode result);
/* Releases the attempt, if there is one. attempt.easy must not be in a multi handle. */
void cfs_s3_transfer_stop(struct cfs_s3_transfer *t);
void cfs_s3_transfer_fini(struct cfs_s3_transfer *t);

#endif
