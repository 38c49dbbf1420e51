/* SPDX-License-Identifier: MIT */
/* copies.c - see copies.h. */
#include "server/cluster/copies.h"

#include "base/crc32c.h"
#include "server/cluster/node_i.h"
#include "server/meta/staged.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

static int errno_of(uint32_t status)
{
	return status == 0		? 0 :
	       status == CFS_E_NOOBJECT ? -ENOENT :
	       status == CFS_E_CORRUPT	? -EBADMSG :
	       status < 512		? -(int)status :
					  -EIO;
}

/* ---- reading --------------------------------------------------------------------------------- */
static void ask_next(struct cfs_copy_read *r);

/* this copy is of no use */
static void failed(struct cfs_copy_read *r, int err)
{
	if (err != -ENOENT)
		r->err = err;
	ask_next(r);
}

static void read_here(struct cfs_store_read *rd, int err)
{
	struct cfs_copy_read *r = rd->user;

	if (err) {
		failed(r, err);
		return;
	}
	r->data = rd->data;
	r->crcs = rd->crcs;
	r->ret_off = rd->ret_off;
	r->ret_len = rd->ret_len;
	r->done(r, 0);
}

static void read_there(struct cfs_peer_call *call, int err, struct cfs_msg *reply)
{
	struct cfs_copy_read *r = call->user;

	if (!err)
		err = errno_of(cfs_le32_to_cpu(reply->hdr.status));
	if (!err)
		err = cfs_node_object_read(reply, r->their_crcs, &r->ret_off, &r->ret_len);
	if (!err && cfs_payload_verify(reply->payload, r->ret_len, r->their_crcs) >= 0)
		err = -EBADMSG;
	if (!err) {
		r->msg = cfs_msg_take(reply);
		err = r->msg ? 0 : -ENOMEM;
	}
	if (err) {
		failed(r, err);
		return;
	}
	r->data = r->msg->payload;
	r->crcs = r->their_crcs;
	r->done(r, 0);
}

static bool ask(struct cfs_copy_read *r, const struct cfs_map_target *t)
{
	int rc;

	if (!t || !cfs_map_is_up(t) || cfs_node_store(r->n, cfs_le32_to_cpu(t->id)))
		return false;
	r->req = (struct cfs_obj_read_req){ .oid = r->oid,
					    .target = t->id,
					    .off = cfs_cpu_to_le32(r->off),
					    .len = cfs_cpu_to_le32(r->len) };
	r->call = (struct cfs_peer_call){ .opcode = CFS_OP_OBJ_READ,
					  .body = &r->req,
					  .body_len = sizeof(r->req),
					  .done = read_there,
					  .user = r };
	rc = cfs_peer_call(r->n->peers, t->addr, &r->call);
	if (rc)
		r->err = rc;
	return !rc;
}

/* of the group, and after them those that are leaving: they may still have what they had to hand over */
static void ask_next(struct cfs_copy_read *r)
{
	const struct cfs_map *map = r->n->map;
	const uint32_t *row = cfs_map_pg(map, &r->oid);

	while (row && r->tried < map->replicas + map->n_targets) {
		uint32_t i = r->tried++;
		const struct cfs_map_target *t = i < map->replicas ?
							 cfs_map_target(map, row[i]) :
							 &map->targets[i - map->replicas];

		if ((i < map->replicas || cfs_map_is_leaving(t)) && ask(r, t))
			return;
	}
	r->done(r, r->err);
}

static bool read_staged(struct cfs_copy_read *r)
{
	struct cfs_staged staged;

	if (!r->n->meta || r->n->restoring || cfs_meta_staged_get(r->n->meta, &r->oid, &staged))
		return false;
	r->staged = aligned_alloc(CFS_DISK_BLOCK, CFS_STAGE_MAX);
	if (!r->staged)
		return false;
	r->data = memcpy(memset(r->staged, 0, CFS_STAGE_MAX), staged.data, staged.len);
	r->their_crcs[0] = cfs_crc32c(0, r->data, staged.len);
	r->crcs = r->their_crcs;
	r->ret_off = 0;
	r->ret_len = staged.len;
	r->done(r, 0);
	return true;
}

void cfs_copy_read(struct cfs_node *n, struct cfs_copy_read *r)
{
	const uint32_t *row = cfs_map_pg(n->map, &r->oid);

	r->n = n;
	r->msg = NULL;
	r->staged = NULL;
	r->store = NULL;
	r->tried = 0;
	r->err = -ENOENT;
	for (uint32_t i = 0; row && i < n->map->replicas && !r->store && !r->elsewhere; i++) {
		r->store = cfs_node_store(n, row[i]);
		if (r->store && !cfs_store_has(r->store, &r->oid))
			r->store = NULL;
	}
	if (!r->store) {
		if (!read_staged(r))
			ask_next(r);
		return;
	}
	r->rd = (struct cfs_store_read){
		.oid = r->oid, .off = r->off, .len = r->len, .done = read_here, .user = r
	};
	cfs_store_read(r->store, &r->rd);
}

void cfs_copy_read_release(struct cfs_copy_read *r)
{
	if (r->msg)
		cfs_msg_free(r->msg);
	else if (!r->staged)
		cfs_store_read_release(r->store, &r->rd);
	free(r->staged);
	r->staged = NULL;
	r->msg = NULL;
}

/* ---- writing --------------------------------------------------------------------------------- */
static void one_done(struct cfs_copy_write *w, int err)
{
	if (err && (!w->err || w->err == -ENOSPC))
		w->err = err;
	/* what a store refuses is not there */
	w->some |= err != -ENOSPC && err != -EFBIG;
	if (!--w->pending)
		w->done(w, w->err);
}

static void written_here(struct cfs_store_write *wr, int err)
{
	one_done(((struct cfs_copy *)wr->user)->w, err);
}

static void written_there(struct cfs_peer_call *call, int err, struct cfs_msg *reply)
{
	one_done(((struct cfs_copy *)call->user)->w,
		 err ? err : errno_of(cfs_le32_to_cpu(reply->hdr.status)));
}

/* 0: it has been sent */
static int send_copy(struct cfs_node *n, struct cfs_copy *c, uint32_t target)
{
	const struct cfs_map_target *t = cfs_map_target(n->map, target);
	struct cfs_copy_write *w = c->w;
	struct cfs_obj_write_req req = { .oid = w->oid,
					 .target = cfs_cpu_to_le32(target),
					 .len = cfs_cpu_to_le32(w->len) };
	struct cfs_builder b;
	void *payload;

	if (!t || !cfs_map_is_up(t))
		return -EHOSTDOWN;
	cfs_builder_init(&b, c->body, sizeof(c->body));
	cfs_put_struct(&b, &req);
	for (uint32_t i = 0; i < cfs_crc_blocks(w->len); i++) {
		cfs_le32 crc = cfs_cpu_to_le32(w->crcs[i]);

		cfs_put_struct(&b, &crc);
	}
	/* the connection may still be at it when the call has been given up */
	payload = malloc(w->len);
	if (!payload)
		return -ENOMEM;
	memcpy(payload, w->data, w->len);
	c->call = (struct cfs_peer_call){ .opcode = CFS_OP_OBJ_WRITE,
					  .body = c->body,
					  .body_len = (uint32_t)b.len,
					  .payload = payload,
					  .payload_len = w->len,
					  .done = written_there,
					  .user = c };
	return cfs_peer_call(n->peers, t->addr, &c->call);
}

void cfs_copy_write(struct cfs_node *n, struct cfs_copy_write *w)
{
	const uint32_t *row = cfs_map_pg(n->map, &w->oid);

	CFS_ASSERT(row && w->len && w->len <= CFS_OBJECT_MAX);
	w->err = 0;
	w->some = false;
	w->pending = n->map->replicas; /* each is counted down once, some perhaps at once */
	for (uint32_t i = 0, replicas = n->map->replicas; i < replicas; i++) {
		struct cfs_store *store = cfs_node_store(n, row[i]);
		struct cfs_copy *c = &w->copies[i];
		int rc;

		c->w = w;
		if (store) {
			c->wr = (struct cfs_store_write){ .oid = w->oid,
							  .data = w->data,
							  .len = w->len,
							  .crcs = w->crcs,
							  .n_crcs = cfs_crc_blocks(w->len),
							  .done = written_here,
							  .user = c };
			cfs_store_write(store, &c->wr);
			continue;
		}
		rc = send_copy(n, c, row[i]);
		if (rc)
			one_done(w, rc);
	}
}
