// SPDX-License-Identifier: MIT
/* source.c - see source.h. */
#include "s3/auth/source.h"

#include <errno.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "s3/names.h"

#define PROCESS_TIMEOUT_S 20u
#define SERVICE_TIMEOUT_S 10u
#define IMDS_TIMEOUT_S 2u
#define ATTEMPTS 2u
#define IMDS_SETTING_MAX 10u /* seconds or attempts */

#define COPY(field, text) (snprintf(field, sizeof(field), "%s", text) < (int)sizeof(field))
/* The name needs the same escaping as an error. */
#define SET_NAME(source, ...) cfs_aws_fail((source)->name, 0, __VA_ARGS__)

struct chooser {
	const struct cfs_s3_options *options;
	bool profile_only; /* the options name a file or a profile */
	struct cfs_aws_profile credentials, config;
	struct cfs_aws_source *source;
	char *why;
};

static const char *from_profile(const struct chooser *c, enum cfs_aws_setting which)
{
	return c->credentials.values[which] ?: c->config.values[which];
}

static const char *setting(const struct chooser *c, enum cfs_aws_setting which)
{
	return cfs_s3_variable(cfs_aws_names[which].variable) ?: from_profile(c, which);
}

static const char *role_setting(const struct chooser *c, enum cfs_aws_setting which)
{
	return c->profile_only ? from_profile(c, which) : setting(c, which);
}

/* Services often run without HOME. */
static bool home_path(const char *rest, char path[PATH_MAX])
{
	const char *home = cfs_s3_variable("HOME");
	struct passwd entry, *found = NULL;
	char strings[4096];

	if (!home && !getpwuid_r(geteuid(), &entry, strings, sizeof(strings), &found) && found)
		home = found->pw_dir;
	return snprintf(path, PATH_MAX, "%s%s", home ?: "/nonexistent", rest) < PATH_MAX;
}

/* Does nothing if @file is NULL. */
static int set_path(const struct chooser *c, const char *file, char path[PATH_MAX])
{
	char dir[PATH_MAX];
	bool fits;

	if (!file)
		return 0;
	if (*file == '/')
		fits = snprintf(path, PATH_MAX, "%s", file) < PATH_MAX;
	else if (!strncmp(file, "~/", strlen("~/")))
		fits = home_path(file + 1, path);
	else
		fits = getcwd(dir, sizeof(dir)) &&
		       snprintf(path, PATH_MAX, "%s/%s", dir, file) < PATH_MAX;
	return fits ? 0 : cfs_aws_fail(c->why, -ENOENT, "cannot locate %.160s", file);
}

/* A file that is missing, or in a directory that systemd hides, counts as empty. */
static int read_profile(const struct chooser *c, struct cfs_aws_profile *p, const char *file,
			bool required)
{
	int rc = set_path(c, file, p->file.path);
	struct stat st;

	p->name = c->source->profile;
	if (rc || (!required && stat(p->file.path, &st)))
		return rc;
	rc = cfs_aws_profile_read(p, c->why);
	c->source->quoted = c->source->quoted ?: cfs_aws_profile_quoted(p);
	return rc;
}

static bool has_keys(const struct cfs_aws_profile *p)
{
	return p->values[CFS_AWS_ACCESS_KEY] || p->values[CFS_AWS_SECRET];
}

static int use_environment(const struct chooser *c)
{
	for (enum cfs_aws_key key = 0; key < CFS_AWS_KEYS; key++) {
		const char *name = cfs_aws_names[key].variable, *value = cfs_s3_variable(name);

		if (!value && key != CFS_AWS_TOKEN)
			return cfs_aws_fail(c->why, -EINVAL, "%s is not set", name);
		if (!cfs_aws_key_set(&c->source->keys, key, value ?: ""))
			return cfs_aws_fail(c->why, -EINVAL, "%s " CFS_AWS_UNUSABLE, name);
		if (value && !c->source->quoted && cfs_aws_is_quoted(value))
			c->source->quoted = name;
	}
	c->source->kind = CFS_AWS_ENVIRONMENT;
	SET_NAME(c->source, "the environment");
	return 0;
}

static int use_file(const struct chooser *c, const struct cfs_aws_profile *p)
{
	c->source->kind = CFS_AWS_FILE;
	c->source->file = p->file;
	SET_NAME(c->source, "profile [%s] in %s", p->name, p->file.path);
	return cfs_aws_profile_keys(p, &c->source->keys, c->why);
}

static int use_process(const struct chooser *c)
{
	const struct cfs_aws_profile *p =
		c->credentials.values[CFS_AWS_CREDENTIAL_PROCESS] ? &c->credentials : &c->config;
	struct cfs_aws_source *s = c->source;
	struct stat st;

	if (!stat(p->file.path, &st) && (st.st_mode & S_IWOTH))
		return cfs_aws_fail(c->why, -EPERM,
				    "%.160s has a credential_process, and is world-writable",
				    p->file.path);
	if (!COPY(s->command, p->values[CFS_AWS_CREDENTIAL_PROCESS]))
		return cfs_aws_fail(c->why, -EINVAL, "credential_process is too long");
	s->kind = CFS_AWS_PROCESS;
	s->timeout_s = PROCESS_TIMEOUT_S;
	SET_NAME(s, "credential_process of profile [%s]", p->name);
	return 0;
}

/* Completes a source with an endpoint, unless there is a @defect. */
static int use_service(const struct chooser *c, enum cfs_aws_source_kind kind, const char *name,
		       const char *defect)
{
	struct cfs_aws_source *s = c->source;
	const bool is_store =
		c->options->ca_file[0] && !strcmp(s->endpoint.origin, c->options->endpoint);

	if (defect)
		return cfs_aws_fail(c->why, -EINVAL, "%s: %s", name, defect);
	s->kind = kind;
	s->timeout_s = s->timeout_s ?: SERVICE_TIMEOUT_S;
	s->attempts = s->attempts ?: ATTEMPTS;
	SET_NAME(s, "%s at %s", name, s->endpoint.origin);
	return set_path(c, is_store ? c->options->ca_file : setting(c, CFS_AWS_CA_BUNDLE),
			s->ca_file);
}

static int use_web_identity(const struct chooser *c, const char *token_file)
{
	const char *url =
		cfs_s3_variable("AWS_ENDPOINT_URL_STS") ?: setting(c, CFS_AWS_ENDPOINT_URL);
	const char *region = cfs_s3_variable("AWS_REGION") ?: setting(c, CFS_AWS_REGION);
	const char *role = role_setting(c, CFS_AWS_ROLE_ARN);
	const char *session = role_setting(c, CFS_AWS_ROLE_SESSION_NAME) ?: "claudefs";
	struct cfs_aws_source *s = c->source;
	const char *defect;

	if (!role || !COPY(s->role_arn, role))
		defect = "AWS_ROLE_ARN or role_arn is missing or too long";
	else if (!COPY(s->session_name, session) ||
		 !cfs_s3_name_valid(session, sizeof(s->session_name), "_+=,.@-"))
		defect = "the session name must be up to 64 letters, digits and \"_+=,.@-\"";
	else
		defect = cfs_aws_sts_endpoint(url, region ?: c->options->region, &s->endpoint);
	return use_service(c, CFS_AWS_WEB_IDENTITY, "web identity", defect) ?:
		       set_path(c, token_file, s->token_file);
}

static int use_container(const struct chooser *c, const char *relative_uri, const char *full_uri)
{
	struct cfs_aws_source *s = c->source;
	const char *defect = cfs_aws_container_endpoint(relative_uri, full_uri, &s->endpoint);

	if (!COPY(s->token, cfs_s3_variable("AWS_CONTAINER_AUTHORIZATION_TOKEN") ?: ""))
		defect = "AWS_CONTAINER_AUTHORIZATION_TOKEN is too long";
	return use_service(c, CFS_AWS_CONTAINER, "the container agent", defect) ?:
		       set_path(c, cfs_s3_variable("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"),
				s->token_file);
}

/* Returns 0 if the setting is invalid. */
static unsigned imds_number(const struct chooser *c, enum cfs_aws_setting which, unsigned standard)
{
	const char *text = setting(c, which);
	const unsigned long number = text ? strtoul(text, NULL, 10) : standard;

	if (text && text[strspn(text, "0123456789")])
		return 0;
	return number < IMDS_SETTING_MAX ? (unsigned)number : IMDS_SETTING_MAX;
}

static int use_imds(const struct chooser *c)
{
	struct cfs_aws_source *s = c->source;
	const char *defect =
		cfs_aws_imds_endpoint(setting(c, CFS_AWS_IMDS_ENDPOINT),
				      setting(c, CFS_AWS_IMDS_ENDPOINT_MODE), &s->endpoint);

	s->file = c->credentials.file;
	s->timeout_s = imds_number(c, CFS_AWS_IMDS_TIMEOUT, IMDS_TIMEOUT_S);
	s->attempts = imds_number(c, CFS_AWS_IMDS_ATTEMPTS, ATTEMPTS);
	if (!s->timeout_s || !s->attempts)
		defect = "the timeout and the number of attempts must be positive integers";
	return use_service(c, CFS_AWS_IMDS, "instance metadata", defect);
}

static int explain_absence(struct chooser *c)
{
	int rc = c->credentials.text ? 0 : cfs_aws_profile_read(&c->credentials, c->why);

	if (rc)
		cfs_aws_fail(c->why, rc, "no S3 credentials: %s%s", c->why,
			     c->profile_only ? "" : ", and AWS_ACCESS_KEY_ID is not set");
	else
		rc = use_file(c, &c->credentials);
	if (c->config.len)
		cfs_aws_fail(c->why, rc, "%s; %.160s has no %s[profile %s]", c->why,
			     c->config.file.path, c->config.exists ? "credentials in " : "",
			     c->config.name);
	return rc;
}

/* A mistake in a profile must not silently select the machine's role instead. */
static int choose_machine_role(struct chooser *c)
{
	static const enum cfs_aws_setting unsupported[] = { CFS_AWS_SSO_SESSION,
							    CFS_AWS_SSO_START_URL,
							    CFS_AWS_LOGIN_SESSION };
	const char *relative_uri = cfs_s3_variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI");
	const char *full_uri = cfs_s3_variable("AWS_CONTAINER_CREDENTIALS_FULL_URI");

	for (size_t i = 0; i < CFS_ARRAY_SIZE(unsupported); i++)
		if (from_profile(c, unsupported[i]))
			return cfs_aws_fail(
				c->why, -EINVAL,
				"profile [%s]: %s is not supported: use credential_process",
				c->source->profile, cfs_aws_names[unsupported[i]].key);
	if (c->profile_only ||
	    (strcmp(c->source->profile, "default") && !c->credentials.exists && !c->config.exists))
		return explain_absence(c);
	if (relative_uri || full_uri)
		return use_container(c, relative_uri, full_uri);
	if (!strcasecmp(cfs_s3_variable("AWS_EC2_METADATA_DISABLED") ?: "", "true"))
		return explain_absence(c);
	return use_imds(c);
}

static const char *config_file(void)
{
	return cfs_s3_variable("AWS_CONFIG_FILE") ?: "~/.aws/config";
}

/* The config file is read only for a warning, so a defect in it is no error. */
static int use_credentials_file(struct chooser *c)
{
	c->config.name = c->source->profile;
	if (!set_path(c, config_file(), c->config.file.path) &&
	    !cfs_aws_profile_read(&c->config, c->why))
		c->source->role_in_config = c->config.values[CFS_AWS_ROLE_ARN];
	c->source->role_in_file = c->credentials.values[CFS_AWS_ROLE_ARN];
	return use_file(c, &c->credentials);
}

static int choose_with_config(struct chooser *c)
{
	const int rc = read_profile(c, &c->config, config_file(), false);
	const char *token_file = role_setting(c, CFS_AWS_WEB_IDENTITY_TOKEN_FILE);

	if (rc)
		return rc;
	if (from_profile(c, CFS_AWS_ROLE_ARN) && !from_profile(c, CFS_AWS_WEB_IDENTITY_TOKEN_FILE))
		return cfs_aws_fail(c->why, -EINVAL,
				    "profile [%s]: role_arn without web_identity_token_file "
				    "is not supported: use credential_process",
				    c->source->profile);
	if (token_file)
		return use_web_identity(c, token_file);
	if (from_profile(c, CFS_AWS_CREDENTIAL_PROCESS))
		return use_process(c);
	return has_keys(&c->config) ? use_file(c, &c->config) : choose_machine_role(c);
}

static int choose(struct chooser *c)
{
	const struct cfs_s3_options *o = c->options;
	const char *selector =
		cfs_s3_variable("AWS_PROFILE") ? "AWS_PROFILE" : "AWS_DEFAULT_PROFILE";
	const char *profile = o->profile[0] ? o->profile : cfs_s3_variable(selector);
	const char *file = o->credentials_file[0] ? o->credentials_file :
						    cfs_s3_variable("AWS_SHARED_CREDENTIALS_FILE");
	int rc;

	if (!c->profile_only &&
	    (cfs_s3_variable("AWS_ACCESS_KEY_ID") || cfs_s3_variable("AWS_SECRET_ACCESS_KEY")))
		return use_environment(c);
	if (!COPY(c->source->profile, profile ?: "default"))
		return cfs_aws_fail(c->why, -EINVAL, "%s has more than %u characters", selector,
				    CFS_S3_PROFILE_MAX - 1);
	rc = read_profile(c, &c->credentials, file ?: "~/.aws/credentials", o->credentials_file[0]);
	if (rc)
		return cfs_aws_fail(c->why, rc, "no S3 credentials: %s", c->why);
	/* The SDKs prefer a role to these keys, but an upgrade must not change the identity. */
	return has_keys(&c->credentials) ? use_credentials_file(c) : choose_with_config(c);
}

int cfs_aws_source_choose(const struct cfs_s3_options *options, struct cfs_aws_source *source,
			  char *why)
{
	struct chooser c = {
		.options = options,
		.profile_only = options->profile[0] || options->credentials_file[0],
		.config.file.is_config = true,
		.source = source,
	};
	int rc;

	c.why = why;
	memset(source, 0, sizeof(*source));
	rc = choose(&c);
	cfs_aws_profile_fini(&c.credentials);
	cfs_aws_profile_fini(&c.config);
	return rc;
}
