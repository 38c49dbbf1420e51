// SPDX-License-Identifier: MIT
/* map_feed.c - see map_feed.h. */
#include "placement/map_feed.h"

#include "placement/map_delta.h"
#include "rpc/codec.h"

#include <errno.h>
#include <stdlib.h>

#define PART_BYTES (CFS_BODY_MAX - (uint32_t)sizeof(struct cfs_map_part))
#define REPLIES_MAX (4 * CFS_MAP_IMAGE_MAX / PART_BYTES) /* the image may be renewed meanwhile */

struct cfs_map_feed {
	struct cfs_map_bytes *image;
	unsigned count;
	struct cfs_map_bytes *deltas[CFS_MAP_FEED_DELTAS]; /* consecutive, the newest first */
};

/* ---- the server ---- */

/* Keeps the previous image while it needs less than half of the deltas that there may be. */
static void inherit(struct cfs_map_feed *feed, const struct cfs_map_feed *old)
{
	size_t bytes = feed->deltas[0]->len;

	for (unsigned i = 0;; i++) {
		if (feed->deltas[i]->base_epoch == old->image->epoch &&
		    feed->count <= CFS_MAP_FEED_DELTAS / 2 && bytes <= CFS_MAP_FEED_BYTES / 2)
			feed->image = cfs_map_bytes_get(old->image);
		if (i == old->count || feed->count == CFS_MAP_FEED_DELTAS)
			return;
		bytes += old->deltas[i]->len;
		if (bytes > CFS_MAP_FEED_BYTES)
			return;
		feed->deltas[feed->count++] = cfs_map_bytes_get(old->deltas[i]);
	}
}

int cfs_map_feed_init(struct cfs_map *map, const struct cfs_map *previous)
{
	struct cfs_map_bytes *delta = NULL;
	struct cfs_map_feed *feed;

	if (!map->large || map->feed)
		return 0;
	feed = calloc(1, sizeof(*feed));
	if (!feed)
		return -ENOMEM;
	if (previous && previous->feed && previous->epoch < map->epoch)
		delta = cfs_map_pack(previous, map);
	if (delta && delta->len <= PART_BYTES) {
		feed->deltas[feed->count++] = delta;
		inherit(feed, previous->feed);
	} else {
		cfs_map_bytes_put(delta);
	}
	if (!feed->image)
		feed->image = cfs_map_pack(NULL, map);
	if (!feed->image) {
		cfs_map_feed_free(feed);
		return -ENOMEM;
	}
	map->feed = feed;
	return 0;
}

void cfs_map_feed_free(struct cfs_map_feed *feed)
{
	if (!feed)
		return;
	while (feed->count)
		cfs_map_bytes_put(feed->deltas[--feed->count]);
	cfs_map_bytes_put(feed->image);
	free(feed);
}

/* How many deltas lead from @epoch to the map; 0: it is too old. */
static unsigned deltas_since(const struct cfs_map_feed *feed, uint64_t epoch)
{
	for (unsigned i = 0; i < feed->count; i++)
		if (feed->deltas[i]->base_epoch == epoch)
			return i + 1;
	return 0;
}

static uint32_t serve_part(const struct cfs_map *map, const struct cfs_map_req *req, uint8_t *reply)
{
	const struct cfs_map_feed *feed = map->feed;
	struct cfs_map_part part = { .epoch = cfs_cpu_to_le64(map->epoch),
				     .version = cfs_cpu_to_le32(CFS_MAP_VERSION_LARGE) };
	unsigned due = deltas_since(feed, cfs_le64_to_cpu(req->epoch));
	uint32_t len = 0;

	if (!due && cfs_le64_to_cpu(req->epoch) < map->epoch) {
		const bool goes_on = cfs_le64_to_cpu(req->image_epoch) == feed->image->epoch &&
				     cfs_le32_to_cpu(req->offset) < feed->image->len;
		const uint32_t offset = goes_on ? cfs_le32_to_cpu(req->offset) : 0;

		part.image_epoch = cfs_cpu_to_le64(feed->image->epoch);
		part.offset = cfs_cpu_to_le32(offset);
		part.image_bytes = cfs_cpu_to_le32(feed->image->len);
		len = cfs_min(feed->image->len - offset, PART_BYTES);
		memcpy(reply + sizeof(part), feed->image->data + offset, len);
	}
	for (; due && len + feed->deltas[due - 1]->len <= PART_BYTES; due--) {
		memcpy(reply + sizeof(part) + len, feed->deltas[due - 1]->data,
		       feed->deltas[due - 1]->len);
		len += feed->deltas[due - 1]->len;
	}
	memcpy(reply, &part, sizeof(part));
	return (uint32_t)sizeof(part) + len;
}

uint32_t cfs_map_serve(const struct cfs_map *map, const void *request, size_t len, void *reply,
		       uint32_t *ret_len)
{
	struct cfs_map_req req = { .version = 0 };
	uint32_t version;

	if (len == sizeof(req.version) || len == sizeof(req))
		memcpy(&req, request, len);
	version = cfs_le32_to_cpu(req.version);
	*ret_len = 0;
	if (!map->large)
		*ret_len = cfs_map_encode(map, reply);
	else if (version < CFS_MAP_VERSION_LARGE)
		return CFS_E_VERSION;
	else if (!map->feed)
		return ENOMEM;
	else
		*ret_len = serve_part(map, &req, reply);
	return 0;
}

/* ---- the receiver ---- */

static void set_map(struct cfs_map_fetch *f, struct cfs_map *map)
{
	cfs_map_put(f->map);
	f->map = map;
	f->req.epoch = cfs_cpu_to_le64(map ? map->epoch : 0);
}

void cfs_map_fetch_begin(struct cfs_map_fetch *f, struct cfs_map *known)
{
	*f = (struct cfs_map_fetch){ .req.version = cfs_cpu_to_le32(CFS_MAP_VERSION_LARGE),
				     .req_len = sizeof(f->req.version) };
	if (known && known->large) {
		set_map(f, cfs_map_get(known));
		f->req_len = sizeof(f->req);
	}
}

static int take_image(struct cfs_map_fetch *f, const struct cfs_map_part *part,
		      const struct cfs_cursor *c, const char **ret_why)
{
	const uint32_t offset = cfs_le32_to_cpu(part->offset);
	const uint32_t bytes = cfs_le32_to_cpu(part->image_bytes);
	struct cfs_map *map = NULL;
	int rc;

	if (!c->left || bytes > CFS_MAP_IMAGE_MAX || offset + c->left > bytes ||
	    (offset && (part->offset != f->req.offset || bytes != f->image_bytes ||
			part->image_epoch != f->req.image_epoch))) {
		*ret_why = "range of the image";
		return -EPROTO;
	}
	if (!offset) {
		set_map(f, NULL);
		free(f->image);
		f->image = malloc(bytes);
		f->image_bytes = bytes;
		f->req.image_epoch = part->image_epoch;
	}
	if (!f->image) {
		*ret_why = "out of memory";
		return -ENOMEM;
	}
	memcpy(f->image + offset, c->p, c->left);
	f->req.offset = cfs_cpu_to_le32(offset + (uint32_t)c->left);
	if (offset + c->left < bytes)
		return 0;
	f->req.offset = 0;
	rc = cfs_map_decode(f->image, bytes, &map, ret_why);
	set_map(f, map);
	return rc;
}

/* If a delta does not fit, the map is dropped, and the next request fetches the image. */
static int take_deltas(struct cfs_map_fetch *f, struct cfs_cursor *c, const char **ret_why)
{
	int rc = 0;

	while (c->left && !rc) {
		const size_t bytes =
			c->left < sizeof(struct cfs_map_delta) ?
				c->left :
				cfs_get_le32(c->p + offsetof(struct cfs_map_delta, bytes));
		const void *delta = cfs_take(c, bytes, "a delta");
		struct cfs_map *map = NULL;

		*ret_why = "length of a delta";
		rc = delta ? cfs_map_apply(f->map, delta, bytes, &map, ret_why) : -EPROTO;
		set_map(f, map);
	}
	if (rc && rc != -ENOMEM)
		return f->image ? -EPROTO : 0;
	return rc;
}

int cfs_map_fetch_take(struct cfs_map_fetch *f, const void *body, size_t len, const char **ret_why)
{
	struct cfs_map *map = NULL;
	struct cfs_map_part part;
	struct cfs_cursor c;
	int rc;

	if (!cfs_map_is_large(body, len)) {
		rc = cfs_map_decode(body, len, &map, ret_why);
		set_map(f, map);
		return rc;
	}
	cfs_cursor_init(&c, body, len);
	cfs_take_struct(&c, &part);
	f->req_len = sizeof(f->req);
	rc = part.image_epoch ? take_image(f, &part, &c, ret_why) : take_deltas(f, &c, ret_why);
	if (rc || (f->map && f->map->epoch >= cfs_le64_to_cpu(part.epoch)))
		return rc;
	*ret_why = "too many parts";
	return ++f->replies < REPLIES_MAX ? 1 : -EPROTO;
}

void cfs_map_fetch_end(struct cfs_map_fetch *f)
{
	set_map(f, NULL);
	free(f->image);
	f->image = NULL;
}

int cfs_map_fetch(struct cfs_map *known, cfs_map_call_fn *call, void *arg, struct cfs_map **ret_map,
		  const char **ret_why)
{
	void *reply = malloc(CFS_BODY_MAX);
	struct cfs_map_fetch f;
	int rc = reply ? 0 : -ENOMEM, step = 1;
	const char *why = NULL;

	cfs_map_fetch_begin(&f, known);
	while (!rc && step > 0) {
		uint32_t len = 0;

		rc = call(arg, &f.req, f.req_len, reply, &len);
		if (!rc)
			step = cfs_map_fetch_take(&f, reply, len, &why);
	}
	if (step < 0)
		*ret_why = why;
	else if (!rc)
		*ret_map = cfs_map_get(f.map);
	cfs_map_fetch_end(&f);
	free(reply);
	return rc ? rc : step;
}
