// SPDX-License-Identifier: MIT
/* lane: gate */
/* Proves: the order of the sources, long tokens, rotation, and errors that quote no secret. */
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
#include "s3/credentials.h"

#define DEFAULT_FILE ".aws/credentials"
#define PROFILE(name, key) "[" name "]\naws_access_key_id=" key "\naws_secret_access_key=hunter2\n"

static char home[PATH_MAX];
static struct cfs_s3_options options;
static struct cfs_s3_credentials creds;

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
	char err[300];

	if (cfs_s3_credentials_load(&creds, &options, err, sizeof(err)))
		fail_msg("%s", err);
	assert_string_equal(creds.keys.access_key, access_key);
	assert_string_equal(creds.keys.secret, "hunter2");
	assert_string_equal(creds.keys.token, token);
}

static void fails(int rc, const char *reason)
{
	char err[300];

	assert_int_equal(cfs_s3_credentials_load(&creds, &options, err, sizeof(err)), rc);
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
	setenv("AWS_PROFILE", "tier", 1);
	loads("B", "");
	setenv("AWS_SHARED_CREDENTIALS_FILE", "other", 1);
	loads("C", "");
	assert_int_equal(creds.path[0], '/');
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

static void refreshes_to(const char *access_key, uint32_t generation)
{
	cfs_s3_credentials_refresh(&creds);
	assert_string_equal(creds.keys.access_key, access_key);
	assert_int_equal(creds.generation, generation);
}

static void test_rotation(void **state)
{
	uint32_t first;

	(void)state;
	write_file(DEFAULT_FILE, PROFILE("default", "A") "aws_session_token=T\n");
	loads("A", "T");
	first = creds.generation;
	refreshes_to("A", first);
	write_file(DEFAULT_FILE, "[default]\naws_access_key_id=B\n");
	refreshes_to("A", first);
	unlink(DEFAULT_FILE);
	refreshes_to("A", first);
	write_file(DEFAULT_FILE, PROFILE("default", "B"));
	refreshes_to("B", first + 1);
	assert_string_equal(creds.keys.token, "");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(test_precedence, enter_home, remove_home),
		cmocka_unit_test_setup_teardown(test_file_syntax, enter_home, remove_home),
		cmocka_unit_test_setup_teardown(test_errors, enter_home, remove_home),
		cmocka_unit_test_setup_teardown(test_rotation, enter_home, remove_home),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
