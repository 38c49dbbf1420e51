// SPDX-License-Identifier: MIT
/* small_limits.c - see small_limits.h. A limit in a header has one entry for each object. */
#include "selftests/lib/sim/small_limits.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/base.h"
#include "base/hash.h"
#include "base/limit.h"
#include "base/rng.h"

/* The linker provides both, if the program has a limit. */
[[gnu::weak]] extern struct cfs_limit_info first_limit[] __asm__("__start_cfs_limits");
[[gnu::weak]] extern struct cfs_limit_info limits_end[] __asm__("__stop_cfs_limits");

static uint64_t get(const struct cfs_limit_info *limit)
{
	return limit->value_bytes == sizeof(uint32_t) ? *(const uint32_t *)limit->value :
							*(const uint64_t *)limit->value;
}

static void set(const struct cfs_limit_info *limit, uint64_t value)
{
	if (limit->value_bytes == sizeof(uint32_t))
		*(uint32_t *)limit->value = (uint32_t)value;
	else
		*(uint64_t *)limit->value = value;
}

void cfs_limits_restore(void)
{
	for (const struct cfs_limit_info *limit = first_limit; limit < limits_end; limit++)
		set(limit, limit->full);
}

void cfs_limit_set(const char *name, uint64_t value)
{
	bool found = false;

	for (const struct cfs_limit_info *limit = first_limit; limit < limits_end; limit++) {
		if (strcmp(limit->name, name) != 0 || value < limit->least || value > limit->full)
			continue;
		set(limit, value);
		found = true;
	}
	if (!found) {
		fprintf(stderr, "there is no limit %s that can be %" PRIu64 "\n", name, value);
		exit(EXIT_FAILURE);
	}
}

static void set_listed(const char *list)
{
	char *const copy = strdup(list);
	char *rest;

	CFS_ASSERT(copy);
	for (char *item = strtok_r(copy, " ", &rest); item; item = strtok_r(NULL, " ", &rest)) {
		const char *name = strsep(&item, "=");

		cfs_limit_set(name, item ? strtoull(item, NULL, 10) : UINT64_MAX);
	}
	free(copy);
}

/* Each further doubling of the least value is half as likely, because the worlds are small. */
static uint64_t small_value(const struct cfs_limit_info *limit, struct cfs_rng *rng)
{
	uint64_t value = limit->least;

	while (value < limit->full && cfs_rng_below(rng, 2))
		value += 1 + cfs_rng_below(rng, 2 * value);
	return cfs_min(value, limit->full);
}

void cfs_limits_shrink(uint64_t seed)
{
	static const unsigned percentages[] = { 0, 20, 50, 90 };
	const unsigned percent = percentages[cfs_hash_u64(seed) % CFS_ARRAY_SIZE(percentages)];
	const char *list = getenv("SIM_LIMITS");

	cfs_limits_restore();
	if (list) {
		set_listed(list);
		return;
	}
	for (const struct cfs_limit_info *limit = first_limit; limit < limits_end; limit++) {
		struct cfs_rng rng;

		cfs_rng_seed(&rng, cfs_hash64(limit->name, strlen(limit->name), seed));
		if (cfs_rng_below(&rng, 100) < percent)
			set(limit, small_value(limit, &rng));
	}
}

static bool is_first_of_its_name(const struct cfs_limit_info *limit)
{
	for (const struct cfs_limit_info *other = first_limit; other < limit; other++)
		if (!strcmp(other->name, limit->name))
			return false;
	return true;
}

void cfs_limits_print(void)
{
	const char *separator = "";

	fputs("# SIM_LIMITS='", stdout);
	for (const struct cfs_limit_info *limit = first_limit; limit < limits_end; limit++) {
		if (get(limit) == limit->full || !is_first_of_its_name(limit))
			continue;
		printf("%s%s=%" PRIu64, separator, limit->name, get(limit));
		separator = " ";
	}
	puts("'");
}
