/* SPDX-License-Identifier: MIT */
/* trust.h - the certificate authorities that an HTTPS request trusts. No state; any thread. */
#ifndef CFS_S3_TRUST_H
#define CFS_S3_TRUST_H

#include <curl/curl.h>
#include <stdbool.h>

/* Trusts only @ca_file, or this machine's authorities if it is empty. False: libcurl refused. */
bool cfs_s3_set_trust(CURL *easy, const char *ca_file);

#endif
