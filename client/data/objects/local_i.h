/* SPDX-License-Identifier: MIT */
/* local_i.h - the tables of local.c, which local_find.c fills. */
#ifndef CFS_CLIENT_DATA_OBJECTS_LOCAL_I_H
#define CFS_CLIENT_DATA_OBJECTS_LOCAL_I_H

#include "client/core/client.h"
#include "client/data/objects/local.h"

#define CFS_LOCAL_DISKS 64u
#define CFS_LOCAL_BOUNCES 8u
#define CFS_LOCAL_SETS 1024u
#define CFS_LOCAL_WAYS 4u /* each object keeps its header block, so 16 MiB in all */

struct cfs_local_object {
	unsigned refs; /* atomic */
	struct cfs_oid oid;
	struct cfs_object_shape shape;
	struct cfs_local_device *device;
	uint64_t offset; /* of the header block */
	uint64_t session; /* a restored cluster may use the name again, but not in this session */
	uint64_t found_ms;
	void *header;
};

enum cfs_nearness { CFS_NEAR_UNKNOWN, CFS_NEAR, CFS_FAR };

struct cfs_local {
	bool may_read;
	uint8_t nodes[CFS_NODES_MAX]; /* atomic: enum cfs_nearness */
	uint64_t rack; /* atomic: that of the node on this machine, once a read has met it */
	pthread_mutex_t lock; /* a leaf, for the rest */
	uint64_t used_ms; /* 0: nothing is open */
	struct cfs_local_disk {
		uint32_t target;
		struct cfs_local_device *device; /* NULL: not open */
		uint64_t retry_ms; /* it cannot be read until then */
	} disks[CFS_LOCAL_DISKS]; /* by target id; a collision replaces the entry */
	unsigned n_bounces;
	void *bounces[CFS_LOCAL_BOUNCES]; /* of CFS_OBJECT_MAX */
	struct cfs_local_object *objects[CFS_LOCAL_SETS][CFS_LOCAL_WAYS];
};

static inline struct cfs_local_disk *cfs_local_disk_of(struct cfs_local *l, uint32_t target)
{
	return &l->disks[target % CFS_LOCAL_DISKS];
}

/* local_find.c. Accepts NULL. */
void cfs_local_object_put(struct cfs_local_object *object);
/* Asks the server, and reads the header. Return: a new reference, or NULL. */
struct cfs_local_object *cfs_local_find(struct cfs_data_ctx *g, uint32_t target,
					const struct cfs_stored_range *range);

#endif
