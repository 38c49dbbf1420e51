// SPDX-License-Identifier: MIT
/* options.c - see options.h. Each setter returns NULL, or what the value must be. */
#include "s3/options.h"

#include <arpa/inet.h>
#include <curl/curl.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/base.h"
#include "s3/names.h"

#define DEFAULT_REGION "us-east-1"
#define DEFAULT_CONNECTIONS 32u
#define DEFAULT_TIMEOUT_S 30u

static bool has_part(CURLU *url, CURLUPart part)
{
	char *text = NULL;
	const bool found = !curl_url_get(url, part, &text, 0);

	curl_free(text);
	return found;
}

static const char *set_endpoint(struct cfs_s3_options *o, const char *value)
{
	const char *why = "must be http://HOST[:PORT] or https://HOST[:PORT]";
	const bool https = !strncmp(value, "https://", strlen("https://"));
	char *host = NULL, *port = NULL, *path = NULL;
	CURLU *url = curl_url();

	if (!url || (!https && strncmp(value, "http://", strlen("http://"))) ||
	    curl_url_set(url, CURLUPART_URL, value, 0) ||
	    curl_url_get(url, CURLUPART_HOST, &host, 0) ||
	    curl_url_get(url, CURLUPART_PATH, &path, 0))
		goto out;
	(void)curl_url_get(url, CURLUPART_PORT, &port, CURLU_NO_DEFAULT_PORT);
	if (has_part(url, CURLUPART_USER) || has_part(url, CURLUPART_PASSWORD)) {
		why = "must not contain credentials";
	} else if (strcmp(path, "/") || strpbrk(value, "?#")) {
		why = "must not have a path or query: set bucket and prefix instead";
	} else if (cfs_s3_name_valid(host, 254, "-._[:]") && !has_part(url, CURLUPART_ZONEID) &&
		   (!port || strcmp(port, "0"))) {
		snprintf(o->endpoint, sizeof(o->endpoint), "http%s://%s%s%s", https ? "s" : "",
			 host, port ? ":" : "", port ?: "");
		why = NULL;
	}
out:
	curl_free(host);
	curl_free(port);
	curl_free(path);
	curl_url_cleanup(url);
	return why;
}

static const char *set_bucket(struct cfs_s3_options *o, const char *value)
{
	const size_t len = strlen(value);

	if (len < 3 || !cfs_s3_name_valid(value, sizeof(o->bucket), "-._") ||
	    strchr("-._", value[0]) || strchr("-._", value[len - 1]) || strstr(value, ".."))
		return "must be 3 to 63 letters, digits and \"-._\", with a letter or digit at each end";
	if (len > strlen("--x-s3") && !strcmp(value + len - strlen("--x-s3"), "--x-s3"))
		return "must be a general purpose bucket: directory buckets do not list keys in order";
	memcpy(o->bucket, value, len + 1);
	return NULL;
}

static const char *set_prefix(struct cfs_s3_options *o, const char *value)
{
	char path[CFS_S3_PREFIX_MAX - 1];
	size_t len;

	value += *value == '/';
	len = strlen(value);
	if (!len) {
		o->prefix[0] = 0;
		return NULL;
	}
	len -= value[len - 1] == '/';
	if (len >= sizeof(path))
		return "must have at most 254 characters";
	snprintf(path, sizeof(path), "%.*s", (int)len, value);
	if (!cfs_s3_key_valid(path, sizeof(path)))
		return "must be letters, digits and \"-._/\", without an empty, \".\" or \"..\" component";
	snprintf(o->prefix, sizeof(o->prefix), "%s/", path);
	return NULL;
}

static const char *set_region(struct cfs_s3_options *o, const char *value)
{
	if (!cfs_s3_name_valid(value, sizeof(o->region), "-._"))
		return "must be 1 to 63 letters, digits and \"-._\"";
	snprintf(o->region, sizeof(o->region), "%s", value);
	return NULL;
}

static const char *set_addressing(struct cfs_s3_options *o, const char *value)
{
	if (!strcmp(value, "auto"))
		o->addressing = CFS_S3_ADDRESSING_AUTO;
	else if (!strcmp(value, "path"))
		o->addressing = CFS_S3_ADDRESSING_PATH;
	else if (!strcmp(value, "virtual"))
		o->addressing = CFS_S3_ADDRESSING_VIRTUAL;
	else
		return "must be auto, path or virtual";
	return NULL;
}

static const char *set_path(char path[PATH_MAX], const char *value)
{
	if (*value != '/' || strlen(value) >= PATH_MAX)
		return "must be an absolute path";
	snprintf(path, PATH_MAX, "%s", value);
	return NULL;
}

static const char *set_ca_file(struct cfs_s3_options *o, const char *value)
{
	return set_path(o->ca_file, value);
}

static const char *set_credentials_file(struct cfs_s3_options *o, const char *value)
{
	return set_path(o->credentials_file, value);
}

static const char *set_profile(struct cfs_s3_options *o, const char *value)
{
	if (!cfs_s3_name_valid(value, sizeof(o->profile), "-._@+"))
		return "must be 1 to 48 letters, digits and \"-._@+\"";
	snprintf(o->profile, sizeof(o->profile), "%s", value);
	return NULL;
}

const char *cfs_s3_encryption_name(enum cfs_s3_encryption encryption)
{
	static const char *const names[CFS_S3_ENCRYPTIONS] = { "", "AES256", "aws:kms",
							       "aws:kms:dsse" };

	return names[encryption];
}

static const char *set_encryption(struct cfs_s3_options *o, const char *value)
{
	for (enum cfs_s3_encryption e = CFS_S3_ENCRYPTION_AES256; e < CFS_S3_ENCRYPTIONS; e++)
		if (!strcasecmp(value, cfs_s3_encryption_name(e))) {
			o->encryption = e;
			return NULL;
		}
	return "must be AES256, aws:kms or aws:kms:dsse";
}

static const char *set_kms_key_id(struct cfs_s3_options *o, const char *value)
{
	if (!cfs_s3_name_valid(value, sizeof(o->kms_key_id), "-._:/"))
		return "must be 1 to 383 letters, digits and \"-._:/\"";
	snprintf(o->kms_key_id, sizeof(o->kms_key_id), "%s", value);
	return NULL;
}

static const char *set_storage_class(struct cfs_s3_options *o, const char *value)
{
	if (!cfs_s3_name_valid(value, sizeof(o->storage_class), "-_"))
		return "must be 1 to 32 letters, digits and \"-_\"";
	if (!strcasecmp(value, "GLACIER") || strcasestr(value, "ARCHIVE"))
		return "must not be an archive class, from which evicted data cannot be read";
	snprintf(o->storage_class, sizeof(o->storage_class), "%s", value);
	return NULL;
}

static bool parse_number(const char *text, uint32_t min, uint32_t max, uint32_t *ret_number)
{
	const unsigned long number = strtoul(text, NULL, 10);

	if (text[strspn(text, "0123456789")] || number < min || number > max)
		return false;
	*ret_number = (uint32_t)number;
	return true;
}

static const char *set_connections(struct cfs_s3_options *o, const char *value)
{
	return parse_number(value, 2, 256, &o->connections) ? NULL :
							      "must be a number from 2 to 256";
}

static const char *set_timeout(struct cfs_s3_options *o, const char *value)
{
	return parse_number(value, 1, 3600, &o->timeout_s) ?
		       NULL :
		       "must be a number of seconds from 1 to 3600";
}

int cfs_s3_options_set(struct cfs_s3_options *options, const char *key, const char *value,
		       char *err, size_t errlen)
{
	static const struct {
		const char *key;
		const char *(*set)(struct cfs_s3_options *o, const char *value);
	} setters[] = {
		{ "endpoint", set_endpoint },
		{ "bucket", set_bucket },
		{ "prefix", set_prefix },
		{ "region", set_region },
		{ "addressing", set_addressing },
		{ "ca_file", set_ca_file },
		{ "credentials_file", set_credentials_file },
		{ "profile", set_profile },
		{ "encryption", set_encryption },
		{ "kms_key_id", set_kms_key_id },
		{ "storage_class", set_storage_class },
		{ "connections", set_connections },
		{ "timeout", set_timeout },
	};

	for (size_t i = 0; i < CFS_ARRAY_SIZE(setters); i++) {
		const char *why;

		if (strcmp(key, setters[i].key))
			continue;
		why = setters[i].set(options, value);
		if (!why)
			return 0;
		snprintf(err, errlen, "%s %s", key, why);
		return -EINVAL;
	}
	snprintf(err, errlen, "unknown key");
	return -ENOENT;
}

static const char *resolve_addressing(struct cfs_s3_options *o)
{
	static const char aws[] = ".amazonaws.com";
	const char *authority = strstr(o->endpoint, "://") + strlen("://");
	const bool is_dns_name =
		!o->bucket[strspn(o->bucket, "abcdefghijklmnopqrstuvwxyz0123456789-.")];
	const size_t len = strcspn(authority, ":");
	char host[CFS_S3_ENDPOINT_MAX];
	struct in_addr address;

	snprintf(host, sizeof(host), "%.*s", (int)len, authority);
	if (o->addressing == CFS_S3_ADDRESSING_AUTO) {
		const bool is_aws = len > strlen(aws) && !strcasecmp(host + len - strlen(aws), aws);

		/* A wildcard certificate does not cover a bucket name with dots. */
		o->addressing = is_aws && is_dns_name && !strchr(o->bucket, '.') ?
					CFS_S3_ADDRESSING_VIRTUAL :
					CFS_S3_ADDRESSING_PATH;
	}
	if (o->addressing == CFS_S3_ADDRESSING_PATH)
		return NULL;
	if (*host == '[' || inet_pton(AF_INET, host, &address) == 1)
		return "addressing = virtual needs a host name in endpoint, not an IP address";
	return is_dns_name ? NULL :
			     "addressing = virtual needs a bucket name without capitals and \"_\"";
}

const char *cfs_s3_variable(const char *name)
{
	const char *value = name ? getenv(name) : NULL;

	return value && *value ? value : NULL;
}

static const char *inherit_region(struct cfs_s3_options *o)
{
	const char *region = cfs_s3_variable("AWS_REGION") ?: cfs_s3_variable("AWS_DEFAULT_REGION");

	if (o->region[0] || !set_region(o, region ?: DEFAULT_REGION))
		return NULL;
	return "AWS_REGION or AWS_DEFAULT_REGION must be 1 to 63 letters, digits and \"-._\"";
}

/* The path becomes absolute, because a daemon changes its directory. */
static const char *inherit_ca_file(struct cfs_s3_options *o)
{
	const char *file = cfs_s3_variable("AWS_CA_BUNDLE");
	char dir[PATH_MAX] = "", path[2 * PATH_MAX];

	if (o->ca_file[0] || !file || strncmp(o->endpoint, "https:", strlen("https:")))
		return NULL;
	if (*file != '/' && !getcwd(dir, sizeof(dir)))
		return "cannot locate AWS_CA_BUNDLE";
	snprintf(path, sizeof(path), "%s%s%s", dir, *dir ? "/" : "", file);
	return set_ca_file(o, path) ? "AWS_CA_BUNDLE is too long" : NULL;
}

int cfs_s3_options_check(struct cfs_s3_options *options, char *err, size_t errlen)
{
	const char *why;

	if (!options->endpoint[0])
		why = "endpoint is not set";
	else if (!options->bucket[0])
		why = "bucket is not set";
	else if (options->ca_file[0] && strncmp(options->endpoint, "https:", strlen("https:")))
		why = "ca_file needs an https:// endpoint";
	else if (options->kms_key_id[0] && options->encryption == CFS_S3_ENCRYPTION_AES256)
		why = "kms_key_id needs encryption = aws:kms or aws:kms:dsse";
	else
		why = resolve_addressing(options)     ?:
			      inherit_region(options) ?:
							inherit_ca_file(options);
	if (why) {
		snprintf(err, errlen, "%s", why);
		return -EINVAL;
	}
	if (options->kms_key_id[0] && options->encryption == CFS_S3_ENCRYPTION_DEFAULT)
		options->encryption = CFS_S3_ENCRYPTION_KMS;
	options->connections = options->connections ?: DEFAULT_CONNECTIONS;
	options->timeout_s = options->timeout_s ?: DEFAULT_TIMEOUT_S;
	return 0;
}
