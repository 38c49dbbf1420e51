// SPDX-License-Identifier: MIT
/* preview.c - see preview.h. */
#include "preview.h"

#include "tools/claudefs/cmd.h"
#include "tools/claudefs/health_print.h"

#include <errno.h>
#include <jansson.h>

static struct cfs_member_req preview_of(const struct cfs_member_req *req)
{
	struct cfs_member_req preview = *req;

	preview.action |= cfs_cpu_to_le32(CFS_MEMBER_PREVIEW);
	return preview;
}

static void print_warnings(const char *verb, const json_t *result)
{
	const json_t *warnings = json_object_get(result, "warnings");

	fflush(stdout);
	for (size_t i = 0; i < json_array_size(warnings); i++)
		cmd_fail(CMD_OK, verb, "warning: %s",
			 json_string_value(json_array_get(warnings, i)) ?: "");
}

static void print_forecast(const char *title, const json_t *forecast)
{
	const json_int_t capacity = json_integer_value(json_object_get(forecast, "capacity_bytes"));
	char size[32];

	printf("%s\ncapacity  %s, with targets up to %lld %% full\n", title,
	       cmd_human((uint64_t)capacity, size, sizeof(size)),
	       json_integer_value(json_object_get(forecast, "full_percent")));
	health_print_tolerance(json_object_get(forecast, "tolerance"));
}

int cmd_dry_run(const char *verb, const char *server, const struct cfs_member_req *req)
{
	const struct cfs_member_req preview = preview_of(req);
	json_auto_t *result = NULL;

	if (cmd_admin_call(verb, server, &preview, "", &result))
		return CMD_FAIL;
	print_forecast("Without the change:", json_object_get(result, "before"));
	print_forecast("\nWith the change:", json_object_get(result, "after"));
	puts("\nThis was a dry run, and nothing has changed.");
	print_warnings(verb, result);
	return CMD_OK;
}

static bool is_not_about_space(int status)
{
	return status != ENOSPC;
}

int cmd_check_change(const char *verb, const char *server, const struct cfs_member_req *req)
{
	const struct cfs_member_req preview = preview_of(req);
	json_auto_t *result = NULL;

	if (cmd_admin_try(verb, server, &preview, is_not_about_space, &result))
		return CMD_FAIL;
	print_warnings(verb, result);
	return CMD_OK;
}

/* The event history records only real refusals. */
static bool is_refusal(int status)
{
	return status != EAGAIN;
}

int cmd_admin_change(const char *verb, const char *server, const struct cfs_member_req *req,
		     const char *refusal, json_t **ret_reply)
{
	const struct cfs_member_req preview = preview_of(req);
	json_auto_t *result = NULL;

	if (cfs_member_has_preview(cfs_le32_to_cpu(req->action)) &&
	    cmd_admin_try(verb, server, &preview, is_refusal, &result))
		return CMD_FAIL;
	if (cmd_admin_call(verb, server, req, refusal, ret_reply))
		return CMD_FAIL;
	print_warnings(verb, result);
	return CMD_OK;
}

int cmd_change(const char *verb, const char *server, const struct cfs_member_req *req, bool dry_run)
{
	return dry_run ? cmd_dry_run(verb, server, req) :
			 cmd_admin_change(verb, server, req, "", NULL);
}
