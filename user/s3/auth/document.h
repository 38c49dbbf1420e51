/* SPDX-License-Identifier: MIT */
/* document.h - decoders for the credentials that a service or a command returns. */
#ifndef CFS_S3_AUTH_DOCUMENT_H
#define CFS_S3_AUTH_DOCUMENT_H

#include "s3/auth/keys.h"

#define CFS_AWS_CODE_MAX 64u

enum cfs_aws_format {
	CFS_AWS_PROCESS_JSON,
	CFS_AWS_ROLE_JSON, /* of a container agent or instance metadata */
	CFS_AWS_STS_XML,
};

/* Returns 0, or -EBADMSG with @why. Overwrites @keys in both cases. */
[[nodiscard]] int cfs_aws_decode_keys(enum cfs_aws_format format, const char *text, size_t len,
				      struct cfs_s3_keys *keys, char *why);

/* The code of an XML or JSON error document, or "". Its message may quote a token. */
void cfs_aws_decode_code(const char *text, size_t len, char ret_code[CFS_AWS_CODE_MAX]);

#endif
