// SPDX-License-Identifier: MIT
/* bucket_tamper.c - changes the bucket behind the cluster's back, and remembers what that cost. */
#include "bucket.h"

/* A request and its reply may take 8 s, so an eviction may rest on an answer that old. */
#define UNDER_WAY_NS (10 * SECOND)

static void keep_copy(struct key_set *set, const struct stored *s)
{
	struct stored *copy = &set->keys[set->count++];

	CFS_ASSERT(set->count <= KEYS_MAX);
	*copy = *s;
	copy->bytes = malloc(s->len);
	CFS_ASSERT(copy->bytes);
	memcpy(copy->bytes, s->bytes, s->len);
}

void key_set_clear(struct key_set *set)
{
	while (set->count)
		free(set->keys[--set->count].bytes);
}

static const struct stored *key_set_find(const struct key_set *set, const char *key)
{
	for (const struct stored *s = set->keys; s < set->keys + set->count; s++)
		if (strcmp(s->key, key) == 0)
			return s;
	return NULL;
}

bool bucket_was_removed(uint64_t blob)
{
	char key[CFS_BUCKET_KEY_MAX];

	cfs_s3_key(key, CFS_S3_BLOB, blob, 0);
	return key_set_find(&world->bucket->removed, key);
}

/* Its loss is final once every server has restarted. */
static bool is_last_data_key(const struct stored *s)
{
	unsigned copies = 0;

	for (unsigned i = 0; i < world->bucket->n_keys; i++)
		copies += bucket_is_data_key(world->bucket->keys[i].key);
	return copies == 1 && bucket_is_data_key(s->key);
}

static void remove_key(const struct stored *s)
{
	const uint64_t blob = cfs_s3_key_id(s->key, CFS_S3_BLOB);
	struct bucket *b = world->bucket;

	if (is_last_data_key(s))
		return;
	for_each_object(o)
	{
		if (blob && (o->blob == blob || !o->blob) &&
		    ((o->blob && o->evicted) || now() < s->confirmed_ns + UNDER_WAY_NS))
			b->doomed[o - world->objects] = true;
	}
	keep_copy(&b->removed, s);
	bucket_erase(b->removed.keys[b->removed.count - 1].key);
}

void bucket_remove(uint32_t percent)
{
	struct bucket *b = world->bucket;

	trace("the operator deletes %u %% of the keys", percent);
	bucket_watch();
	b->tampered = true;
	for (unsigned i = b->n_keys; i-- > 0;)
		if (pick(100) < percent)
			remove_key(&b->keys[i]);
}

void bucket_snapshot(void)
{
	struct bucket *b = world->bucket;

	for (unsigned i = 0; i < b->n_keys; i++)
		keep_copy(&b->snapshot, &b->keys[i]);
}

void bucket_roll_back(void)
{
	struct bucket *b = world->bucket;

	trace("the operator rolls the bucket back");
	bucket_watch();
	b->tampered = true;
	for (unsigned i = b->n_keys; i-- > 0;)
		if (!key_set_find(&b->snapshot, b->keys[i].key))
			remove_key(&b->keys[i]);
	for (unsigned i = 0; i < b->snapshot.count; i++)
		bucket_insert(&b->snapshot.keys[i]);
	key_set_clear(&b->snapshot);
}

void bucket_put_back(void)
{
	struct bucket *b = world->bucket;

	trace("the operator puts back the blobs of evicted files");
	bucket_watch();
	for (struct stored *s = b->removed.keys; s < b->removed.keys + b->removed.count; s++) {
		const uint64_t blob = cfs_s3_key_id(s->key, CFS_S3_BLOB);

		for_each_object(o)
		{
			if (blob && s->bytes && o->blob == blob && o->evicted)
				bucket_insert(s);
		}
	}
}

void bucket_forgive(void)
{
	struct bucket *b = world->bucket;

	bucket_watch();
	if (b->tampered)
		b->excused_point = b->points[0].id;
	b->tampered = false;
	key_set_clear(&b->removed);
	memset(b->doomed, 0, sizeof(b->doomed));
}
