/* SPDX-License-Identifier: MIT */
/*
 * label.h - what a target remembers about its file system and its node, in its superblock
 * (struct cfs_disk_label). All calls are on the store's thread.
 */
#ifndef CFS_SERVER_STORE_LABEL_H
#define CFS_SERVER_STORE_LABEL_H

#include "server/store/store.h"

/* A committed point in the history of the metadata, as struct cfs_mark_rec. All zero: none. */
struct cfs_mark {
	uint64_t founded_ns, index, time_ns;
};

/* A Bloom filter of object ids. */
struct cfs_oid_filter {
	uint8_t bits[CFS_LABEL_FILTER_BYTES];
};

struct cfs_label {
	enum cfs_label_role role;
	uint32_t journal_target; /* of its node, with CFS_LABEL_METADATA */
	struct cfs_mark mark;
	uint32_t generation; /* of the mark; see wire_recover.h */
	/* The target was complete for this inventory of the leader, with objects of this digest. */
	uint64_t inventory, inventory_digest;
	struct cfs_oid_filter corrupt; /* replicas that may be */
};

struct cfs_store_peek {
	uint8_t cluster[16];
	uint32_t target_id;
	uint64_t incarnation; /* as in cfs_store_stat */
	bool opened; /* since it was formatted */
	bool has_journal;
	struct cfs_label label;
};

/* Reads what a closed target is, and writes nothing. Blocking. Return: as cfs_store_open(). */
[[nodiscard]] int cfs_store_peek(struct cfs_dev *dev, struct cfs_store_peek *ret, char *errbuf,
				 size_t errlen);
/* The same by its name. A server may be using it. */
[[nodiscard]] int cfs_store_peek_at(const char *path, struct cfs_store_peek *ret);

struct cfs_label cfs_store_label(const struct cfs_store *st);
/* Takes effect with the next write of the superblock, at a clean close at the latest. */
void cfs_store_set_label(struct cfs_store *st, const struct cfs_label *label);
/*
 * Writes the superblock in the background, and calls the `written`
 * of cfs_store_params, possibly inside. False if the previous write is still under way.
 */
bool cfs_store_write_label(struct cfs_store *st);

/* Of the ids of all file objects. */
uint64_t cfs_store_digest(const struct cfs_store *st);
struct cfs_digest;
struct cfs_map;
/* As cfs_index_build_digests(). */
[[nodiscard]] int cfs_store_build_digests(struct cfs_store *st, const struct cfs_map *map);
/* As cfs_digests_get(), once they are built. */
[[nodiscard]] int cfs_store_group_digest(const struct cfs_store *st, uint32_t pg, uint32_t slot,
					 struct cfs_digest *ret);
/* Whether opening found other objects than the clean close before it had left. */
bool cfs_store_was_altered(const struct cfs_store *st);

void cfs_oid_filter_add(struct cfs_oid_filter *filter, const struct cfs_oid *oid);
bool cfs_oid_filter_has(const struct cfs_oid_filter *filter, const struct cfs_oid *oid);

#endif
