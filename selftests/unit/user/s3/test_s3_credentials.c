// SPDX-License-Identifier: MIT
/* lane: gate */
/* Proves: the order of the sources, long tokens, rotation, and errors that quote no secret. */
/* Sources with an address are only chosen, and never opened or fetched. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include <cmocka.h>

#include "base/base.h"
#include "s3/auth/document.h"
#include "s3/auth/fetch.h"
#include "s3/credentials.h"

#define DEFAULT_FILE ".aws/credentials"
#define CONFIG_FILE ".aws/config"
#define PROFILE(name, key) "[" name "]\naws_access_key_id=" key "\naws_secret_access_key=hunter2\n"

static char home[PATH_MAX];
static struct cfs_s3_options options;
static struct cfs_aws_source creds;

/* Also when run by hand, no test sees the caller's identity or the instance metadata service. */
static int isolate_environment(void)
{
	for (size_t i = 0; environ[i];) {
		char *name = strndup(environ[i], strcspn(environ[i], "="));

		if (!strncmp(name, "AWS_", strlen("AWS_")) && getenv(name))
			unsetenv(name);
		else
			i++;
		free(name);
	}
	return setenv("AWS_EC2_METADATA_DISABLED", "true", 1);
}

static int enter_home(void **state)
{
	(void)state;
	assert_int_equal(isolate_environment(), 0);
	memset(&options, 0, sizeof(options));
	snprintf(home, sizeof(home), "%s/home-XXXXXX", getenv("T_DIR") ?: "/tmp");
	return !mkdtemp(home) || chdir(home) || mkdir(".aws", 0700) || setenv("HOME", home, 1);
}

static int remove_home(void **state)
{
	(void)state;
	unlink(DEFAULT_FILE);
	unlink(CONFIG_FILE);
	unlink("other");
	return rmdir(".aws") || chdir("/") || rmdir(home);
}

static void write_file(const char *path, const char *text)
{
	FILE *file = fopen(path, "w");

	assert_non_null(file);
	fputs(text, file);
	assert_int_equal(fclose(file), 0);
}

static void loads(const char *access_key, const char *token)
{
	char err[CFS_AWS_WHY_MAX];

	if (cfs_aws_source_choose(&options, &creds, err))
		fail_msg("%s", err);
	assert_string_equal(creds.keys.access_key, access_key);
	assert_string_equal(creds.keys.secret, "hunter2");
	assert_string_equal(creds.keys.token, token);
}

static void fails(int rc, const char *reason)
{
	char err[CFS_AWS_WHY_MAX];

	assert_int_equal(cfs_aws_source_choose(&options, &creds, err), rc);
	if (!strstr(err, reason) || strstr(err, "hunter2") || strchr(err, '\n'))
		fail_msg("'%s' instead of '%s'", err, reason);
}

static void test_precedence(void **state)
{
	(void)state;
	write_file(DEFAULT_FILE, PROFILE("default", "A") PROFILE("tier", "B"));
	write_file("other", PROFILE("tier", "C") PROFILE("default", "D"));
	setenv("AWS_SESSION_TOKEN", "T", 1);
	setenv("AWS_ACCESS_KEY_ID", "", 1);
	loads("A", "");
	setenv("AWS_DEFAULT_PROFILE", "tier", 1);
	loads("B", "");
	setenv("AWS_DEFAULT_PROFILE", "default", 1);
	setenv("AWS_PROFILE", "tier", 1);
	loads("B", "");
	setenv("AWS_SHARED_CREDENTIALS_FILE", "other", 1);
	loads("C", "");
	assert_int_equal(creds.file.path[0], '/');
	setenv("AWS_ACCESS_KEY_ID", "E", 1);
	setenv("AWS_SECRET_ACCESS_KEY", "hunter2", 1);
	loads("E", "T");
	strcpy(options.profile, "default");
	loads("D", "");
	assert_non_null(realpath(DEFAULT_FILE, options.credentials_file));
	loads("A", "");
}

static void test_file_syntax(void **state)
{
	char token[sizeof(creds.keys.token) + 1] = { 0 }, text[2 * sizeof(token)];

	(void)state;
	write_file(DEFAULT_FILE, "\xef\xbb\xbf# comment\r\n[default]\r\n; comment\r\n"
				 "AWS_ACCESS_KEY_ID : A \r\n  aws_secret_access_key = hunter2\r\n"
				 "region = x y\r\naws_session_token=a/b+c==");
	loads("A", "a/b+c==");
	write_file(DEFAULT_FILE, "[default]\raws_access_key_id=B\raws_secret_access_key=hunter2\r");
	loads("B", "");
	memset(token, 't', sizeof(token) - 1);
	snprintf(text, sizeof(text), "%saws_session_token=%s\n", PROFILE("default", "A"),
		 token + 1);
	write_file(DEFAULT_FILE, text);
	loads("A", token + 1);
	snprintf(text, sizeof(text), "%saws_session_token=%s\n", PROFILE("default", "A"), token);
	write_file(DEFAULT_FILE, text);
	fails(-EINVAL, "AWS_SESSION_TOKEN is too long");
}

static void test_errors(void **state)
{
	(void)state;
	fails(-ENOENT, "AWS_ACCESS_KEY_ID is not set");
	write_file(DEFAULT_FILE, PROFILE("tier", "A"));
	fails(-EINVAL, "profile [default] has no aws_access_key_id");
	write_file(DEFAULT_FILE, "[default]\naws_access_key_id=A\n");
	fails(-EINVAL, "has no aws_secret_access_key");
	write_file(DEFAULT_FILE, "[default]\nhunter2\n");
	fails(-EINVAL, "credentials:2: ");
	assert_int_equal(truncate(DEFAULT_FILE, 2 * CFS_MIB), 0);
	fails(-EFBIG, "cannot read");
	setenv("AWS_SHARED_CREDENTIALS_FILE", ".aws", 1);
	fails(-EISDIR, "cannot read");
	setenv("AWS_SECRET_ACCESS_KEY", "hunter2", 1);
	fails(-EINVAL, "AWS_ACCESS_KEY_ID is not set");
	setenv("AWS_ACCESS_KEY_ID", "A", 1);
	setenv("AWS_SESSION_TOKEN", "hunter2\r\nHost: x", 1);
	fails(-EINVAL, "AWS_SESSION_TOKEN");
}

static void refreshes_to(struct cfs_s3_credentials *c, const char *access_key, uint64_t generation)
{
	const uint64_t ticket =
		cfs_s3_credentials_renew(c, cfs_s3_credentials_update(c, 0, &creds.keys));

	while (cfs_s3_credentials_pending(c, ticket))
		usleep(1000);
	assert_int_equal(cfs_s3_credentials_update(c, 0, &creds.keys), generation);
	assert_string_equal(creds.keys.access_key, access_key);
}

static void test_rotation(void **state)
{
	struct cfs_s3_credentials *c;
	char text[CFS_AWS_WHY_MAX];

	(void)state;
	write_file(DEFAULT_FILE, PROFILE("default", "A") "aws_session_token=T\n");
	assert_int_equal(cfs_s3_credentials_open(&options, &c, text, sizeof(text)), 0);
	refreshes_to(c, "A", 1);
	write_file(DEFAULT_FILE, "[default]\naws_access_key_id=B\n");
	refreshes_to(c, "A", 1);
	unlink(DEFAULT_FILE);
	refreshes_to(c, "A", 1);
	cfs_s3_credentials_warning(c, text, sizeof(text));
	assert_non_null(strstr(text, "cannot refresh"));
	write_file(DEFAULT_FILE, PROFILE("default", "'B'"));
	refreshes_to(c, "'B'", 2);
	assert_string_equal(creds.keys.token, "");
	cfs_s3_credentials_warning(c, text, sizeof(text));
	assert_non_null(strstr(text, "aws_access_key_id in the AWS profile has quotes"));
	cfs_s3_credentials_close(c);
}

static void warns(const char *expected)
{
	struct cfs_s3_credentials *c;
	char text[2][CFS_AWS_WHY_MAX];

	assert_int_equal(cfs_s3_credentials_open(&options, &c, text[0], sizeof(text[0])), 0);
	cfs_s3_credentials_warning(c, text[0], sizeof(text[0]));
	refreshes_to(c, "A", 1);
	cfs_s3_credentials_warning(c, text[1], sizeof(text[1]));
	cfs_s3_credentials_close(c);
	assert_string_equal(text[0], expected);
	assert_string_equal(text[1], expected);
}

static void test_role_beside_keys(void **state)
{
	const char *ignored = "role_arn in the AWS profile is ignored in favour of its keys: "
			      "to assume the role, replace both with a credential_process";

	(void)state;
	write_file(DEFAULT_FILE, PROFILE("default", "A") "role_arn = r\nsource_profile = s\n");
	warns(ignored);
	write_file(DEFAULT_FILE, PROFILE("default", "A"));
	write_file(CONFIG_FILE, "[default]\nrole_arn = r\nsource_profile = default\n");
	warns(ignored);
	write_file(CONFIG_FILE, "[profile other]\nrole_arn = r\nsource_profile = default\n");
	warns("");
}

static void test_quoted_variable(void **state)
{
	(void)state;
	setenv("AWS_ACCESS_KEY_ID", "A", 1);
	setenv("AWS_SECRET_ACCESS_KEY", "hunter2", 1);
	warns("");
	setenv("AWS_SECRET_ACCESS_KEY", "'hunter2'", 1);
	warns("AWS_SECRET_ACCESS_KEY in the environment has quotes, which count as part of the value");
}

static void chooses(const char *name)
{
	char err[CFS_AWS_WHY_MAX];

	if (cfs_aws_source_choose(&options, &creds, err))
		fail_msg("%s", err);
	assert_string_equal(creds.name, name);
}

static void test_order_of_roles(void **state)
{
	(void)state;
	setenv("AWS_EC2_METADATA_SERVICE_ENDPOINT", "http://127.0.0.1:1", 1);
	fails(-ENOENT, "no S3 credentials");
	unsetenv("AWS_EC2_METADATA_DISABLED");
	chooses("instance metadata at http://127.0.0.1:1");
	setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", "http://127.0.0.1:2/hunter2", 1);
	chooses("the container agent at http://127.0.0.1:2");
	write_file(CONFIG_FILE, PROFILE("default", "A"));
	loads("A", "");
	write_file(CONFIG_FILE, PROFILE("default", "A") "credential_process = get hunter2\n");
	chooses("credential_process of profile [default]");
	setenv("AWS_WEB_IDENTITY_TOKEN_FILE", "token", 1);
	fails(-EINVAL, "AWS_ROLE_ARN");
	setenv("AWS_ROLE_ARN", "role", 1);
	strcpy(options.region, "eu-west-1");
	chooses("web identity at https://sts.eu-west-1.amazonaws.com");
	setenv("AWS_REGION", "cn-north-1", 1);
	chooses("web identity at https://sts.cn-north-1.amazonaws.com.cn");
	strcpy(options.profile, "default");
	chooses("credential_process of profile [default]");
	options.profile[0] = 0;
	write_file(DEFAULT_FILE, PROFILE("default", "B"));
	write_file(CONFIG_FILE, "malformed");
	loads("B", "");
}

static void test_mistakes_select_no_role(void **state)
{
	(void)state;
	setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", "http://127.0.0.1:2", 1);
	setenv("AWS_PROFILE", "tier", 1);
	write_file(CONFIG_FILE, "[tier]\n[profile tier2]\n");
	fails(-ENOENT, "config has no [profile tier]");
	write_file(CONFIG_FILE, "[profile tier]\nrole_arn = r\nsource_profile = s\n");
	fails(-EINVAL, "role_arn without");
	write_file(CONFIG_FILE, "[profile tier]\nsso_session = s\n");
	fails(-EINVAL, "sso_session is not supported");
	write_file(CONFIG_FILE, "[profile tier]\n");
	chooses("the container agent at http://127.0.0.1:2");
	strcpy(options.profile, "tier");
	fails(-ENOENT, "no S3 credentials");
	write_file(CONFIG_FILE, "[profile tier]\ncredential_process = get\n");
	assert_int_equal(chmod(CONFIG_FILE, 0666), 0);
	fails(-EPERM, "world-writable");
}

static void test_config_syntax(void **state)
{
	(void)state;
	strcpy(options.profile, "tier");
	write_file(CONFIG_FILE, "\xef\xbb\xbf[ profile  \"tier\" ] ; comment\r\nregion = a\r\n"
				"s3 =\r\n  endpoint_url = http://nested\r\n  region = b\r\n"
				"role_arn = arn:r\r\nweb_identity_token_file = /t\r\n"
				"[sso-session tier]\r\nregion = c\r\n");
	chooses("web identity at https://sts.a.amazonaws.com");
	assert_string_equal(creds.role_arn, "arn:r");
}

static void test_addresses(void **state)
{
	static const char *const local[] = { "http://169.254.170.23/v1/credentials",
					     "http://[fd00:ec2::23]/v1", "http://localhost:1",
					     "http://127.1.2.3", "http://[::1]:1/" };
	static const char *const refused[] = { "http://example.com",
					       "http://127.0.0.1.example.com",
					       "http://127.0.0.1@example.com",
					       "http://169.254.170.24",
					       "file:///x",
					       "127.0.0.1",
					       "https://u:p@example.com" };
	struct cfs_aws_endpoint e;

	(void)state;
	for (size_t i = 0; i < CFS_ARRAY_SIZE(local); i++)
		assert_true(!cfs_aws_container_endpoint(NULL, local[i], &e) && e.local);
	for (size_t i = 0; i < CFS_ARRAY_SIZE(refused); i++)
		assert_non_null(cfs_aws_container_endpoint(NULL, refused[i], &e));
	assert_true(!cfs_aws_container_endpoint(NULL, "https://example.com", &e) && !e.local);
	assert_non_null(cfs_aws_container_endpoint(".example.com/", NULL, &e));
	assert_null(cfs_aws_container_endpoint("/v2/id", local[0], &e));
	assert_string_equal(e.url, "http://169.254.170.2/v2/id");
	assert_null(cfs_aws_imds_endpoint(NULL, NULL, &e));
	assert_string_equal(e.url, "http://169.254.169.254");
	assert_null(cfs_aws_imds_endpoint(NULL, "ipv6", &e));
	assert_string_equal(e.url, "http://[fd00:ec2::254]");
	assert_non_null(cfs_aws_imds_endpoint(NULL, "ipv5", &e));
	assert_non_null(cfs_aws_sts_endpoint(NULL, "example.com/", &e));
}

/* Returns the expiry of a document with this further field, or -errno. */
static int64_t decode(const char *name, const char *value)
{
	char text[200], why[CFS_AWS_WHY_MAX];

	snprintf(text, sizeof(text),
		 "{\"Version\":1,\"AccessKeyId\":\"A\",\"SecretAccessKey\":\"S\",\"%s\":\"%s\"}",
		 name, value);
	return cfs_aws_decode_keys(CFS_AWS_PROCESS_JSON, text, strlen(text), &creds.keys, why) ?:
		       creds.keys.expires_s;
}

static void test_documents(void **state)
{
	(void)state;
	assert_int_equal(decode("AccountId", "1"), 0);
	assert_int_equal(decode("Expiration", "2030-01-01T00:00:00Z"), 1893456000);
	assert_int_equal(decode("Expiration", "2030-01-01 05:30:00.123456+05:30"), 1893456000);
	assert_int_equal(decode("Expiration", "2030-01-01T00:00:00"), -EBADMSG);
	assert_int_equal(decode("Version", "2"), -EBADMSG);
	assert_int_equal(decode("SecretAccessKey", ""), -EBADMSG);
	assert_int_equal(decode("SessionToken", "a\\r\\nb"), -EBADMSG);
}

static void test_refresh_precedes_expiry(void **state)
{
	(void)state;
	assert_int_equal(cfs_s3_refresh_delay_ms(1), 500);
	assert_int_equal(cfs_s3_refresh_delay_ms(900), 450000);
	assert_int_equal(cfs_s3_refresh_delay_ms(3600), 2700000);
	assert_int_equal(cfs_s3_refresh_delay_ms(21600), 3600000);
}

static void command_fails(const char *command, unsigned timeout_s, const char *why)
{
	static const atomic_bool cancelled;
	static struct cfs_aws_fetch f = { .source = &creds, .cancelled = &cancelled };

	creds = (struct cfs_aws_source){ .kind = CFS_AWS_PROCESS, .timeout_s = timeout_s };
	snprintf(creds.command, sizeof(creds.command), "%s", command);
	assert_true(cfs_aws_fetch(&f) < 0);
	assert_string_equal(f.why, why);
}

static void test_failing_commands(void **state)
{
	(void)state;
	command_fails("echo hunter2", 100, "the reply is not JSON");
	command_fails("/nonexistent", 100, "exit status 127 (command not found)");
	command_fails("kill $$", 100, "killed by signal 15");
	command_fails("yes", 100, "the output exceeds 64 KiB");
	command_fails("sleep 1000 | cat", 1, "no result within 1 s");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(test_precedence, enter_home, remove_home),
		cmocka_unit_test_setup_teardown(test_file_syntax, enter_home, remove_home),
		cmocka_unit_test_setup_teardown(test_errors, enter_home, remove_home),
		cmocka_unit_test_setup_teardown(test_rotation, enter_home, remove_home),
		cmocka_unit_test_setup_teardown(test_order_of_roles, enter_home, remove_home),
		cmocka_unit_test_setup_teardown(test_mistakes_select_no_role, enter_home,
						remove_home),
		cmocka_unit_test_setup_teardown(test_config_syntax, enter_home, remove_home),
		cmocka_unit_test_setup_teardown(test_failing_commands, enter_home, remove_home),
		cmocka_unit_test_setup_teardown(test_role_beside_keys, enter_home, remove_home),
		cmocka_unit_test_setup_teardown(test_quoted_variable, enter_home, remove_home),
		cmocka_unit_test(test_addresses),
		cmocka_unit_test(test_documents),
		cmocka_unit_test(test_refresh_precedes_expiry),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
