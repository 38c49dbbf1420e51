/* SPDX-License-Identifier: MIT */
/*
 * local.h - reads of replicas that lie on this machine, straight from the target's device.
 *
 * The server only says where an object was. Every byte is verified against the record's header, which
 * names the object, so a read that meets reused space fails here and goes to the server instead.
 * The client opens the device itself, so it gains no access that it lacked. Any thread.
 */
#ifndef CFS_CLIENT_DATA_OBJECTS_LOCAL_H
#define CFS_CLIENT_DATA_OBJECTS_LOCAL_H

#include "base/object_sums.h"
#include "client/data/objects/local_device.h"
#include "client/data/objects/range_read.h"

/* For smaller objects, asking where they are costs as much as reading them through the server. */
#define CFS_LOCAL_OBJECT_MIN (256u << 10)

struct cfs_local_object;

/* One cfs_local_device_read(). */
struct cfs_local_read {
	const struct cfs_local_device *device;
	void *into;
	uint32_t len;
	uint64_t offset;
	/* private */
	struct cfs_local_object *object;
	struct cfs_span span, wanted;
	void *dst;
};

/* NULL if out of memory. Without @may_read, it only tells which targets are near. */
struct cfs_local *cfs_local_new(bool may_read);
void cfs_local_free(struct cfs_local *l);
/* Closes the devices if they have not been used for some seconds. */
void cfs_local_idle(struct cfs_local *l);

/* Is the target's node on this machine? The first call for a node resolves its address. */
bool cfs_local_is_near(struct cfs_data_ctx *g, uint32_t target);
/* Is it in the rack of a target that cfs_local_is_near() has found? */
bool cfs_local_shares_rack(struct cfs_data_ctx *g, uint32_t target);
/* Would cfs_local_fetch() try this range on this target? */
bool cfs_local_applies(struct cfs_data_ctx *g, uint32_t target,
		       const struct cfs_stored_range *range);
/* Blocking. False: ask the server; @dst may have been overwritten. */
bool cfs_local_fetch(struct cfs_data_ctx *g, uint32_t target, const struct cfs_stored_range *range,
		     void *dst);

/* The same in two halves, for an object whose place is known. After true, call one of the other two. */
bool cfs_local_begin(struct cfs_data_ctx *g, const struct cfs_stored_range *range, void *dst,
		     struct cfs_local_read *ret);
bool cfs_local_end(struct cfs_data_ctx *g, struct cfs_local_read *rd, bool was_read);
void cfs_local_abandon(struct cfs_data_ctx *g, struct cfs_local_read *rd);

#endif
