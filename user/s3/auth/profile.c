// SPDX-License-Identifier: MIT
/* profile.c - see profile.h. */
#include "s3/auth/profile.h"

#include <errno.h>
#include <ini.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define TEXT_SIZE (CFS_MIB + 1)
#define BLANKS " \t\r"
#define UTF8_BOM "\xef\xbb\xbf"

const struct cfs_aws_name cfs_aws_names[CFS_AWS_SETTINGS] = {
	[CFS_AWS_ACCESS_KEY] = { "aws_access_key_id", "AWS_ACCESS_KEY_ID" },
	[CFS_AWS_SECRET] = { "aws_secret_access_key", "AWS_SECRET_ACCESS_KEY" },
	[CFS_AWS_TOKEN] = { "aws_session_token", "AWS_SESSION_TOKEN" },
	[CFS_AWS_CREDENTIAL_PROCESS] = { "credential_process", NULL },
	[CFS_AWS_ROLE_ARN] = { "role_arn", "AWS_ROLE_ARN" },
	[CFS_AWS_ROLE_SESSION_NAME] = { "role_session_name", "AWS_ROLE_SESSION_NAME" },
	[CFS_AWS_WEB_IDENTITY_TOKEN_FILE] = { "web_identity_token_file",
					      "AWS_WEB_IDENTITY_TOKEN_FILE" },
	[CFS_AWS_SSO_SESSION] = { "sso_session", NULL },
	[CFS_AWS_SSO_START_URL] = { "sso_start_url", NULL },
	[CFS_AWS_LOGIN_SESSION] = { "login_session", NULL },
	[CFS_AWS_REGION] = { "region", "AWS_DEFAULT_REGION" },
	[CFS_AWS_ENDPOINT_URL] = { "endpoint_url", "AWS_ENDPOINT_URL" },
	[CFS_AWS_CA_BUNDLE] = { "ca_bundle", "AWS_CA_BUNDLE" },
	[CFS_AWS_IMDS_ENDPOINT] = { "ec2_metadata_service_endpoint",
				    "AWS_EC2_METADATA_SERVICE_ENDPOINT" },
	[CFS_AWS_IMDS_ENDPOINT_MODE] = { "ec2_metadata_service_endpoint_mode",
					 "AWS_EC2_METADATA_SERVICE_ENDPOINT_MODE" },
	[CFS_AWS_IMDS_TIMEOUT] = { "metadata_service_timeout", "AWS_METADATA_SERVICE_TIMEOUT" },
	[CFS_AWS_IMDS_ATTEMPTS] = { "metadata_service_num_attempts",
				    "AWS_METADATA_SERVICE_NUM_ATTEMPTS" },
};

struct parser {
	struct cfs_aws_profile *profile;
	char *rest; /* the lines that inih has not seen */
	const char *line, *line_end;
	bool in_profile;
	size_t indent;
	size_t parent_indent; /* of a key with nested settings, such as "s3 ="; or SIZE_MAX */
};

static bool names_profile(const struct cfs_aws_profile *profile, char *section)
{
	if (!profile->file.is_config)
		return !strcmp(section, profile->name);
	section = cfs_aws_trim(section);
	if (!strcmp(section, "default"))
		return !strcmp(section, profile->name);
	if (strcmp(strsep(&section, BLANKS), "profile") || !section)
		return false;
	section += strspn(section, BLANKS "\"");
	return !strcmp(strsep(&section, "\""), profile->name);
}

/* inih truncates session tokens and section names, so both are taken from the whole line. */
static char *next_line(char *buf, int size, void *stream)
{
	struct parser *p = stream;
	char *line = strsep(&p->rest, p->line_end);

	if (!line)
		return NULL;
	p->indent = strspn(line, BLANKS);
	line = cfs_aws_trim(line);
	p->line = line;
	snprintf(buf, (size_t)size, "%.*s\n", size - 3, line);
	if (*line == '[') {
		p->in_profile = names_profile(p->profile, strsep(&line, "]") + 1);
		p->profile->exists |= p->in_profile;
		p->parent_indent = SIZE_MAX;
	}
	return buf;
}

static int on_entry(void *arg, const char *section, const char *name, const char *truncated_value)
{
	struct parser *p = arg;
	const char *value = strpbrk(p->line, "=:");

	(void)section, (void)truncated_value;
	if (!value || !p->in_profile || p->indent > p->parent_indent)
		return 1;
	value += 1 + strspn(value + 1, BLANKS);
	p->parent_indent = !*value && p->profile->file.is_config ? p->indent : SIZE_MAX;
	for (unsigned i = 0; i < CFS_AWS_SETTINGS; i++)
		if (!strcasecmp(name, cfs_aws_names[i].key))
			p->profile->values[i] = *value ? value : NULL;
	return 1;
}

int cfs_aws_profile_read(struct cfs_aws_profile *profile, char *why)
{
	const char *path = profile->file.path;
	struct parser p = { .profile = profile };
	int len, bad_line;

	profile->text = p.rest = malloc(TEXT_SIZE);
	if (!profile->text)
		return cfs_aws_fail(why, -ENOMEM, "out of memory");
	len = cfs_aws_read_file(path, profile->text, TEXT_SIZE, why);
	if (len < 0)
		return len;
	profile->len = (size_t)len;
	if (memchr(profile->text, 0, cfs_min(profile->len, sizeof(uint32_t))))
		return cfs_aws_fail(why, -EINVAL, "%.160s is UTF-16 or binary: save it as UTF-8",
				    path);
	if (!strncmp(p.rest, UTF8_BOM, strlen(UTF8_BOM)))
		p.rest += strlen(UTF8_BOM);
	p.line_end = strchr(p.rest, '\n') ? "\n" : "\r";
	bad_line = ini_parse_stream(next_line, &p, on_entry, &p);
	if (bad_line)
		return cfs_aws_fail(why, -EINVAL, "%.160s:%d: neither [profile] nor key = value",
				    path, bad_line);
	return 0;
}

void cfs_aws_profile_fini(struct cfs_aws_profile *profile)
{
	if (profile->text)
		explicit_bzero(profile->text, profile->len);
	free(profile->text);
}

int cfs_aws_profile_keys(const struct cfs_aws_profile *profile, struct cfs_s3_keys *keys, char *why)
{
	for (enum cfs_aws_key key = 0; key < CFS_AWS_KEYS; key++) {
		if (!profile->values[key] && key != CFS_AWS_TOKEN)
			return cfs_aws_fail(why, -EINVAL, "%.160s: profile [%s] has no %s",
					    profile->file.path, profile->name,
					    cfs_aws_names[key].key);
		if (!cfs_aws_key_set(keys, key, profile->values[key] ?: ""))
			return cfs_aws_fail(why, -EINVAL, "%.160s: [%s] %s " CFS_AWS_UNUSABLE,
					    profile->file.path, profile->name,
					    cfs_aws_names[key].variable);
	}
	return 0;
}

const char *cfs_aws_profile_quoted(const struct cfs_aws_profile *profile)
{
	for (unsigned i = 0; i <= CFS_AWS_WEB_IDENTITY_TOKEN_FILE; i++) {
		const char *value = profile->values[i];

		if (value && i != CFS_AWS_CREDENTIAL_PROCESS && cfs_aws_is_quoted(value))
			return cfs_aws_names[i].key;
	}
	return NULL;
}
