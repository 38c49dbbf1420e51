/* SPDX-License-Identifier: MIT */
/* http.h - one blocking request to a credential service. */
#ifndef CFS_S3_AUTH_HTTP_H
#define CFS_S3_AUTH_HTTP_H

#include "s3/auth/fetch.h"

struct cfs_aws_request {
	const char *method;
	const char *path; /* appended to the endpoint */
	const char *header, *value; /* optional */
	const char *form; /* optional */
};

/* Returns 0 with the body of an HTTP 200 as a string in f->reply, or -errno with f->why. */
int cfs_aws_http(struct cfs_aws_fetch *f, const struct cfs_aws_request *request);

#endif
