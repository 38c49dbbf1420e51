/* SPDX-License-Identifier: MIT */
/*
 * signature.h - AWS Signature Version 4 for S3. libcurl's own is not used, because 8.14 to 8.18
 * sign "%2B" as "%20", and AWS's continuation tokens contain "+".
 */
#ifndef CFS_S3_SIGNATURE_H
#define CFS_S3_SIGNATURE_H

#include "s3/credentials.h"

#include <curl/curl.h>
#include <time.h>

#define CFS_S3_HEADERS_MAX 12u

struct cfs_s3_signable {
	const char *method;
	const char *url; /* with a path; its query is sorted and encoded */
	const char *region;
	const char *digest; /* SHA-256 of the body, in hexadecimal */
	time_t time;
	/* Names are in lower case. Values have no leading, trailing or repeated spaces. */
	struct cfs_s3_header {
		const char *name, *value;
	} headers[CFS_S3_HEADERS_MAX];
	unsigned n_headers;
};

/* Does nothing if @value is empty. Keeps both pointers. */
void cfs_s3_add_header(struct cfs_s3_signable *request, const char *name, const char *value);

/* Returns the request's headers and those that authenticate it, or NULL without memory. */
struct curl_slist *cfs_s3_sign(const struct cfs_s3_signable *request,
			       const struct cfs_s3_keys *keys);

#endif
