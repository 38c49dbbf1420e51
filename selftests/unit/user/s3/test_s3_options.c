// SPDX-License-Identifier: MIT
/* lane: gate */
/* Proves: values are normalized, bad ones change nothing, and defaults name no endpoint. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include "base/base.h"
#include "s3/options.h"

static struct cfs_s3_options options;
static char err[200];

static void set(const char *key, const char *value)
{
	if (cfs_s3_options_set(&options, key, value, err, sizeof(err)))
		fail_msg("%s = %s: %s", key, value, err);
}

static int check(const char *endpoint, const char *bucket, const char *addressing)
{
	memset(&options, 0, sizeof(options));
	set("endpoint", endpoint);
	set("bucket", bucket);
	set("addressing", addressing);
	return cfs_s3_options_check(&options, err, sizeof(err));
}

static void test_normal_forms(void **state)
{
	static const char *const endpoints[][2] = {
		{ "https://s3.example:443/", "https://s3.example" },
		{ "http://127.0.0.1:9000", "http://127.0.0.1:9000" },
		{ "http://[::1]:443/", "http://[::1]:443" },
	};
	static const char *const prefixes[][2] = {
		{ "a", "a/" }, { "/a/b.c/", "a/b.c/" }, { "...", ".../" }, { "/", "" }, { "", "" },
	};

	(void)state;
	for (size_t i = 0; i < CFS_ARRAY_SIZE(endpoints); i++) {
		set("endpoint", endpoints[i][0]);
		assert_string_equal(options.endpoint, endpoints[i][1]);
	}
	for (size_t i = 0; i < CFS_ARRAY_SIZE(prefixes); i++) {
		set("prefix", prefixes[i][0]);
		assert_string_equal(options.prefix, prefixes[i][1]);
	}
}

static void refuse(const char *key, const char *value)
{
	const struct cfs_s3_options before = options;

	if (cfs_s3_options_set(&options, key, value, err, sizeof(err)) != -EINVAL)
		fail_msg("%s = %s is accepted", key, value);
	assert_memory_equal(&options, &before, sizeof(options));
	assert_memory_equal(err, key, strlen(key));
	assert_null(strstr(err, "hunter2"));
}

static void test_bad_values(void **state)
{
	static const char *const bad[][12] = {
		{ "endpoint", "", "s3.example", "ftp://h", "http://", "http://h/bucket",
		  "http://h?", "http://h:0", "http://h:65536", "http://a b",
		  "https://key:hunter2@h" },
		{ "bucket", "", "ab", "a/b", "-abc", "abc.", "a..b", "s3://abc", "abc\n",
		  "a--use1-az4--x-s3" },
		{ "prefix", "a//b", "//", "a/../b", ".", "a b", "a?b", "\xc3\xa9" },
		{ "region", "", "a:b", "a/b" },
		{ "addressing", "", "host" },
		{ "encryption", "", "on", "kms" },
		{ "kms_key_id", "", "a b", "a\r\nb: c" },
		{ "storage_class", "", "a b", "GLACIER", "deep_archive" },
		{ "ca_file", "", "ca.pem" },
		{ "credentials_file", "~/keys" },
		{ "profile", "", "a]" },
		{ "connections", "", "1", "257", "-2", "8x", "4294967304" },
		{ "timeout", "0", "3601", "1.5" },
	};
	static char huge[2 * PATH_MAX];

	(void)state;
	memset(huge, 'a', sizeof(huge) - 1);
	huge[0] = '/';
	for (size_t i = 0; i < CFS_ARRAY_SIZE(bad); i++) {
		for (const char *const *value = bad[i] + 1; *value; value++)
			refuse(bad[i][0], *value);
		refuse(bad[i][0], huge);
		refuse(bad[i][0], huge + 1);
	}
	huge[1 + 255] = 0;
	refuse("prefix", huge);
	huge[1 + 254] = 0;
	set("prefix", huge);
	assert_int_equal(strlen(options.prefix), 255);
	assert_int_equal(cfs_s3_options_set(&options, "mode", "cache", err, sizeof(err)), -ENOENT);
}

static void test_completeness(void **state)
{
	(void)state;
	memset(&options, 0, sizeof(options));
	assert_int_equal(cfs_s3_options_check(&options, err, sizeof(err)), -EINVAL);
	assert_string_equal(err, "endpoint is not set");
	set("endpoint", "http://s3.example");
	assert_int_equal(cfs_s3_options_check(&options, err, sizeof(err)), -EINVAL);
	assert_string_equal(err, "bucket is not set");
	set("bucket", "data");
	set("timeout", "5");
	assert_int_equal(cfs_s3_options_check(&options, err, sizeof(err)), 0);
	assert_string_equal(options.region, "us-east-1");
	assert_int_equal(options.connections, 32);
	assert_int_equal(options.timeout_s, 5);
	set("ca_file", "/ca.pem");
	assert_int_equal(cfs_s3_options_check(&options, err, sizeof(err)), -EINVAL);
}

static int clear_variables(void **state)
{
	(void)state;
	return unsetenv("AWS_REGION") || unsetenv("AWS_DEFAULT_REGION") ||
	       unsetenv("AWS_CA_BUNDLE");
}

static void test_variables(void **state)
{
	(void)state;
	setenv("AWS_REGION", "", 1);
	setenv("AWS_DEFAULT_REGION", "eu-west-1", 1);
	setenv("AWS_CA_BUNDLE", "ca.pem", 1);
	assert_int_equal(check("http://s3.example", "data", "auto"), 0);
	assert_string_equal(options.region, "eu-west-1");
	assert_string_equal(options.ca_file, "");
	setenv("AWS_REGION", "eu-west-2", 1);
	assert_int_equal(check("https://s3.example", "data", "auto"), 0);
	assert_string_equal(options.region, "eu-west-2");
	assert_int_equal(options.ca_file[0], '/');
	assert_string_equal(strrchr(options.ca_file, '/'), "/ca.pem");

	setenv("AWS_REGION", "no region", 1);
	assert_int_equal(check("https://s3.example", "data", "auto"), -EINVAL);
	assert_non_null(strstr(err, "AWS_REGION"));
	set("region", "ours");
	set("ca_file", "/ours.pem");
	assert_int_equal(cfs_s3_options_check(&options, err, sizeof(err)), 0);
	assert_string_equal(options.region, "ours");
	assert_string_equal(options.ca_file, "/ours.pem");
}

static enum cfs_s3_addressing automatic(const char *endpoint, const char *bucket)
{
	assert_int_equal(check(endpoint, bucket, "auto"), 0);
	return options.addressing;
}

static void test_addressing(void **state)
{
	static const char aws[] = "https://s3.eu-west-1.amazonaws.com"; /* only parsed */

	(void)state;
	assert_int_equal(automatic(aws, "data"), CFS_S3_ADDRESSING_VIRTUAL);
	assert_int_equal(automatic(aws, "my.data"), CFS_S3_ADDRESSING_PATH);
	assert_int_equal(automatic(aws, "My_Data"), CFS_S3_ADDRESSING_PATH);
	assert_int_equal(automatic("https://s3.example", "data"), CFS_S3_ADDRESSING_PATH);
	assert_int_equal(check("https://s3.example:8443", "data", "virtual"), 0);
	assert_int_equal(check("https://s3.example", "Data", "virtual"), -EINVAL);
	assert_int_equal(check("http://127.0.0.1:80", "data", "virtual"), -EINVAL);
	assert_int_equal(check("http://[::1]", "data", "virtual"), -EINVAL);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_normal_forms),
		cmocka_unit_test(test_bad_values),
		cmocka_unit_test(test_completeness),
		cmocka_unit_test_teardown(test_variables, clear_variables),
		cmocka_unit_test(test_addressing),
	};

	return cmocka_run_group_tests(tests, clear_variables, NULL);
}
