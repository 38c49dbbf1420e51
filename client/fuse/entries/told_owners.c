// SPDX-License-Identifier: MIT
/* told_owners.c - see told_owners.h. */
#include "client/fuse/entries/told_owners.h"

#include "base/cond.h"
#include "base/htable.h"
#include "client/fs/op.h"
#include "client/fuse/kernel.h"
#include "uapi/fuse_new.h"
#include "uapi/fuse_statx.h"

#include <claudefs/wire_volume.h>

#define PARTS 64u

struct record {
	struct cfs_hnode node;
	uint64_t lookups;
	struct cfs_told_owner owner;
};

struct part {
	_Alignas(64) pthread_mutex_t lock;
	struct cfs_htable records;
	bool incomplete; /* the kernel may have an inode that has no record */
};

struct cfs_told_owners {
	struct part parts[PARTS];
};

int cfs_told_owners_create(struct cfs_told_owners **ret_owners)
{
	struct cfs_told_owners *owners = aligned_alloc(_Alignof(struct part), sizeof(*owners));

	if (!owners)
		return -ENOMEM;
	for (unsigned i = 0; i < PARTS; i++)
		owners->parts[i] = (struct part){ .lock = PTHREAD_MUTEX_INITIALIZER };
	*ret_owners = owners;
	return 0;
}

void cfs_told_owners_destroy(struct cfs_told_owners *owners)
{
	for (unsigned i = 0; owners && i < PARTS; i++) {
		struct record *record;

		cfs_htable_for_each(record, &owners->parts[i].records, node)
			free(record);
		cfs_htable_free(&owners->parts[i].records);
	}
	free(owners);
}

static struct part *part_of(struct cfs_told_owners *owners, uint64_t ino)
{
	return &owners->parts[cfs_htable_shard(ino, PARTS)];
}

static struct record *find(const struct part *part, uint64_t ino)
{
	return cfs_htable_find(&part->records, ino, struct record, node);
}

/* Whether the reply counts as a lookup, which a FORGET undoes. */
static bool is_entry(uint32_t opcode)
{
	return opcode != FUSE_GETATTR && opcode != CFS_FUSE_STATX && opcode != FUSE_SETATTR;
}

static bool is_creation(uint32_t opcode)
{
	return opcode == FUSE_CREATE || opcode == FUSE_TMPFILE || opcode == FUSE_MKNOD ||
	       opcode == FUSE_MKDIR || opcode == FUSE_SYMLINK;
}

static struct record *add(struct cfs_client *c, struct part *part, const struct cfs_attr *attr,
			  uint32_t opcode)
{
	const size_t max = (size_t)(is_creation(opcode) ? 2 : 1) * (CFS_TOLD_OWNERS_MAX / PARTS);
	struct record *record = part->records.n < max ? malloc(sizeof(*record)) : NULL;
	bool is_first;

	if (!record || c->takeover || cfs_tier_on(c, CFS_TIER_BPF))
		part->incomplete = true;
	if (!record)
		return NULL;
	is_first = is_creation(opcode) || (is_entry(opcode) && !part->incomplete);
	*record = (struct record){
		.owner = { .uid = cfs_le32_to_cpu(attr->uid),
			   .history = is_first ? CFS_OWNER_CERTAIN : CFS_OWNER_UNCERTAIN },
	};
	cfs_htable_add(&part->records, &record->node, cfs_attr_ino(attr));
	return record;
}

void cfs_told_owners_note(const struct cfs_op *op, const struct cfs_attr *attr)
{
	const uint32_t opcode = ((const struct fuse_in_header *)op->t->in)->opcode;
	const uint32_t uid = cfs_le32_to_cpu(attr->uid);
	const uint64_t ino = cfs_attr_ino(attr);
	struct part *part = part_of(op->c->kernel->owners, ino);
	struct record *record;

	if (cfs_ino_is_view(ino))
		return;
	CFS_LOCKED(&part->lock);
	record = find(part, ino) ?: add(op->c, part, attr, opcode);
	if (!record)
		return;
	record->lookups += is_entry(opcode);
	/* The kernel applies that reply under the inode lock, which each check of an owner takes. */
	if (opcode == FUSE_SETATTR)
		record->owner.history = CFS_OWNER_CERTAIN;
	else if (record->owner.uid != uid)
		record->owner.history = CFS_OWNER_CHANGED;
	record->owner.uid = uid;
}

void cfs_told_owners_forget(struct cfs_told_owners *owners, uint64_t ino, uint64_t lookups)
{
	struct part *part = part_of(owners, ino);
	struct record *record;

	CFS_LOCKED(&part->lock);
	record = find(part, ino);
	if (!record)
		return;
	record->lookups -= cfs_min(lookups, record->lookups);
	if (record->lookups)
		return;
	cfs_htable_del(&part->records, &record->node);
	free(record);
}

struct cfs_told_owner cfs_told_owners_get(struct cfs_told_owners *owners, uint64_t ino)
{
	struct part *part = part_of(owners, ino);
	const struct record *record;

	CFS_LOCKED(&part->lock);
	record = find(part, ino);
	return record ? record->owner : (struct cfs_told_owner){ .history = CFS_OWNER_UNTOLD };
}

void cfs_told_owners_confirm(struct cfs_told_owners *owners, uint64_t ino, uint32_t uid)
{
	struct part *part = part_of(owners, ino);
	struct record *record;

	CFS_LOCKED(&part->lock);
	record = find(part, ino);
	if (record && record->owner.uid == uid)
		record->owner.history = CFS_OWNER_CERTAIN;
}
