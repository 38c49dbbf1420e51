// SPDX-License-Identifier: MIT
/* lane: gate */
/* Proves: configurations and tokens survive a round trip, and damaged ones are refused. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include "base/base.h"
#include "mirror_config/summary.h"
#include "mirror_config/token.h"

#include <cmocka.h>
#include <errno.h>
#include <stdlib.h>

#define SECRET "{\"secret\":\"ab000000000000000000000000000000000000000000000000000000000000cd\""

static const char stored[] =
	SECRET ",\"addresses\":[\"site-b:9530\",\"[::1]:7\"],\"bandwidth\":65536,"
	       "\"local\":false,\"uid_map\":[[0,1000,5]],\"gid_map\":[[4294967294,0,1]]}";

static int decode(const char *text, struct cfs_mirror_config *ret_config)
{
	return cfs_mirror_config_decode(text, strlen(text), ret_config);
}

static void stored_form_is_stable(void **state)
{
	struct cfs_mirror_config config;
	char *text;

	(void)state;
	assert_int_equal(decode(stored, &config), 0);
	assert_int_equal(config.uids.ranges[0].first[1], 1000);
	assert_int_equal(cfs_mirror_config_set_addresses(&config, "site-b,[::1]:7"), 0);
	assert_int_equal(cfs_mirror_config_set_addresses(&config, "other,:7"), -EINVAL);
	text = cfs_mirror_config_encode(&config);
	assert_string_equal(text, stored);
	free(text);
	assert_int_equal(decode(SECRET ",\"future\":1}", &config), 0);
}

static void bad_configurations_are_refused(void **state)
{
	static const char *const texts[] = {
		"",
		"{}",
		"{\"secret\":\"ab\"}",
		(SECRET ",\"bandwidth\":-1}"),
		(SECRET ",\"addresses\":\"a\"}"),
		(SECRET ",\"addresses\":[\"a,b\"]}"),
		(SECRET ",\"uid_map\":{}}"),
		(SECRET ",\"uid_map\":[[0,4294967296,1]]}"),
		(SECRET ",\"gid_map\":[[0,0,2],[5,1,1]]}"),
	};
	struct cfs_mirror_config config;

	(void)state;
	for (size_t i = 0; i < CFS_ARRAY_SIZE(texts); i++)
		assert_int_equal(decode(texts[i], &config), -EINVAL);
}

static void damaged_tokens_are_refused(void **state)
{
	struct cfs_mirror_config config, parsed;
	char token[CFS_MIRROR_TOKEN_SIZE];
	uint64_t id;

	(void)state;
	assert_int_equal(decode(stored, &config), 0);
	cfs_mirror_token_format(4711, &config, token);
	assert_int_equal(cfs_mirror_token_parse(token, strlen(token), &id, &parsed), 0);
	assert_int_equal(id, 4711);
	assert_memory_equal(parsed.secret, config.secret, sizeof(config.secret));
	assert_string_equal(parsed.addresses[1], "[::1]:7");
	for (size_t at = 0, len = strlen(token); at < len; at++) {
		assert_int_equal(cfs_mirror_token_parse(token, at, &id, &parsed), -EINVAL);
		token[at] ^= 1;
		assert_int_equal(cfs_mirror_token_parse(token, len, &id, &parsed), -EINVAL);
		token[at] ^= 1;
	}
}

static void lag_is_never_negative(void **state)
{
	struct cfs_mirror mirror = { .added_ns = 10 * CFS_NSEC_PER_SEC };

	(void)state;
	assert_int_equal(cfs_mirror_lag_seconds(&mirror, 50 * CFS_NSEC_PER_SEC), 40);
	mirror.base.serial = 45 * CFS_NSEC_PER_SEC;
	assert_int_equal(cfs_mirror_lag_seconds(&mirror, 50 * CFS_NSEC_PER_SEC), 5);
	assert_int_equal(cfs_mirror_lag_seconds(&mirror, 40 * CFS_NSEC_PER_SEC), 0);
}

static bool has_move_name(const char *path)
{
	return cfs_mirror_has_move_name(path, strlen(path));
}

static void only_a_whole_component_is_a_hidden_copy(void **state)
{
	(void)state;
	assert_true(has_move_name(".move-0123456789abcdef"));
	assert_true(has_move_name("home/.move-0123456789abcdef/alice"));
	assert_false(has_move_name("home/.move-later/alice"));
	assert_false(has_move_name("home/old.move-0123456789abcdef/alice"));
	assert_false(has_move_name(".move-0123456/89abcdef"));
	assert_false(has_move_name(""));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(stored_form_is_stable),
		cmocka_unit_test(bad_configurations_are_refused),
		cmocka_unit_test(damaged_tokens_are_refused),
		cmocka_unit_test(lag_is_never_negative),
		cmocka_unit_test(only_a_whole_component_is_a_hidden_copy),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
