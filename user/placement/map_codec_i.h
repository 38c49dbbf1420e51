/* SPDX-License-Identifier: MIT */
/* map_codec_i.h - what the encodings of map_codec.c and map_delta.c share. */
#ifndef CFS_PLACEMENT_MAP_CODEC_I_H
#define CFS_PLACEMENT_MAP_CODEC_I_H

#include "placement/map.h"
#include "rpc/codec.h"

struct cfs_map_head cfs_map_make_head(const struct cfs_map *map);
struct cfs_map_node_rec cfs_map_make_node(const struct cfs_map_node *node);
struct cfs_map_target_rec cfs_map_make_target(const struct cfs_map *map,
					      const struct cfs_target *t);

/* The decoders report a malformed field through the cursor. */
static inline void cfs_map_require(struct cfs_cursor *c, bool holds, const char *what)
{
	if (!holds)
		cfs_cursor_fail(c, what);
}

/* `large` and the pools' `split` are set. Allocates zeroed tables. Return: 0, -EPROTO or -ENOMEM. */
int cfs_map_take_head(struct cfs_map *map, const struct cfs_map_head *head, struct cfs_cursor *c);
void cfs_map_take_node(struct cfs_map_node *node, struct cfs_cursor *c);
void cfs_map_take_target(struct cfs_map *map, struct cfs_target *t, struct cfs_cursor *c);
void cfs_map_check_move(const struct cfs_map *map, uint32_t i, struct cfs_cursor *c);
/* Ends a decoder that has come to @rc: returns the map as cfs_map_decode() does, or frees it. */
int cfs_map_finish(struct cfs_map *map, int rc, struct cfs_cursor *c, struct cfs_map **ret_map,
		   const char **ret_why);

#endif
