// SPDX-License-Identifier: MIT
/* fetch.c - see fetch.h. */
#include "s3/auth/fetch.h"

#include <curl/curl.h>
#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "s3/auth/command.h"
#include "s3/auth/document.h"
#include "s3/auth/http.h"
#include "s3/names.h"

#define IMDS_ROLES "/latest/meta-data/iam/security-credentials/"
#define IMDS_TOKEN "X-aws-ec2-metadata-token"
#define ROLE_NAME_MAX 256u
#define RETRY_MS 200

static int decode(struct cfs_aws_fetch *f, enum cfs_aws_format format)
{
	return cfs_aws_decode_keys(format, f->reply, f->reply_len, &f->keys, f->why);
}

static int from_file(struct cfs_aws_fetch *f)
{
	struct cfs_aws_profile p = { .file = f->source->file, .name = f->source->profile };
	const int rc =
		cfs_aws_profile_read(&p, f->why) ?: cfs_aws_profile_keys(&p, &f->keys, f->why);

	f->quoted = cfs_aws_profile_quoted(&p);
	f->role_in_file = p.values[CFS_AWS_ROLE_ARN];
	cfs_aws_profile_fini(&p);
	return rc;
}

/* The kubelet rotates the file, so it is read for each request. Returns NULL with f->why. */
static const char *read_token(struct cfs_aws_fetch *f)
{
	const char *path = f->source->token_file, *token;

	if (!*path)
		return f->source->token;
	if (cfs_aws_read_file(path, f->token, sizeof(f->token), f->why) < 0)
		return NULL;
	token = cfs_aws_trim(f->token);
	if (*token)
		return token;
	cfs_aws_fail(f->why, -EIO, "%.160s is empty", path);
	return NULL;
}

static char *make_sts_form(const struct cfs_aws_source *s, const char *plain_token)
{
	char *role = curl_easy_escape(NULL, s->role_arn, 0);
	char *session = curl_easy_escape(NULL, s->session_name, 0);
	char *token = curl_easy_escape(NULL, plain_token, 0);
	char *form;

	if (!role || !session || !token ||
	    asprintf(&form,
		     "Action=AssumeRoleWithWebIdentity&Version=2011-06-15"
		     "&RoleArn=%s&RoleSessionName=%s&WebIdentityToken=%s",
		     role, session, token) < 0)
		form = NULL;
	curl_free(role);
	curl_free(session);
	curl_free(token);
	return form;
}

static int from_sts(struct cfs_aws_fetch *f)
{
	const char *token = read_token(f);
	char *form = token ? make_sts_form(f->source, token) : NULL;
	const struct cfs_aws_request post = { .method = "POST", .path = "", .form = form };
	int rc;

	if (!form)
		return token ? cfs_aws_fail(f->why, -ENOMEM, "out of memory") : -EIO;
	rc = cfs_aws_http(f, &post);
	free(form);
	return rc ?: decode(f, CFS_AWS_STS_XML);
}

static int from_container(struct cfs_aws_fetch *f)
{
	struct cfs_aws_request get = { .method = "GET", .path = "", .value = read_token(f) };

	if (!get.value)
		return -EIO;
	get.header = *get.value ? "Authorization" : NULL;
	return cfs_aws_http(f, &get) ?: decode(f, CFS_AWS_ROLE_JSON);
}

static int open_imds_session(struct cfs_aws_fetch *f)
{
	static const struct cfs_aws_request put = {
		.method = "PUT",
		.path = "/latest/api/token",
		.header = IMDS_TOKEN "-ttl-seconds",
		.value = "300",
		.form = "",
	};
	const int rc = cfs_aws_http(f, &put);

	if (rc == -ETIMEDOUT)
		return cfs_aws_fail(f->why, rc, "%s (a container on EC2 needs a hop limit of 2)",
				    f->why);
	if (!rc && snprintf(f->token, sizeof(f->token), "%s", cfs_aws_trim(f->reply)) >=
			   (int)sizeof(f->token))
		return cfs_aws_fail(f->why, -EBADMSG, "the token is too long");
	return rc;
}

static int from_imds(struct cfs_aws_fetch *f)
{
	char path[sizeof(IMDS_ROLES) + ROLE_NAME_MAX] = IMDS_ROLES;
	const struct cfs_aws_request get = {
		.method = "GET", .path = path, .header = IMDS_TOKEN, .value = f->token
	};
	int rc = open_imds_session(f);
	const char *role;

	if (rc)
		return rc;
	rc = cfs_aws_http(f, &get);
	if (rc)
		return rc == -ENOENT ? cfs_aws_fail(f->why, rc, "the instance has no role") : rc;
	role = cfs_aws_trim(f->reply);
	if (!cfs_s3_name_valid(role, ROLE_NAME_MAX, "_+=,.@-"))
		return cfs_aws_fail(f->why, -EBADMSG, "the reply is not the name of a role");
	snprintf(path, sizeof(path), IMDS_ROLES "%s", role);
	return cfs_aws_http(f, &get) ?: decode(f, CFS_AWS_ROLE_JSON);
}

static int attempt(struct cfs_aws_fetch *f)
{
	switch (f->source->kind) {
	case CFS_AWS_FILE:
		return from_file(f);
	case CFS_AWS_WEB_IDENTITY:
		return from_sts(f);
	case CFS_AWS_PROCESS:
		return cfs_aws_run_command(f) ?: decode(f, CFS_AWS_PROCESS_JSON);
	case CFS_AWS_CONTAINER:
		return from_container(f);
	case CFS_AWS_IMDS:
		return from_imds(f);
	case CFS_AWS_ENVIRONMENT:
		break;
	}
	f->keys = f->source->keys;
	return 0;
}

int cfs_aws_fetch(struct cfs_aws_fetch *f)
{
	int rc;

	f->quoted = f->source->quoted;
	rc = attempt(f);
	for (unsigned i = 1; rc && i < f->source->attempts && !*f->cancelled; i++) {
		poll(NULL, 0, RETRY_MS);
		rc = attempt(f);
	}
	return rc;
}
