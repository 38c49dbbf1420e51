// SPDX-License-Identifier: MIT
/*
 * api_upcalls.c - a cache of one name and its attributes, filled by store() while another thread
 * looks the name up all the time, is never stale once a change has returned.
 */
#include "check.h"

enum { CHANGES = 100, FILL_TRIES = 3000, EVICTING_LOOKUPS = 1500 };

static const char name[] = "watched";

struct cache {
	struct claudefs *fs;
	pthread_mutex_t lock;
	bool has_entry, has_attr, stop;
	uint64_t entry_ino; /* 0: the name does not exist */
	struct claudefs_attr attr;
	unsigned causes; /* a bit for each that invalidated something */
};

static void store(void *arg, const struct claudefs_cacheable *result)
{
	struct cache *cache = arg;

	EXPECT(claudefs_getattr(cache->fs, &root, ROOT, NULL), -EDEADLK);
	if (!result->name || strcmp(result->name, name))
		return;
	pthread_mutex_lock(&cache->lock);
	cache->has_entry = result->entry_until_ns;
	cache->entry_ino = result->attr ? result->attr->ino : 0;
	cache->has_attr = result->attr_until_ns;
	if (result->attr)
		cache->attr = *result->attr;
	pthread_mutex_unlock(&cache->lock);
}

static void invalidate_entry(void *arg, uint64_t dir, const char *entry, enum claudefs_cause cause)
{
	struct cache *cache = arg;

	if (dir != ROOT || strcmp(entry, name))
		return;
	pthread_mutex_lock(&cache->lock);
	cache->has_entry = false;
	cache->causes |= 1u << cause;
	pthread_mutex_unlock(&cache->lock);
}

static void invalidate_inode(void *arg, uint64_t ino, enum claudefs_cause cause)
{
	struct cache *cache = arg;

	pthread_mutex_lock(&cache->lock);
	if (ino == cache->attr.ino) {
		cache->has_attr = false;
		cache->causes |= 1u << cause;
	}
	pthread_mutex_unlock(&cache->lock);
}

/* The cache may hold nothing, or this. Returns whether it holds the entry and any attributes. */
static bool expect_cached(struct cache *cache, uint64_t ino, uint32_t uid, uint64_t size)
{
	bool complete;

	pthread_mutex_lock(&cache->lock);
	if (cache->has_entry)
		EXPECT(cache->entry_ino, ino);
	if (cache->has_attr) {
		EXPECT(cache->attr.ino, ino);
		EXPECT(cache->attr.uid, uid);
		EXPECT(cache->attr.size, size);
	}
	complete = cache->has_entry && (cache->has_attr || !ino);
	pthread_mutex_unlock(&cache->lock);
	return complete;
}

/* A result need not be cacheable, for example while the client returns leases. */
static void fill(struct cache *cache, uint64_t ino, uint32_t uid, uint64_t size)
{
	for (int i = 0; i < FILL_TRIES; i++) {
		EXPECT(claudefs_lookup(cache->fs, &root, ROOT, name, NULL), ino ? 0 : -ENOENT);
		if (expect_cached(cache, ino, uid, size))
			return;
		usleep(10000);
	}
	EXPECT(expect_cached(cache, ino, uid, size), true);
}

static void *keep_looking_up(void *arg)
{
	struct cache *cache = arg;

	while (!__atomic_load_n(&cache->stop, __ATOMIC_RELAXED)) {
		claudefs_lookup(cache->fs, &root, ROOT, name, NULL);
		usleep(20);
	}
	return NULL;
}

static uint64_t create_on_mount(void)
{
	struct stat st;

	REQUIRE(mknod(name, S_IFREG | 0644, 0), 0);
	REQUIRE(stat(name, &st), 0);
	return st.st_ino;
}

static void test_each_change(struct cache *cache)
{
	struct claudefs_file *file;
	uint64_t ino;

	fill(cache, 0, 0, 0);
	ino = create_on_mount();
	EXPECT(expect_cached(cache, ino, 0, 0), false);
	fill(cache, ino, 0, 0);
	EXPECT(chown(name, 1, 0), 0);
	EXPECT(expect_cached(cache, ino, 1, 0), false);
	EXPECT(cache->causes, 1u << CLAUDEFS_CAUSE_RECALL);
	fill(cache, ino, 1, 0);
	REQUIRE(claudefs_open(cache->fs, &root, ino, O_WRONLY, &file), 0);
	EXPECT(claudefs_write(file, &root, "ab", 2, 0), 2);
	EXPECT(expect_cached(cache, ino, 1, 2), false);
	EXPECT(!(cache->causes & 1u << CLAUDEFS_CAUSE_OWN_CHANGE), false);
	EXPECT(claudefs_close(file), 0);
	EXPECT(claudefs_lookup(cache->fs, &root, ROOT, name, NULL), 0);
	EXPECT(truncate(name, 1), 0);
	EXPECT(expect_cached(cache, ino, 1, 1), false);
	EXPECT(claudefs_unlink(cache->fs, &root, ROOT, name), 0);
	EXPECT(expect_cached(cache, 0, 0, 0), false);
	end_test("changes on the mount and on the connection invalidate before they return");
}

/* After a few recalls the server ends the lease of the whole directory, naming no inode. */
static void test_eviction(struct cache *cache)
{
	const uint64_t ino = create_on_mount();

	fill(cache, ino, 0, 0);
	for (int i = 0; i < EVICTING_LOOKUPS; i++) {
		char absent[16];

		snprintf(absent, sizeof(absent), "absent%d", i);
		EXPECT(claudefs_lookup(cache->fs, &root, ROOT, absent, NULL), -ENOENT);
	}
	EXPECT(unlink(name), 0);
	EXPECT(expect_cached(cache, 0, 0, 0), false);
	end_test("results that the library has evicted are still invalidated");
}

static void test_races(struct cache *cache)
{
	struct claudefs_changes changes = { .struct_size = sizeof(changes),
					    .mask = CLAUDEFS_SET_UID,
					    .uid = 2 };
	pthread_t thread;

	REQUIRE(pthread_create(&thread, NULL, keep_looking_up, cache), 0);
	for (int i = 0; i < CHANGES; i++) {
		const uint64_t ino = create_on_mount();

		expect_cached(cache, ino, 0, 0);
		EXPECT(chown(name, 1, 0), 0);
		expect_cached(cache, ino, 1, 0);
		EXPECT(claudefs_setattr(cache->fs, &root, ino, &changes, NULL), 0);
		expect_cached(cache, ino, 2, 0);
		EXPECT(i % 2 ? unlink(name) : claudefs_unlink(cache->fs, &root, ROOT, name), 0);
		expect_cached(cache, 0, 0, 0);
	}
	__atomic_store_n(&cache->stop, true, __ATOMIC_RELAXED);
	pthread_join(thread, NULL);
	end_test("a lookup that races with a change never leaves a stale result cached");
}

void test_upcalls(void)
{
	struct cache cache = { .lock = PTHREAD_MUTEX_INITIALIZER };
	const struct claudefs_upcalls upcalls = { .struct_size = sizeof(upcalls),
						  .arg = &cache,
						  .store = store,
						  .invalidate_entry = invalidate_entry,
						  .invalidate_inode = invalidate_inode };
	struct claudefs_config config = base_config;

	config.upcalls = &upcalls;
	config.cache_entries = 256;
	cache.fs = connect_with(&config);
	test_each_change(&cache);
	test_eviction(&cache);
	EXPECT(claudefs_disconnect(cache.fs, NULL, 0), 0);
	config.cache_entries = 0;
	cache.has_entry = cache.has_attr = false;
	cache.fs = connect_with(&config);
	test_races(&cache);
	EXPECT(claudefs_disconnect(cache.fs, NULL, 0), 0);
}
