// SPDX-License-Identifier: MIT
/* lane: gate,long */
/*
 * Fuzzes the decoders of S3 replies. The input is tried as a listing, an error document,
 * a DeleteResult, credentials and a Content-Range.
 * Whatever is accepted must keep the promises of s3/bucket.h.
 */
#include <string.h>

#include "base/base.h"
#include "s3/auth/document.h"
#include "s3/batch.h"
#include "s3/names.h"
#include "s3/reply.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void try_listing(const char *xml, size_t len)
{
	struct cfs_bucket_entry entries[3] = { 0 };
	struct cfs_bucket_req req = {
		.verb = CFS_BUCKET_LIST,
		.key = "b",
		.list = { .after = "b1", .entries = entries, .max = CFS_ARRAY_SIZE(entries) },
	};
	char token[CFS_S3_TOKEN_MAX];

	if (cfs_s3_decode_listing(xml, len, "p/", &req, token)) {
		CFS_ASSERT(!req.list.count && !req.list.more);
		return;
	}
	CFS_ASSERT(req.list.count <= req.list.max);
	CFS_ASSERT(!req.list.more || req.list.count || strlen(token));
	for (unsigned i = 0; i < req.list.count; i++) {
		CFS_ASSERT(cfs_s3_key_valid(entries[i].key, sizeof(entries[i].key)));
		CFS_ASSERT(entries[i].key[0] == 'b');
		CFS_ASSERT(strcmp(entries[i].key, i ? entries[i - 1].key : req.list.after) > 0);
	}
}

static void try_deletion(const char *xml, size_t len)
{
	static const struct cfs_bucket_name names[] = { { "1" }, { "2" }, { "1" } };
	struct cfs_bucket_req req = { .verb = CFS_BUCKET_DELETE,
				      .key = "b",
				      .del = { .names = names, .count = CFS_ARRAY_SIZE(names) } };
	struct cfs_s3_batch *batch = cfs_s3_batch_new(&req, "p/");
	struct cfs_s3_error error;

	CFS_ASSERT(batch);
	(void)cfs_s3_batch_decode(batch, xml, len, &error);
	CFS_ASSERT(batch->left + batch->gone[0] + batch->gone[1] + batch->gone[2] == 3);
	cfs_s3_batch_free(batch);
}

static void try_credentials(const char *text, size_t len)
{
	char why[CFS_AWS_WHY_MAX], code[CFS_AWS_CODE_MAX];
	struct cfs_s3_keys keys;

	for (enum cfs_aws_format format = 0; format <= CFS_AWS_STS_XML; format++)
		if (!cfs_aws_decode_keys(format, text, len, &keys, why))
			CFS_ASSERT(keys.secret[0] && !strpbrk(keys.token, " \r\n") &&
				   keys.expires_s >= 0);
	cfs_aws_decode_code(text, len, code);
	CFS_ASSERT(!*code || cfs_s3_name_valid(code, sizeof(code), "."));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const char *input = (const char *)data;
	struct cfs_s3_error error;
	struct cfs_s3_range range;
	char header[100] = "";

	try_listing(input, size);
	try_deletion(input, size);
	try_credentials(input, size);
	if (cfs_s3_decode_error(input, size, &error))
		CFS_ASSERT(cfs_s3_name_valid(error.code, sizeof(error.code), ".:"));
	memcpy(header, input, cfs_min(size, sizeof(header) - 1));
	if (cfs_s3_decode_range(header, &range))
		CFS_ASSERT(range.len && range.offset < range.object_size &&
			   range.len <= range.object_size - range.offset);
	return 0;
}
