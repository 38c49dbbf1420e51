// SPDX-License-Identifier: MIT
/* trust.c - see trust.h. */
#include "s3/trust.h"

#include <unistd.h>

#include "base/base.h"

/* NULL if libcurl's default will do. That of a bundled libcurl does not exist on this machine. */
static const char *system_bundle(void)
{
	static const char *const bundles[] = {
		"/etc/ssl/certs/ca-certificates.crt", /* Debian, Ubuntu, Arch */
		"/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", /* RHEL, Fedora */
		"/etc/pki/tls/certs/ca-bundle.crt",
		"/etc/ssl/ca-bundle.pem", /* SUSE */
		"/etc/ssl/cert.pem",
	};
	const char *const built_in = curl_version_info(CURLVERSION_NOW)->cainfo;

	if (!built_in || !access(built_in, R_OK))
		return NULL;
	for (size_t i = 0; i < CFS_ARRAY_SIZE(bundles); i++)
		if (!access(bundles[i], R_OK))
			return bundles[i];
	return NULL;
}

bool cfs_s3_set_trust(CURL *easy, const char *ca_file)
{
	const char *const file = *ca_file ? ca_file : system_bundle();

	return !file || (curl_easy_setopt(easy, CURLOPT_CAINFO, file) == CURLE_OK &&
			 curl_easy_setopt(easy, CURLOPT_CAPATH, NULL) == CURLE_OK);
}
