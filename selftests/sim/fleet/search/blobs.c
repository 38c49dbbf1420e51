// SPDX-License-Identifier: MIT
/*
 * blobs.c - a blob is truncated or gets a wrong header, and a file of it is evicted. No object may
 * leave flash for that blob. The event ends by repairing it, because the other events rely on it.
 */
#include "search.h"

#define EVICTION_ATTEMPTS 10U

/* NULL if the bucket lacks it. The result is valid until the simulation runs. */
static struct stored *find_blob(uint64_t id)
{
	const struct stored *blob = bucket_find(CFS_S3_BLOB, id, 0);

	return blob ? &world->bucket->keys[blob - world->bucket->keys] : NULL;
}

static const struct object *find_evicted(uint64_t id)
{
	bucket_watch();
	for_each_object(o)
	{
		if (o->state != OBJECT_DEAD && o->blob == id && o->evicted)
			return o;
	}
	return NULL;
}

static void try_to_evict(const struct user_file *f, uint64_t id, enum rare_state state)
{
	for (unsigned i = 0; i < EVICTION_ATTEMPTS; i++) {
		const struct object *victim;

		files_tier_command(f, CFS_S3_EVICT);
		run_for(100 * MS);
		victim = find_evicted(id);
		if (victim)
			fail(OID_FORMAT " is evicted, but blob %" PRIx64 " is corrupt",
			     OID_ARGS(victim->oid), id);
		reach_if(find_blob(id) && now() < find_blob(id)->confirmed_ns + SECOND, state);
	}
}

/* An eviction may rest on a recent answer of the bucket, and a fault may have delayed it. */
static bool may_corrupt(uint64_t id)
{
	return id && is_calm() && !find_evicted(id) && find_blob(id) &&
	       now() > find_blob(id)->confirmed_ns + NOTICE_NS;
}

void event_corrupt_blob(void)
{
	const struct user_file *f = files_any(FILE_COMMITTED);
	const uint64_t id = f && f->n_objects ? f->objects[0]->blob : 0;
	const bool truncates = pick(3);
	struct stored *blob, intact;

	if (!may_corrupt(id))
		return;
	note("blob %" PRIx64 " %s, and a file of it is evicted", id,
	     truncates ? "is truncated" : "has a wrong header");
	world->counts.faults++;
	world->bucket->tampered = true;
	world->bucket->corruptions++;
	blob = find_blob(id);
	intact = *blob;
	blob->len = truncates ? 1 + pick((uint32_t)blob->len - 1) : blob->len;
	blob->bytes[0] ^= !truncates;
	try_to_evict(f, id,
		     truncates ? RARE_EVICTION_OF_TRUNCATED_BLOB :
				 RARE_EVICTION_OF_OVERWRITTEN_BLOB);
	blob = find_blob(id);
	if (blob) {
		blob->len = intact.len;
		blob->bytes[0] ^= !truncates;
	}
	world->bucket->tampered = false;
}
