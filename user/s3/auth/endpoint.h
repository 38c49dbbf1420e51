/* SPDX-License-Identifier: MIT */
/* endpoint.h - the addresses of credential services. These functions only examine strings. */
#ifndef CFS_S3_AUTH_ENDPOINT_H
#define CFS_S3_AUTH_ENDPOINT_H

#include <stdbool.h>

#define CFS_AWS_URL_MAX 2048u

struct cfs_aws_endpoint {
	char url[CFS_AWS_URL_MAX];
	char origin[288]; /* for messages: the path may be a secret */
	bool local; /* on this machine or its link, so that no proxy is used */
};

/* Settings that are missing are NULL. Each function returns NULL, or what is wrong. */
const char *cfs_aws_sts_endpoint(const char *url, const char *region,
				 struct cfs_aws_endpoint *endpoint);
const char *cfs_aws_container_endpoint(const char *relative_uri, const char *full_uri,
				       struct cfs_aws_endpoint *endpoint);
/* The resulting URL has no final slash. */
const char *cfs_aws_imds_endpoint(const char *url, const char *mode,
				  struct cfs_aws_endpoint *endpoint);

#endif
