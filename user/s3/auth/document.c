// SPDX-License-Identifier: MIT
/* document.c - see document.h. */
#include "s3/auth/document.h"

#include <errno.h>
#include <jansson.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "s3/names.h"
#include "s3/xml.h"

_Static_assert(CFS_XML_TEXT_MAX > sizeof(((struct cfs_s3_keys *)0)->token),
	       "a truncated token must be rejected");

struct flattener {
	struct cfs_xml_walker walker;
	json_t *fields;
};

static const char *add_field(struct cfs_xml_walker *w, unsigned depth, const char *name,
			     const char *text)
{
	json_t *fields = cfs_container_of(w, struct flattener, walker)->fields;

	(void)depth;
	json_object_set_new(fields, name, json_string_nocheck(text));
	return NULL;
}

/* Returns an object with the text of each element, or NULL. STS uses no name twice. */
static json_t *flatten_xml(const char *root, const char *text, size_t len)
{
	struct flattener f = { { .root = root, .element = add_field }, json_object() };

	if (!cfs_xml_walk(&f.walker, text, len))
		return f.fields;
	json_decref(f.fields);
	return NULL;
}

static const char *field(const json_t *fields, const char *name)
{
	return json_string_value(json_object_get(fields, name)) ?: "";
}

/* RFC 3339. Returns Unix time, or 0. */
static int64_t decode_time(const char *text)
{
	struct tm time = { 0 }, zone = { 0 };
	const char *rest = strptime(text, "%Y-%m-%d", &time);

	rest = rest && *rest && strchr("Tt ", *rest) ? strptime(rest + 1, "%H:%M:%S", &time) : NULL;
	if (rest && *rest == '.')
		rest += 1 + strspn(rest + 1, "0123456789");
	rest = rest ? strptime(rest, "%z", &zone) : NULL;
	return rest && !*rest ? timegm(&time) - zone.tm_gmtoff : 0;
}

static int take_keys(enum cfs_aws_format format, const json_t *fields, struct cfs_s3_keys *keys,
		     char *why)
{
	const char *const names[CFS_AWS_KEYS] = { "AccessKeyId", "SecretAccessKey",
						  format == CFS_AWS_ROLE_JSON ? "Token" :
										"SessionToken" };
	const json_t *expiration = json_object_get(fields, "Expiration");
	const char *code = field(fields, "Code");

	if (format == CFS_AWS_PROCESS_JSON &&
	    json_integer_value(json_object_get(fields, "Version")) != 1)
		return cfs_aws_fail(why, -EBADMSG, "the reply's Version is not 1");
	if (cfs_s3_name_valid(code, CFS_AWS_CODE_MAX, ".") && strcmp(code, "Success"))
		return cfs_aws_fail(why, -EBADMSG, "the reply is %s", code);
	for (enum cfs_aws_key key = 0; key < CFS_AWS_KEYS; key++) {
		const char *value = field(fields, names[key]);

		if (!*value && key != CFS_AWS_TOKEN)
			return cfs_aws_fail(why, -EBADMSG, "the reply has no %s", names[key]);
		if (!cfs_aws_key_set(keys, key, value))
			return cfs_aws_fail(why, -EBADMSG, "%s " CFS_AWS_UNUSABLE, names[key]);
	}
	keys->expires_s = decode_time(field(fields, "Expiration"));
	if (expiration && !json_is_null(expiration) && keys->expires_s <= 0)
		return cfs_aws_fail(why, -EBADMSG, "Expiration is not an RFC 3339 time");
	return 0;
}

int cfs_aws_decode_keys(enum cfs_aws_format format, const char *text, size_t len,
			struct cfs_s3_keys *keys, char *why)
{
	const bool is_xml = format == CFS_AWS_STS_XML;
	json_t *fields = is_xml ? flatten_xml("AssumeRoleWithWebIdentityResponse", text, len) :
				  json_loadb(text, len, 0, NULL);
	int rc;

	memset(keys, 0, sizeof(*keys));
	if (!fields)
		return cfs_aws_fail(why, -EBADMSG, "the reply is not %s",
				    is_xml ? "an STS document" : "JSON");
	rc = take_keys(format, fields, keys, why);
	json_decref(fields);
	return rc;
}

void cfs_aws_decode_code(const char *text, size_t len, char ret_code[CFS_AWS_CODE_MAX])
{
	json_t *fields = flatten_xml("ErrorResponse", text, len);
	const char *code;

	fields = fields ?: flatten_xml("Error", text, len);
	fields = fields ?: json_loadb(text, len, 0, NULL);
	code = field(fields, json_object_get(fields, "code") ? "code" : "Code");
	snprintf(ret_code, CFS_AWS_CODE_MAX, "%s",
		 cfs_s3_name_valid(code, CFS_AWS_CODE_MAX, ".") ? code : "");
	json_decref(fields);
}
