/* SPDX-License-Identifier: MIT */
/*
 * map_feed.h - both ends of a MAP request; see claudefs/wire_map_delta.h.
 *
 * A server keeps the recent deltas and an image with its large map. The image is renewed only now
 * and then, so that a receiver can fetch all its parts while the map keeps changing.
 */
#ifndef CFS_PLACEMENT_MAP_FEED_H
#define CFS_PLACEMENT_MAP_FEED_H

#include "placement/map.h"

#define CFS_MAP_FEED_DELTAS 256u
#define CFS_MAP_FEED_BYTES (1u << 20) /* of all deltas; more would cost as much as an image */

/* Before @map is shared. @previous may be NULL. Return: 0 or -ENOMEM. */
int cfs_map_feed_init(struct cfs_map *map, const struct cfs_map *previous);
/* Accepts NULL. */
void cfs_map_feed_free(struct cfs_map_feed *feed);
/* Answers untrusted bytes with at most CFS_BODY_MAX. Returns the status. Any thread. */
uint32_t cfs_map_serve(const struct cfs_map *map, const void *request, size_t len, void *reply,
		       uint32_t *ret_len);

struct cfs_map_fetch {
	struct cfs_map_req req; /* the next request is its first req_len bytes */
	uint32_t req_len;
	struct cfs_map *map; /* the result, in the end */
	/* private */
	uint8_t *image;
	uint32_t image_bytes, replies;
};

/* @known: the receiver's map, or NULL. */
void cfs_map_fetch_begin(struct cfs_map_fetch *f, struct cfs_map *known);
/* Takes a reply. Return: 0 if it is done; 1 if another request is due; or as cfs_map_decode(). */
int cfs_map_fetch_take(struct cfs_map_fetch *f, const void *body, size_t len, const char **ret_why);
/* Accepts a zeroed one. */
void cfs_map_fetch_end(struct cfs_map_fetch *f);

/* Sends a MAP request, and waits for up to CFS_BODY_MAX bytes. Return: 0, a status or -errno. */
typedef int cfs_map_call_fn(void *arg, const void *request, uint32_t len, void *reply,
			    uint32_t *ret_len);
/* All of a fetch. Return: 0, an error of @call, or one of cfs_map_decode(), which sets @ret_why. */
int cfs_map_fetch(struct cfs_map *known, cfs_map_call_fn *call, void *arg, struct cfs_map **ret_map,
		  const char **ret_why);

#endif
