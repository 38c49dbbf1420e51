// SPDX-License-Identifier: MIT
/* endpoint.c - see endpoint.h. */
#include "s3/auth/endpoint.h"

#include <arpa/inet.h>
#include <curl/curl.h>
#include <stdio.h>
#include <string.h>

#include "base/base.h"
#include "s3/names.h"
#include "s3/options.h"

#define ECS_HOST "169.254.170.2"

/* Loopback, or the agent of ECS or EKS Pod Identity. libcurl resolves "localhost" without DNS. */
static bool is_local(const char *host)
{
	static const char *const hosts[] = { "localhost", "[::1]", ECS_HOST, "169.254.170.23",
					     "[fd00:ec2::23]" };
	struct in_addr address;

	for (size_t i = 0; i < CFS_ARRAY_SIZE(hosts); i++)
		if (!strcasecmp(host, hosts[i]))
			return true;
	return inet_pton(AF_INET, host, &address) == 1 &&
	       ntohl(address.s_addr) >> IN_CLASSA_NSHIFT == IN_LOOPBACKNET;
}

static bool is_https(const char *url)
{
	return !strncmp(url, "https://", strlen("https://"));
}

/* Uses libcurl's parser, so that the host that is checked is the one that is contacted. */
static const char *set_url(struct cfs_aws_endpoint *e, const char *start, const char *rest)
{
	char *host = NULL, *port = NULL;
	CURLU *url = curl_url();
	const bool valid =
		url &&
		snprintf(e->url, sizeof(e->url), "%s%s", start, rest) < (int)sizeof(e->url) &&
		(is_https(e->url) || !strncmp(e->url, "http://", strlen("http://"))) &&
		!curl_url_set(url, CURLUPART_URL, e->url, CURLU_DISALLOW_USER) &&
		!curl_url_get(url, CURLUPART_HOST, &host, 0) &&
		cfs_s3_name_valid(host, 254, "-._[:]");

	if (valid) {
		(void)curl_url_get(url, CURLUPART_PORT, &port, 0);
		snprintf(e->origin, sizeof(e->origin), "http%s://%s%s%s",
			 is_https(e->url) ? "s" : "", host, port ? ":" : "", port ?: "");
		e->local = is_local(host);
	}
	curl_free(host);
	curl_free(port);
	curl_url_cleanup(url);
	return valid ? NULL : "the endpoint must be http[s]://HOST[:PORT][/PATH]";
}

const char *cfs_aws_sts_endpoint(const char *url, const char *region,
				 struct cfs_aws_endpoint *endpoint)
{
	char host[CFS_S3_REGION_MAX + 32];

	if (url)
		return set_url(endpoint, url, "");
	if (!cfs_s3_name_valid(region, CFS_S3_REGION_MAX, "-"))
		return "the region must be letters, digits and \"-\"";
	snprintf(host, sizeof(host), "sts.%s.amazonaws.com%s", region,
		 strncmp(region, "cn-", strlen("cn-")) ? "" : ".cn");
	return set_url(endpoint, "https://", host);
}

const char *cfs_aws_container_endpoint(const char *relative_uri, const char *full_uri,
				       struct cfs_aws_endpoint *endpoint)
{
	const char *defect;

	if (relative_uri && *relative_uri != '/')
		return "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI must start with a slash";
	if (relative_uri)
		return set_url(endpoint, "http://" ECS_HOST, relative_uri);
	defect = set_url(endpoint, full_uri, "");
	if (defect || endpoint->local || is_https(full_uri))
		return defect;
	return "AWS_CONTAINER_CREDENTIALS_FULL_URI needs https, loopback, or the ECS or EKS agent";
}

const char *cfs_aws_imds_endpoint(const char *url, const char *mode,
				  struct cfs_aws_endpoint *endpoint)
{
	const bool ipv6 = mode && !strcasecmp(mode, "IPv6");
	const char *standard = ipv6 ? "http://[fd00:ec2::254]" : "http://169.254.169.254";
	const char *defect = set_url(endpoint, url ?: standard, "");

	if (defect)
		return defect;
	if (mode && !ipv6 && strcasecmp(mode, "IPv4"))
		return "the endpoint mode must be IPv4 or IPv6";
	for (size_t len = strlen(endpoint->url); endpoint->url[len - 1] == '/'; len--)
		endpoint->url[len - 1] = 0;
	endpoint->local = true;
	return NULL;
}
