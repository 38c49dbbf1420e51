// SPDX-License-Identifier: MIT
/* status.c - one status for the tiers of several shards. */
#include "s3/status.h"

#include "base/base.h"

#include <jansson.h>
#include <string.h>

static json_int_t number(const json_t *object, const char *key)
{
	return json_integer_value(json_object_get(object, key));
}

static void add_numbers(json_t *all, const json_t *part)
{
	for (void *it = json_object_iter(all); it; it = json_object_iter_next(all, it)) {
		const char *key = json_object_iter_key(it);
		const json_int_t a = number(all, key), b = number(part, key);

		json_integer_set(json_object_iter_value(it),
				 strcmp(key, "age_seconds") ? a + b : cfs_max(a, b));
	}
}

/* The one that would lose more, or that is in doubt. An idle shard's point is old but loses nothing. */
static bool is_worse(const json_t *point, const json_t *other)
{
	const bool current = json_is_true(json_object_get(point, "current"));

	if (!json_is_object(other) || json_is_false(json_object_get(other, "complete")))
		return false;
	if (!json_is_object(point) || json_is_false(json_object_get(point, "complete")))
		return true;
	if (current != json_is_true(json_object_get(other, "current")))
		return !current;
	return current ? number(point, "time") > number(other, "time") :
			 number(point, "time") < number(other, "time");
}

static bool is_unchecked(const json_t *point)
{
	return json_is_null(json_object_get(point, "complete"));
}

static void mark_unchecked(json_t *point)
{
	if (json_is_true(json_object_get(point, "complete")))
		json_object_set_new(point, "complete", json_null());
}

void cfs_tier_json_merge(json_t *all, const json_t *part)
{
	const char *state = json_string_value(json_object_get(part, "state"));
	json_t *point = json_object_get(part, "recovery_point");
	bool unchecked;

	if (!state) {
		json_object_set_new(json_object_get(all, "recovery_point"), "current",
				    json_false());
		mark_unchecked(json_object_get(all, "recovery_point"));
		return;
	}
	if (!all)
		return;
	unchecked = is_unchecked(point) || is_unchecked(json_object_get(all, "recovery_point"));
	add_numbers(all, part);
	add_numbers(json_object_get(all, "blobs"), json_object_get(part, "blobs"));
	add_numbers(json_object_get(all, "audit"), json_object_get(part, "audit"));
	if (json_object_get(all, "audit") && !json_is_object(json_object_get(part, "audit")))
		json_object_set_new(all, "audit", json_null());
	if (is_worse(point, json_object_get(all, "recovery_point")))
		json_object_set_new(all, "recovery_point", json_copy(point));
	if (unchecked)
		mark_unchecked(json_object_get(all, "recovery_point"));
	if (json_is_null(json_object_get(all, "error")) && strcmp(state, "active") != 0) {
		json_object_set(all, "state", json_object_get(part, "state"));
		json_object_set(all, "error", json_object_get(part, "error"));
	}
}
