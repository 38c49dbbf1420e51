// SPDX-License-Identifier: MIT
/*
 * fetch.c - see fetch.h. The data is copied out at once: a job that kept a store's read buffer
 * while it waits for another node could deadlock with that node's jobs.
 */
#include "server/target/fetch.h"

#include "rpc/codec.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

int cfs_object_reply(const struct cfs_msg *reply, struct cfs_obj_read_rep *ret_rep,
		     uint32_t crcs[CFS_OBJECT_CRCS])
{
	const uint32_t len = cfs_le32_to_cpu(reply->hdr.payload_len);
	struct cfs_cursor c;
	const uint8_t *array;

	if (reply->hdr.status)
		return cfs_status_errno(cfs_le32_to_cpu(reply->hdr.status));
	cfs_cursor_init(&c, reply->body, cfs_le32_to_cpu(reply->hdr.body_len));
	cfs_take_struct(&c, ret_rep);
	if (c.err || !len || len > CFS_OBJECT_MAX || cfs_le32_to_cpu(ret_rep->len) != len)
		return -EPROTO;
	array = cfs_take_array(&c, cfs_crc_blocks(len), sizeof(cfs_le32), "crcs");
	if (cfs_cursor_end(&c))
		return -EPROTO;
	for (uint32_t i = 0; i < cfs_crc_blocks(len); i++)
		crcs[i] = cfs_get_le32(array + i * sizeof(cfs_le32));
	return cfs_payload_verify(reply->payload, len, crcs) < 0 ? 0 : -EBADMSG;
}

static int keep(struct cfs_fetch *f, const void *data, uint32_t off, uint32_t len, uint32_t obj_len)
{
	const size_t padded = cfs_align_up(len, CFS_DISK_BLOCK);

	if (off != cfs_align_down(f->off, CFS_CRC_BLOCK) ||
	    (uint64_t)off + len < cfs_min(f->off + f->len, obj_len))
		return -EPROTO;
	f->data = cfs_page_buffer_new(padded);
	if (!f->data)
		return -ENOMEM;
	memcpy(f->data, data, len);
	memset(f->data + len, 0, padded - len);
	f->ret_off = off;
	f->ret_len = len;
	f->obj_len = obj_len;
	return 0;
}

static void ask_next(struct cfs_fetch *f);

static void note_failure(struct cfs_fetch *f, int err)
{
	if (err == -ENOENT)
		return;
	f->err = err;
	if (err != -EIO && err != -EBADMSG)
		f->failure = CFS_FETCH_UNANSWERED;
	else if (f->failure == CFS_FETCH_ABSENT)
		f->failure = CFS_FETCH_UNREADABLE;
}

static void answered(struct cfs_fetch *f, int err)
{
	if (!err) {
		f->done(f, 0);
		return;
	}
	note_failure(f, err);
	ask_next(f);
}

static void local_released(struct cfs_request *r)
{
	struct cfs_fetch *f = cfs_container_of(r, struct cfs_fetch, request);

	answered(f, f->data ? 0 : -ENOMEM);
}

static void local_done(struct cfs_request *r)
{
	struct cfs_fetch *f = cfs_container_of(r, struct cfs_fetch, request);

	if (r->status) {
		answered(f, cfs_status_errno(r->status));
		return;
	}
	memcpy(f->crcs, r->read.crcs, r->read.n_crcs * sizeof(f->crcs[0]));
	(void)keep(f, r->read.data, r->read.ret_off, r->read.ret_len, r->read.obj_len);
	cfs_request_release(r, local_released);
}

static void remote_done(struct cfs_peer_call *call, int err, struct cfs_msg *reply)
{
	struct cfs_fetch *f = cfs_container_of(call, struct cfs_fetch, call);
	struct cfs_obj_read_rep rep = { 0 };

	if (!err)
		err = cfs_object_reply(reply, &rep, f->crcs);
	if (!err)
		err = keep(f, reply->payload, cfs_le32_to_cpu(rep.off), cfs_le32_to_cpu(rep.len),
			   cfs_le32_to_cpu(rep.obj_len));
	answered(f, err);
}

static int ask_remote(struct cfs_fetch *f, uint32_t id)
{
	const struct cfs_map *map = cfs_reactor_map(f->reactor);
	const struct cfs_target *t = cfs_map_target(map, id);

	if (!t)
		return -ENODEV;
	f->body.read = (struct cfs_obj_read_req){ .oid = f->oid,
						  .target = cfs_cpu_to_le32(id),
						  .off = cfs_cpu_to_le32(f->off),
						  .len = cfs_cpu_to_le32(f->len) };
	f->body.opts = (struct cfs_obj_read_opts){ .flags = cfs_cpu_to_le32(CFS_OBJ_READ_DIRECT) };
	f->call = (struct cfs_peer_call){ .opcode = CFS_OP_OBJ_READ,
					  .map_epoch = f->backfill ? map->epoch : 0,
					  .body = &f->body,
					  .body_len = sizeof(f->body),
					  .done = remote_done };
	return cfs_peer_call(cfs_reactor_peers(f->reactor), map->nodes[t->node].addr, &f->call);
}

static void ask_next(struct cfs_fetch *f)
{
	while (f->tried < f->n_sources) {
		const uint32_t id = f->sources[f->tried++];
		struct cfs_local_target *local = cfs_reactor_target(f->reactor, id);
		int rc;

		if (local) {
			f->request = (struct cfs_request){
				.type = CFS_REQUEST_READ,
				.target = local,
				.done = local_done,
				.read = { .oid = f->oid, .off = f->off, .len = f->len }
			};
			cfs_request_submit(f->reactor, &f->request);
			return;
		}
		rc = ask_remote(f, id);
		if (!rc)
			return;
		note_failure(f, rc);
	}
	f->done(f, f->err);
}

/* A local holder comes first. The others take turns by object, which spreads a rebuild's reads. */
static void find_sources(struct cfs_fetch *f, const struct cfs_placement *group)
{
	for (uint32_t k = 0; k < group->n_holders; k++) {
		const uint32_t i = (uint32_t)((k + cfs_le64_to_cpu(f->oid.seq)) % group->n_holders);
		const struct cfs_holder *holder = &group->holders[i];
		const struct cfs_local_target *local =
			cfs_reactor_target(f->reactor, holder->target);

		if ((f->only_previous && i < group->width) || (local && local == f->except) ||
		    !cfs_holder_keeps(holder, &f->oid))
			continue;
		if (!holder->up) {
			f->err = -ENODEV;
			continue;
		}
		f->sources[f->n_sources++] = local ? f->sources[0] : holder->target;
		if (local)
			f->sources[0] = holder->target;
	}
}

void cfs_fetch(struct cfs_reactor *reactor, struct cfs_fetch *f)
{
	const struct cfs_map *map = cfs_reactor_map(reactor);
	struct cfs_placement group;

	f->reactor = reactor;
	f->data = NULL;
	f->n_sources = f->tried = 0;
	f->err = -ENOENT;
	f->failure = CFS_FETCH_ABSENT;
	if (map && cfs_map_locate(map, cfs_map_group(map, &f->oid), &group))
		find_sources(f, &group);
	ask_next(f);
}
