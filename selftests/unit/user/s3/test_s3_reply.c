// SPDX-License-Identifier: MIT
/* lane: gate */
/* Proves: replies decode exactly, and a damaged listing never passes for a complete one. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <cmocka.h>

#include "base/base.h"
#include "s3/failure.h"

#define UNORDERED "keys out of order; directory buckets are not supported"
#define ENTRY(key, size) "<Contents><Key>" key "</Key><Size>" size "</Size></Contents>"
#define PAGE(truncated, content)                                                              \
	"<?xml version=\"1.0\"?>\n<ListBucketResult xmlns=\"urn:s3\"><IsTruncated>" truncated \
	"</IsTruncated>" content "</ListBucketResult>"

static struct cfs_bucket_entry entries[2];
static struct cfs_bucket_req req;
static char token[CFS_S3_TOKEN_MAX];

/* Lists "b" after "b1" below the prefix "p/". */
static const char *decode(const char *xml, size_t len)
{
	req = (struct cfs_bucket_req){
		.verb = CFS_BUCKET_LIST,
		.key = "b",
		.list = { .after = "b1", .entries = entries, .max = CFS_ARRAY_SIZE(entries) },
	};
	return cfs_s3_decode_listing(xml, len, "p/", &req, token);
}

static void lists(const char *xml, const char *wanted)
{
	const char *defect = decode(xml, strlen(xml));
	char got[300] = "", *at = got;

	for (unsigned i = 0; i < req.list.count; i++)
		at += sprintf(at, "%s:%llu ", entries[i].key, (unsigned long long)entries[i].size);
	sprintf(at, "%s", defect ?: req.list.more ? "more" : "end");
	assert_string_equal(got, wanted);
}

static void test_listings(void **state)
{
	(void)state;
	lists(PAGE("false", ""), "end");
	lists(PAGE("true", ENTRY("p/b2", "0") ENTRY("p/b3", "5000000000")),
	      "b2:0 b3:5000000000 more");
	lists(PAGE("false", ENTRY("p/b2", "1") ENTRY("p/b3", "1") ENTRY("p/b4", "1")),
	      "b2:1 b3:1 more");
	lists(PAGE("false", "<Contents>\n <Size>7</Size>\n <Owner><Key>x</Key></Owner>\n"
			    " <Key>p/b&#50;</Key>\n</Contents>"),
	      "b2:7 end");
	lists(PAGE("false", ENTRY("p%2Fb2%2Fc", "1")
				    ENTRY("p/b3%00", "1") "<EncodingType>url</EncodingType>"),
	      "b2/c:1 end");
	lists(PAGE("false", ENTRY("p/b2%2Fc", "1") ENTRY("p/b3/", "0") ENTRY("p/b4 x", "1")),
	      "end");
	lists(PAGE("true",
		   ENTRY("p/b+", "1") "<NextContinuationToken>a+/=</NextContinuationToken>"),
	      "more");
	assert_string_equal(token, "a+/=");
}

static void test_damaged_listings(void **state)
{
	static const char page[] = PAGE("false", ENTRY("p/b2", "1") ENTRY("p/b3", "1"));

	(void)state;
	for (size_t len = 0; len < strlen(page); len++) {
		assert_non_null(decode(page, len));
		assert_int_equal(req.list.count, 0);
	}
	lists("<html></html>", "unexpected root element");
	lists("<ListBucketResult/>", "no IsTruncated element");
	lists("<!DOCTYPE a [<!ENTITY b \"c\">]><ListBucketResult/>", "document type declaration");
	lists(PAGE("maybe", ""), "no IsTruncated element");
	lists(PAGE("true", ""), "no continuation token");
	lists(PAGE("false", ENTRY("p/b1", "1")), UNORDERED);
	lists(PAGE("false", ENTRY("p/b3", "1") ENTRY("p/b2", "1")), UNORDERED);
	lists(PAGE("false", ENTRY("q/b2", "1")), "key outside the requested prefix");
	lists(PAGE("false", ENTRY("p/c", "1")), "key outside the requested prefix");
	lists(PAGE("false", ENTRY("p/b2", "-1")), "entry without key or size");
	lists(PAGE("false", ENTRY("p/b2", "1") "<Contents><Size>1</Size></Contents>"),
	      "entry without key or size");
}

static void test_error_documents(void **state)
{
	static const char good[] = " \n<?xml version=\"1.0\"?><Error><Code>SlowDown</Code>"
				   "<Message>x</Message><Region>eu-west-1</Region></Error>";
	static const char *const bad[] = { "", "<Error/>", "<Error><Code>a\nb</Code></Error>",
					   "<Error><Code>SlowDown</Code>",
					   "<html><Code>SlowDown</Code></html>" };
	struct cfs_s3_error error;

	(void)state;
	assert_true(cfs_s3_decode_error(good, strlen(good), &error));
	assert_string_equal(error.code, "SlowDown");
	assert_string_equal(error.region, "eu-west-1");
	for (size_t i = 0; i < CFS_ARRAY_SIZE(bad); i++) {
		assert_false(cfs_s3_decode_error(bad[i], strlen(bad[i]), &error));
		assert_string_equal(error.code, "");
	}
}

static void test_content_range(void **state)
{
	static const char *const bad[] = {
		"",
		"bytes */9",
		"bytes 0-8/*",
		"bytes 5-4/9",
		"bytes 0-9/9",
		"bytes -1-4/9",
		"bytes 0-4/9x",
		"items 0-4/9",
		"bytes 0-4",
		"bytes 0-4/18446744073709551625",
	};
	struct cfs_s3_range range;

	(void)state;
	assert_true(cfs_s3_decode_range("bytes 5000000000-5000000009/5000000010", &range));
	assert_int_equal(range.offset, 5000000000);
	assert_int_equal(range.len, 10);
	assert_int_equal(range.object_size, 5000000010);
	for (size_t i = 0; i < CFS_ARRAY_SIZE(bad); i++)
		assert_false(cfs_s3_decode_range(bad[i], &range));
}

static void test_failures(void **state)
{
	static const struct cfs_s3_options options = { .bucket = "data", .region = "here" };
	static const struct {
		struct cfs_s3_failure failure;
		int rc;
		bool transient;
		const char *why;
	} cases[] = {
		{ { 400, { "RequestTimeout", "" }, 0 }, -EIO, true, "RequestTimeout" },
		{ { 429, { "", "" }, 0 }, -EIO, true, "HTTP 429" },
		{ { 200, { "NoSuchKey", "" }, 0 }, -EIO, true, "HTTP 200" },
		{ { 501, { "NotImplemented", "" }, 0 }, -EIO, false, "NotImplemented" },
		{ { 403, { "QuotaExceeded", "" }, 0 }, -EIO, false, "QuotaExceeded" },
		{ { 412, { "PreconditionFailed", "" }, 0 }, -EIO, false, "HTTP 412" },
		{ { 307, { "TemporaryRedirect", "here" }, 0 }, -EIO, false, "redirects" },
		{ { 301, { "", "" }, 0 }, -EACCES, false, "region here or the endpoint" },
		{ { 403, { "AccessDenied", "here" }, 5 }, -EACCES, false, "permission" },
		{ { 403, { "AccessDenied", "" }, 1000 }, -EACCES, false, "1000 s ahead of" },
		{ { 403, { "RequestTimeTooSkewed", "" }, 0 }, -EACCES, false, "clock differs" },
	};

	(void)state;
	for (size_t i = 0; i < CFS_ARRAY_SIZE(cases); i++) {
		req = (struct cfs_bucket_req){ .verb = CFS_BUCKET_GET };
		if (cfs_s3_explain_failure(&cases[i].failure, &options, &req) !=
			    cases[i].transient ||
		    req.rc != cases[i].rc || !strstr(req.why, cases[i].why))
			fail_msg("case %zu: %d, %s", i, req.rc, req.why);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_listings),	cmocka_unit_test(test_damaged_listings),
		cmocka_unit_test(test_error_documents), cmocka_unit_test(test_content_range),
		cmocka_unit_test(test_failures),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
