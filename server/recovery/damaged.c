// SPDX-License-Identifier: MIT
/* damaged.c - see damaged.h. */
#include "server/recovery/damaged.h"

#include "base/limit.h"

#include <stdlib.h>
#include <string.h>

CFS_LIMIT(LIST_MIN, 64u, 1);
CFS_LIMIT(LIST_MAX, 16384u, 1);
CFS_LIMIT(TOTAL_MAX, 1u << 20, 1);

static bool grow(struct damaged *list, uint64_t elsewhere)
{
	const uint32_t capacity = list->capacity ? 2 * list->capacity : LIST_MIN;
	struct damaged_object *objects;

	if (list->capacity && capacity > (elsewhere < TOTAL_MAX ? LIST_MAX : LIST_MIN))
		return false;
	objects = reallocarray(list->objects, capacity, sizeof(*objects));
	if (!objects)
		return false;
	list->objects = objects;
	list->capacity = capacity;
	return true;
}

void cfs_damaged_add(struct damaged *list, const struct damaged_object *object, uint64_t elsewhere)
{
	if (list->count < list->capacity || grow(list, elsewhere)) {
		list->objects[list->count++] = *object;
		return;
	}
	list->truncated = true;
	/* Some lost objects displace unreachable ones. */
	for (uint32_t i = 0; i < cfs_min(list->count, LIST_MIN); i++)
		if (list->objects[i].damage < object->damage) {
			list->objects[i] = *object;
			return;
		}
}

static int compare(const void *a, const void *b)
{
	return memcmp(a, b, sizeof(struct cfs_oid));
}

void cfs_damaged_sort(struct damaged *list)
{
	if (list->count)
		qsort(list->objects, list->count, sizeof(*list->objects), compare);
}

const struct damaged_object *cfs_damaged_find(const struct damaged *list, const struct cfs_oid *oid)
{
	if (!list->count)
		return NULL;
	return bsearch(oid, list->objects, list->count, sizeof(*list->objects), compare);
}

bool cfs_damaged_equal(const struct damaged *a, const struct damaged *b)
{
	return a->count == b->count &&
	       (!a->count || !memcmp(a->objects, b->objects, a->count * sizeof(*a->objects)));
}

void cfs_damaged_clear(struct damaged *list)
{
	free(list->objects);
	*list = (struct damaged){ .count = 0 };
}
