// SPDX-License-Identifier: MIT
/* limit.c - linked into copies of the programs, whose TLS keys then wear out within a test. */
#include "tls/stream.h"

/* Like the real limit, it exceeds the longest message: an object of 4 MiB. */
#define KEY_RECORDS 300u

// NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's names
int __real_cfs_tls_create(struct cfs_creds *creds, bool accepting, const char *server,
			  struct cfs_tls **ret_tls);
int __wrap_cfs_tls_create(struct cfs_creds *creds, bool accepting, const char *server,
			  struct cfs_tls **ret_tls);

int __wrap_cfs_tls_create(struct cfs_creds *creds, bool accepting, const char *server,
			  struct cfs_tls **ret_tls)
{
	const int rc = __real_cfs_tls_create(creds, accepting, server, ret_tls);

	if (!rc)
		cfs_tls_limit_key(*ret_tls, KEY_RECORDS);
	return rc;
}
// NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp)
