// SPDX-License-Identifier: MIT
/*
 * acl.c - see acl.h. The cache is direct-mapped and keyed by the change counter, which the
 * inode's lease keeps current, so it needs no invalidation.
 */
#include "client/lib/acl.h"

#include "base/hash.h"
#include "client/lib/permission.h"

#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>
#include <stdlib.h>

enum { CACHE_SLOTS = 1024, CACHED_ENTRIES_MAX = 32 /* a longer ACL is fetched each time */ };

struct entry {
	cfs_le16 tag, perm;
	cfs_le32 id;
};

struct slot {
	uint64_t ino, change;
	size_t n_entries; /* 0: no access ACL */
	struct entry entries[CACHED_ENTRIES_MAX];
};

struct cfs_acl_cache {
	pthread_mutex_t lock;
	struct slot slots[CACHE_SLOTS];
};

int cfs_acl_cache_create(struct cfs_acl_cache **ret_cache)
{
	struct cfs_acl_cache *cache = calloc(1, sizeof(*cache));

	if (!cache)
		return -ENOMEM;
	pthread_mutex_init(&cache->lock, NULL);
	*ret_cache = cache;
	return 0;
}

void cfs_acl_cache_destroy(struct cfs_acl_cache *cache)
{
	if (cache)
		pthread_mutex_destroy(&cache->lock);
	free(cache);
}

static int evaluate(const struct entry *entries, size_t n_entries,
		    const struct claudefs_caller *caller, uint32_t owning_gid, unsigned want)
{
	bool named = false, named_grants = false, member = false, group_grants = false;
	bool mask_grants = true, other_grants = false;

	if (!n_entries)
		return -ENODATA;
	for (const struct entry *e = entries; e < entries + n_entries; e++) {
		const bool grants = (cfs_le16_to_cpu(e->perm) & want) == want;
		const unsigned tag = cfs_le16_to_cpu(e->tag);
		const uint32_t id = tag == ACL_GROUP_OBJ ? owning_gid : cfs_le32_to_cpu(e->id);

		if (tag == ACL_USER && id == caller->uid && !named) {
			named = true;
			named_grants = grants;
		} else if ((tag == ACL_GROUP_OBJ || tag == ACL_GROUP) &&
			   cfs_perm_in_group(caller, id)) {
			member = true;
			group_grants |= grants;
		} else if (tag == ACL_MASK) {
			mask_grants = grants;
		} else if (tag == ACL_OTHER) {
			other_grants = grants;
		}
	}
	if (!named && !member)
		return other_grants ? 0 : -EACCES;
	return (named ? named_grants : group_grants) && mask_grants ? 0 : -EACCES;
}

/* The entries are in the thread's reply buffer. */
static int fetch(struct cfs_lib_call *call, uint64_t ino, const struct entry **ret_entries,
		 size_t *ret_n)
{
	const size_t header_size = sizeof(struct posix_acl_xattr_header);
	struct iovec value;
	const int rc =
		cfs_lib_step(call, cfs_fs_getxattr(&call->op, ino, CFS_ACL_ACCESS_NAME, &value));

	if (rc)
		return rc == -ENODATA ? 0 : rc;
	if (value.iov_len < header_size || (value.iov_len - header_size) % sizeof(struct entry) ||
	    cfs_get_le32(value.iov_base) != POSIX_ACL_XATTR_VERSION)
		return -EIO;
	*ret_entries = (const struct entry *)((const uint8_t *)value.iov_base + header_size);
	*ret_n = (value.iov_len - header_size) / sizeof(struct entry);
	return 0;
}

int cfs_acl_check(struct cfs_lib_call *call, const struct cfs_attr *attr, unsigned want)
{
	const uint64_t ino = cfs_attr_ino(attr), change = cfs_le64_to_cpu(attr->change);
	const uint32_t gid = cfs_le32_to_cpu(attr->gid);
	struct cfs_acl_cache *cache = call->fs->acls;
	struct slot *slot = &cache->slots[cfs_hash_u64(ino) % CACHE_SLOTS];
	const struct entry *entries = NULL;
	size_t n_entries = 0;
	bool cached;
	int rc = 0;

	pthread_mutex_lock(&cache->lock);
	cached = slot->ino == ino && slot->change == change;
	if (cached)
		rc = evaluate(slot->entries, slot->n_entries, &call->caller, gid, want);
	pthread_mutex_unlock(&cache->lock);
	if (cached)
		return rc;
	rc = fetch(call, ino, &entries, &n_entries);
	if (rc)
		return rc;
	if (n_entries <= CACHED_ENTRIES_MAX) {
		pthread_mutex_lock(&cache->lock);
		slot->ino = ino;
		slot->change = change;
		slot->n_entries = n_entries;
		for (size_t i = 0; i < n_entries; i++)
			slot->entries[i] = entries[i];
		pthread_mutex_unlock(&cache->lock);
	}
	return evaluate(entries, n_entries, &call->caller, gid, want);
}
