// SPDX-License-Identifier: MIT
/* idmap.c - see idmap.h. */
#include "mirror_config/idmap.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

enum { FIELDS = 3 };

static const struct cfs_idmap identity = { .n = 1, .ranges = { { .count = UINT32_MAX } } };

static const struct cfs_idmap *explicit_form(const struct cfs_idmap *map)
{
	return map->n ? map : &identity;
}

static uint64_t range_end(const struct cfs_id_range *range, unsigned side)
{
	return (uint64_t)range->first[side] + range->count;
}

/* Why @range cannot follow the @n ranges of @earlier, or NULL. */
static const char *range_fault(const struct cfs_id_range *range, const struct cfs_id_range *earlier,
			       unsigned n)
{
	if (!range->count)
		return "the count is 0";
	for (unsigned side = 0; side < 2; side++) {
		if (range_end(range, side) > UINT32_MAX)
			return "the highest ID is 4294967294";
		for (unsigned i = 0; i < n; i++)
			if (range->first[side] < range_end(&earlier[i], side) &&
			    earlier[i].first[side] < range_end(range, side))
				return "it overlaps an earlier range, but a map must be one-to-one";
	}
	return NULL;
}

bool cfs_idmap_is_valid(const struct cfs_idmap *map)
{
	if (map->n > CFS_IDMAP_RANGES_MAX)
		return false;
	for (unsigned i = 0; i < map->n; i++)
		if (range_fault(&map->ranges[i], map->ranges, i))
			return false;
	return true;
}

/* Returns how many numbers the line has, or -EINVAL. */
static int parse_numbers(const char *at, const char *end, uint32_t ret_numbers[FIELDS])
{
	int n = 0;

	while (at < end && *at != '#') {
		const char *start = at;
		uint64_t value = 0;

		if (*at == ' ' || *at == '\t' || *at == '\r') {
			at++;
			continue;
		}
		while (at < end && *at >= '0' && *at <= '9' && value <= UINT32_MAX)
			value = value * 10 + (uint64_t)(*at++ - '0');
		if (at == start || value > UINT32_MAX || n == FIELDS)
			return -EINVAL;
		ret_numbers[n++] = (uint32_t)value;
	}
	return n;
}

static const char *add_line(struct cfs_idmap *map, const char *line, const char *end)
{
	uint32_t numbers[FIELDS];
	const int n = parse_numbers(line, end, numbers);
	struct cfs_id_range *range;

	if (!n)
		return NULL;
	if (n != FIELDS)
		return "expected three 32-bit numbers: ID, ID at the second site, count";
	if (map->n == CFS_IDMAP_RANGES_MAX)
		return "a map has at most 128 ranges";
	range = &map->ranges[map->n];
	*range = (struct cfs_id_range){ { numbers[0], numbers[1] }, numbers[2] };
	return range_fault(range, map->ranges, map->n++);
}

int cfs_idmap_parse(const char *text, size_t len, struct cfs_idmap *ret, char *why, size_t why_len)
{
	struct cfs_idmap map = { .n = 0 };

	for (size_t at = 0, line = 1; at < len; line++) {
		const char *newline = memchr(text + at, '\n', len - at);
		const char *end = newline ? newline : text + len;
		const char *fault = add_line(&map, text + at, end);

		if (fault) {
			snprintf(why, why_len, "line %zu: %s", line, fault);
			return -EINVAL;
		}
		at = (size_t)(end - text) + 1;
	}
	if (!map.n) {
		snprintf(why, why_len, "it has no ranges");
		return -EINVAL;
	}
	*ret = map;
	return 0;
}

static const struct cfs_id_range *find_range(const struct cfs_idmap *map, unsigned side,
					     uint64_t id)
{
	for (unsigned i = 0; i < map->n; i++)
		if (id >= map->ranges[i].first[side] && id < range_end(&map->ranges[i], side))
			return &map->ranges[i];
	return NULL;
}

static bool includes(const struct cfs_idmap *map, const struct cfs_id_range *wanted)
{
	for (uint64_t id = wanted->first[0]; id < range_end(wanted, 0);) {
		const struct cfs_id_range *range = find_range(map, 0, id);

		if (!range ||
		    range->first[1] - range->first[0] != wanted->first[1] - wanted->first[0])
			return false;
		id = range_end(range, 0);
	}
	return true;
}

bool cfs_idmap_extends(const struct cfs_idmap *map, const struct cfs_idmap *old)
{
	old = explicit_form(old);
	for (unsigned i = 0; i < old->n; i++)
		if (!includes(explicit_form(map), &old->ranges[i]))
			return false;
	return true;
}

bool cfs_idmap_translate(const struct cfs_idmap *map, unsigned from_side, uint32_t *id)
{
	const struct cfs_id_range *range = find_range(map, from_side, *id);

	if (range)
		*id = *id - range->first[from_side] + range->first[!from_side];
	return range || !map->n;
}
