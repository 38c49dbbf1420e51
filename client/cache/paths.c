// SPDX-License-Identifier: MIT
/* paths.c - see paths.h. A hash table, sharded by inode; one shard is locked at a time. */
#include "client/cache/paths.h"

#include "base/htable.h"
#include "base/list.h"

#include <errno.h>
#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#define SHARDS 32u
#define DEPTH_MAX 256u /* outdated records can form a cycle */
#define PLACEHOLDER_BYTES sizeof("<inode 18446744073709551615>")

enum lru { LRU_SEEN, LRU_WRITTEN, LRU_COUNT };

struct record {
	struct cfs_hnode node; /* by inode */
	struct cfs_list link;
	uint64_t parent;
	uint32_t mode, uid, gid;
	enum lru lru;
	bool has_other_names;
	char name[];
};

struct shard {
	pthread_mutex_t lock;
	struct cfs_htable records;
	size_t max; /* the number of records in each list */
	size_t count[LRU_COUNT];
	struct cfs_list lru[LRU_COUNT];
};

struct cfs_paths {
	struct shard shards[SHARDS];
};

static struct shard *lock_shard(struct cfs_paths *paths, uint64_t ino)
{
	struct shard *s = &paths->shards[cfs_htable_shard(ino, SHARDS)];

	pthread_mutex_lock(&s->lock);
	return s;
}

static struct record *take(struct shard *s, uint64_t ino)
{
	struct record *r = cfs_htable_find(&s->records, ino, struct record, node);

	if (r) {
		cfs_htable_del(&s->records, &r->node);
		cfs_list_del(&r->link);
		s->count[r->lru]--;
	}
	return r;
}

static void insert(struct shard *s, struct record *r, enum lru lru)
{
	r->lru = lru;
	cfs_htable_add(&s->records, &r->node, r->node.key);
	cfs_list_add_head(&s->lru[lru], &r->link);
	if (++s->count[lru] > s->max)
		free(take(s, cfs_list_entry(s->lru[lru].prev, struct record, link)->node.key));
}

int cfs_paths_create(size_t max_entries, struct cfs_paths **ret_paths)
{
	struct cfs_paths *paths = calloc(1, sizeof(*paths));

	if (!paths)
		return -ENOMEM;
	for (unsigned i = 0; i < SHARDS; i++) {
		struct shard *s = &paths->shards[i];

		s->max = max_entries / SHARDS + 1;
		s->records.max_buckets = s->max;
		pthread_mutex_init(&s->lock, NULL);
		cfs_list_init(&s->lru[LRU_SEEN]);
		cfs_list_init(&s->lru[LRU_WRITTEN]);
	}
	*ret_paths = paths;
	return 0;
}

void cfs_paths_destroy(struct cfs_paths *paths)
{
	for (unsigned i = 0; paths && i < SHARDS; i++) {
		struct shard *s = &paths->shards[i];
		struct record *r;

		cfs_htable_for_each(r, &s->records, node)
			free(r);
		pthread_mutex_destroy(&s->lock);
		cfs_htable_free(&s->records);
	}
	free(paths);
}

void cfs_paths_put(struct cfs_paths *paths, uint64_t parent, const char *name, size_t len,
		   const struct cfs_attr *attr)
{
	uint64_t ino = cfs_le64_to_cpu(attr->ino);
	struct shard *s = lock_shard(paths, ino);
	struct record *r = take(s, ino);
	enum lru lru = r ? r->lru : LRU_SEEN;
	bool moved = r && r->parent != parent;

	CFS_ASSERT(len <= CFS_NAME_MAX);
	if (!r || strlen(r->name) < len) {
		free(r);
		r = malloc(sizeof(*r) + len + 1);
	}
	if (r) {
		r->node.key = ino;
		r->parent = parent;
		r->mode = cfs_le32_to_cpu(attr->mode);
		r->uid = cfs_le32_to_cpu(attr->uid);
		r->gid = cfs_le32_to_cpu(attr->gid);
		r->has_other_names = !S_ISDIR(r->mode) && cfs_le32_to_cpu(attr->nlink) > 1;
		memcpy(r->name, name, len);
		r->name[len] = '\0';
		insert(s, r, lru);
	}
	pthread_mutex_unlock(&s->lock);
	if (moved && lru == LRU_WRITTEN)
		cfs_paths_written(paths, parent);
}

bool cfs_paths_get(struct cfs_paths *paths, uint64_t ino, struct cfs_path_entry *ret_entry)
{
	struct shard *s = lock_shard(paths, ino);
	const struct record *r = cfs_htable_find(&s->records, ino, struct record, node);

	if (r) {
		ret_entry->parent = r->parent;
		ret_entry->mode = r->mode;
		ret_entry->uid = r->uid;
		ret_entry->gid = r->gid;
		ret_entry->has_other_names = r->has_other_names;
		memcpy(ret_entry->name, r->name, strlen(r->name) + 1);
	}
	pthread_mutex_unlock(&s->lock);
	return r != NULL;
}

void cfs_paths_remove(struct cfs_paths *paths, uint64_t ino)
{
	struct shard *s = lock_shard(paths, ino);

	free(take(s, ino));
	pthread_mutex_unlock(&s->lock);
}

bool cfs_paths_may_lead_to(struct cfs_paths *paths, uint64_t parent, const char *name, size_t len,
			   uint64_t dir)
{
	struct cfs_path_entry entry;

	for (unsigned depth = 0; dir != CFS_INO_ROOT; depth++) {
		if (depth == DEPTH_MAX || !cfs_paths_get(paths, dir, &entry))
			return true;
		if (entry.parent == parent &&
		    (!len || (strlen(entry.name) == len && !memcmp(entry.name, name, len))))
			return true;
		dir = entry.parent;
	}
	return false;
}

bool cfs_paths_may_contain(struct cfs_paths *paths, uint64_t top, uint64_t dir)
{
	return !top || dir == top || cfs_paths_may_lead_to(paths, top, "", 0, dir);
}

void cfs_paths_written(struct cfs_paths *paths, uint64_t ino)
{
	for (unsigned depth = 0; ino != CFS_INO_ROOT && depth < DEPTH_MAX; depth++) {
		struct shard *s = lock_shard(paths, ino);
		struct record *r = take(s, ino);

		ino = r ? r->parent : CFS_INO_ROOT;
		if (r)
			insert(s, r, LRU_WRITTEN);
		pthread_mutex_unlock(&s->lock);
	}
}

void cfs_paths_format(struct cfs_paths *paths, uint64_t ino, char *buf, size_t size)
{
	struct cfs_path_entry entry;
	size_t start = size, prefix = 0; /* the path grows backwards from the end of buf */

	for (unsigned depth = 0; ino != CFS_INO_ROOT && depth < DEPTH_MAX; depth++) {
		size_t len;

		if (!cfs_paths_get(paths, ino, &entry))
			break;
		len = strlen(entry.name);
		if (len + 1 + (entry.parent == CFS_INO_ROOT ? 0 : PLACEHOLDER_BYTES) > start)
			break;
		buf[--start] = depth ? '/' : '\0';
		start -= len;
		memcpy(buf + start, entry.name, len);
		ino = entry.parent;
	}
	if (ino != CFS_INO_ROOT || start == size)
		prefix = (size_t)snprintf(buf, start, "<inode %" PRIu64 ">", ino);
	if (start == size)
		return;
	if (prefix)
		buf[prefix++] = '/';
	memmove(buf + prefix, buf + start, size - start);
}
