// SPDX-License-Identifier: MIT
/*
 * serve_read.c - OBJ_READ. If the store lacks the object, it is looked for on the group's previous
 * holders and then among the staged objects. The store is read once more after that, because a
 * backfill or a destage may have moved the object there meanwhile. The S3 tier comes last.
 */
#include "server/target/backfill.h"
#include "server/target/serve_i.h"

#include "base/crc32c.h"

#include <claudefs/wire_pack.h>
#include <errno.h>
#include <stdlib.h>

#define BLOB_FLAGS                                                                          \
	(CFS_OBJ_READ_BLOB | CFS_OBJ_READ_LEADER | CFS_OBJ_READ_HOT | CFS_OBJ_READ_SPREAD | \
	 CFS_OBJ_READ_PLACED)
#define READ_FLAGS                                                                            \
	(CFS_OBJ_READ_EXACT | CFS_OBJ_READ_STAGED | CFS_OBJ_READ_DIRECT | CFS_OBJ_READ_FILE | \
	 CFS_OBJ_READ_UNCHECKED | CFS_OBJ_READ_UNMASKED | BLOB_FLAGS)

/* A range of an object. `crcs` begins with the checksum block that has `off`, or is NULL. */
struct blocks {
	const uint8_t *data;
	const uint32_t *crcs;
	uint32_t off, len, obj_len;
	bool unchecked; /* as in struct cfs_store_read; else it has been verified */
	uint32_t seed;
};

static struct object_op *op_of(struct cfs_request *r)
{
	return cfs_container_of(r, struct object_op, request);
}

/* Checksums of [off, end). Whole blocks keep the ones that the writer computed. */
static void put_crcs(struct cfs_builder *b, const struct blocks *blocks, uint32_t off, uint32_t end)
{
	const uint32_t first = (uint32_t)cfs_align_down(blocks->off, CFS_CRC_BLOCK);

	for (uint32_t i = 0; i < cfs_crc_blocks(blocks->off + blocks->len - first); i++) {
		const uint32_t block = first + i * CFS_CRC_BLOCK;
		const uint32_t block_end = cfs_min(block + CFS_CRC_BLOCK, blocks->obj_len);
		const uint32_t from = cfs_max(block, off), to = cfs_min(block_end, end);
		const cfs_le32 crc = cfs_cpu_to_le32(
			blocks->unchecked || (blocks->crcs && from == block && to == block_end) ?
				blocks->crcs[i] :
				cfs_crc32c(0, blocks->data + (from - blocks->off), to - from));

		cfs_put_struct(b, &crc);
	}
}

static void reply_plain(struct object_op *op, const struct blocks *blocks, void (*sent)(void *op))
{
	const bool exact = op->read_flags & CFS_OBJ_READ_EXACT;
	const uint32_t off = exact ? cfs_le32_to_cpu(op->read.off) : blocks->off;
	const uint32_t len =
		exact ? cfs_min(cfs_le32_to_cpu(op->read.len), blocks->obj_len - off) : blocks->len;
	const struct cfs_obj_read_rep rep = { .obj_len = cfs_cpu_to_le32(blocks->obj_len),
					      .off = cfs_cpu_to_le32(off),
					      .len = cfs_cpu_to_le32(len),
					      .seed = cfs_cpu_to_le32(blocks->seed) };
	uint8_t body[sizeof(rep) + CFS_OBJECT_CRCS * sizeof(cfs_le32)];
	struct cfs_send send = { .body = body,
				 .payload = blocks->data + (off - blocks->off),
				 .payload_len = len,
				 .payload_done = sent,
				 .payload_arg = op };
	struct cfs_builder b;

	if (op->answered) {
		sent(op);
		return;
	}
	op->answered = true;
	cfs_builder_init(&b, body, sizeof(body));
	cfs_put_struct(&b, &rep);
	put_crcs(&b, blocks, off, off + len);
	CFS_ASSERT(cfs_builder_ok(&b) == 0);
	send.body_len = (uint32_t)b.len;
	cfs_reactor_count(op->job.reactor, CFS_COUNT_BYTES_OUT, len);
	cfs_hdr_init_reply(&send.hdr, &op->hdr, 0);
	cfs_caller_send(op->caller, &send);
}

static void reply(struct object_op *op, const struct blocks *blocks, void (*sent)(void *op))
{
	struct blocks masked = { .off = blocks->off,
				 .len = blocks->len,
				 .obj_len = blocks->obj_len };

	if (!op->visible.len) {
		reply_plain(op, blocks, sent);
		return;
	}
	masked.data = op->masked = malloc(blocks->len);
	if (op->masked)
		cfs_pack_mask(op, blocks->data, blocks->off, blocks->len, op->masked);
	else
		cfs_object_op_reply(op, ENOMEM, NULL, 0);
	reply_plain(op, &masked, sent);
}

static void own_buffer_sent(void *op)
{
	cfs_job_free(&((struct object_op *)op)->job);
}

static void store_buffer_released(struct cfs_request *r)
{
	cfs_job_free(&op_of(r)->job);
}

static void store_buffer_sent(void *op)
{
	cfs_request_release(&((struct object_op *)op)->request, store_buffer_released);
}

static void read_store(struct object_op *op);

static void staged_done(struct cfs_request *r)
{
	struct object_op *op = op_of(r);
	const struct blocks blocks = {
		.data = op->buffer, .crcs = op->crcs, .len = r->staged.len, .obj_len = r->staged.len
	};

	if (r->status && op->target) {
		/* Clients repeat the request after GRACE; after NOOBJECT they report a loss. */
		if (r->status != CFS_E_NOOBJECT)
			op->miss_status = r->status;
		read_store(op);
	} else if (r->status || cfs_le32_to_cpu(op->read.off) >= blocks.len) {
		cfs_object_op_end(op, r->status ? r->status : EINVAL);
	} else {
		op->crcs[0] = cfs_crc32c(0, blocks.data, blocks.len);
		reply(op, &blocks, own_buffer_sent);
	}
}

static void read_staged(struct object_op *op)
{
	op->buffer = malloc(CFS_STAGE_LARGE_MAX);
	if (!op->buffer) {
		cfs_object_op_end(op, ENOMEM);
		return;
	}
	op->request = (struct cfs_request){ .type = CFS_REQUEST_STAGED,
					    .done = staged_done,
					    .staged = { .query = { .oid = op->read.oid,
								   .ask_leader = op->target },
							.data = op->buffer } };
	cfs_request_submit(op->job.reactor, &op->request);
}

static bool may_be_staged(const struct object_op *op)
{
	return cfs_pg_pool(cfs_oid_pg(&op->read.oid)) == CFS_POOL_REPLICATED &&
	       cfs_le32_to_cpu(op->read.off) < CFS_STAGE_LARGE_MAX;
}

/* A previous holder that is down may have the object, so it must not be reported as missing. */
static uint32_t miss_status(int err)
{
	if (err == -ENODEV)
		return ENODEV;
	if (err && err != -ENOENT && err != -EBADMSG && err != -EINVAL && err != -EIO)
		return CFS_E_GRACE;
	return CFS_E_NOOBJECT;
}

static void previous_done(struct cfs_fetch *f, int err)
{
	struct object_op *op = cfs_container_of(f, struct read_through, fetch)->op;
	const struct blocks blocks = { .data = f->data,
				       .crcs = f->crcs,
				       .off = f->ret_off,
				       .len = f->ret_len,
				       .obj_len = f->obj_len };

	if (!err && f->off < f->obj_len) {
		reply(op, &blocks, own_buffer_sent);
		return;
	}
	op->miss_status = op->through->stale_map ? CFS_E_GRACE : miss_status(err);
	if (may_be_staged(op))
		read_staged(op);
	else
		read_store(op);
}

static void read_previous(struct object_op *op)
{
	op->through = malloc(sizeof(*op->through));
	if (!op->through) {
		cfs_object_op_end(op, ENOMEM);
		return;
	}
	op->through->op = op;
	op->through->stale_map =
		cfs_le64_to_cpu(op->hdr.map_epoch) > atomic_load(&op->job.reactor->service->epoch);
	op->through->fetch = (struct cfs_fetch){ .oid = op->read.oid,
						 .off = cfs_le32_to_cpu(op->read.off),
						 .len = cfs_le32_to_cpu(op->read.len),
						 .except = op->target,
						 .only_previous = true,
						 .done = previous_done };
	cfs_fetch(op->job.reactor, &op->through->fetch);
}

static void reply_waiting(struct object_op *op)
{
	const struct cfs_obj_read_waiting waiting = { 0 };

	cfs_object_op_reply(op, CFS_E_GRACE, &waiting, sizeof(waiting));
	cfs_job_free(&op->job);
}

/* After the last source has failed. Without this, a clean group is counted only twice a day. */
static void end_unread(struct object_op *op, uint32_t status)
{
	if (status == CFS_E_NOOBJECT && op->target && !op->caller->is_server)
		cfs_damage_note_miss(&op->target->damage, cfs_reactor_map(op->job.reactor),
				     &op->read.oid);
	cfs_object_op_end(op, status);
}

static void blob_done(struct cfs_request *r)
{
	struct object_op *op = op_of(r);
	const struct cfs_recall_query *q = &r->recall;
	const struct blocks blocks = { .data = q->data,
				       .crcs = op->crcs,
				       .off = q->ret_off,
				       .len = q->ret_len,
				       .obj_len = q->obj_len };

	if (r->status == EINPROGRESS) {
		reply_waiting(op);
		return;
	}
	if (r->status) {
		end_unread(op, op->miss_status == CFS_E_NOOBJECT ? r->status : op->miss_status);
		return;
	}
	cfs_payload_crcs(blocks.data, blocks.len, op->crcs);
	reply(op, &blocks, own_buffer_sent);
}

static void read_blob(struct object_op *op, uint32_t miss_status)
{
	if (op->read_flags & CFS_OBJ_READ_DIRECT || op->read.oid.owner == CFS_OID_OWNER_META) {
		cfs_object_op_end(op, miss_status);
		return;
	}
	op->miss_status = miss_status;
	op->request = (struct cfs_request){ .type = CFS_REQUEST_RECALL,
					    .done = blob_done,
					    .recall = { .oid = op->read.oid,
							.off = cfs_le32_to_cpu(op->read.off),
							.len = cfs_le32_to_cpu(op->read.len),
							.pos = op->pos,
							.place = op->place,
							.flags = op->read_flags & BLOB_FLAGS } };
	cfs_request_submit(op->job.reactor, &op->request);
}

static void note_heat(const struct object_op *op)
{
	const struct cfs_reactor *r = op->job.reactor;
	const struct cfs_oid oid = cfs_oid_object(&op->read.oid);

	if (!op->caller->is_server)
		cfs_heat_note(r->service->heat, &oid, cfs_clock_boot_ns(r->clock));
}

static void store_done(struct cfs_request *r)
{
	struct object_op *op = op_of(r);
	const struct blocks blocks = { r->read.data,	r->read.crcs,	 r->read.ret_off,
				       r->read.ret_len, r->read.obj_len, r->read.unchecked,
				       r->read.seed };
	/* A power cut may have interrupted a destage or a backfill, whose source still exists. */
	const bool is_missing =
		r->status == CFS_E_NOOBJECT || (r->status == CFS_E_CORRUPT && r->read.torn);

	if (!r->status) {
		note_heat(op);
		reply(op, &blocks, store_buffer_sent);
	} else if (is_missing && !op->miss_status) {
		read_previous(op);
	} else if (is_missing && op->miss_status != CFS_E_NOOBJECT) {
		read_blob(op, op->miss_status); /* some source could not be asked */
	} else if (is_missing || r->status == CFS_E_CORRUPT || r->status == EIO) {
		read_blob(op, r->status);
	} else {
		cfs_object_op_end(op, r->status);
	}
}

/* A session may have many connections. Servers have no session. */
static uint64_t client_of(const struct object_op *op)
{
	return op->hdr.session ? cfs_le64_to_cpu(op->hdr.session) : (uintptr_t)op->caller;
}

static void read_store(struct object_op *op)
{
	op->request = (struct cfs_request){
		.type = CFS_REQUEST_READ,
		.target = op->target,
		.done = store_done,
		.read = { .oid = op->read.oid,
			  .client = client_of(op),
			  .off = cfs_le32_to_cpu(op->read.off),
			  .len = cfs_le32_to_cpu(op->read.len),
			  .unchecked = op->read_flags & CFS_OBJ_READ_UNCHECKED,
			  .narrow = op->read_flags & CFS_OBJ_READ_EXACT &&
				    cfs_le32_to_cpu(op->read.len) < CFS_CRC_BLOCK }
	};
	cfs_request_submit(op->job.reactor, &op->request);
}

static void member_done(struct cfs_copy_read *read, int err, const uint8_t *data)
{
	struct object_op *op = cfs_container_of(read, struct object_op, member_read);
	struct blocks blocks = { .off = 0 };

	if (!err)
		blocks.data = op->masked = cfs_pack_masked_parity(op, data, &blocks.obj_len);
	blocks.len = blocks.obj_len;
	if (err)
		cfs_object_op_end(op, err == -EBADMSG ? CFS_E_CORRUPT : miss_status(err));
	else if (cfs_le32_to_cpu(op->read.off) >= blocks.len)
		cfs_object_op_end(op, blocks.data ? EINVAL : ENOMEM);
	else
		reply_plain(op, &blocks, own_buffer_sent);
}

/* The stored parity would reveal other files, so it is computed from the visible member. */
static void read_masked_parity(struct object_op *op)
{
	op->member_read = (struct cfs_copy_read){ .oid = cfs_oid_object(&op->read.oid),
						  .obj_len = cfs_le32_to_cpu(op->visible.obj_len),
						  .off = cfs_le32_to_cpu(op->visible.off),
						  .len = cfs_le32_to_cpu(op->visible.len),
						  .done = member_done };
	cfs_copy_read(op->job.reactor, &op->member_read);
}

static void backfill_due(struct cfs_task *task)
{
	read_store(cfs_container_of(task, struct object_op, backfill));
}

static uint32_t read_for_pull(struct object_op *op)
{
	if (cfs_backfill_prepare(op->job.reactor, op->target, &op->read.oid, &op->backfill,
				 backfill_due) > CFS_PULL_READ_WAIT_MAX_NS)
		return EBUSY;
	cfs_task_run(&op->backfill, 0, cfs_le32_to_cpu(op->read.len) / CFS_DRIVE_READS_PER_WRITE);
	return 0;
}

bool cfs_object_read_decode(struct cfs_cursor *c, struct object_read *ret_read)
{
	*ret_read = (struct object_read){ 0 };
	cfs_take_struct(c, &ret_read->req);
	if (c->left)
		cfs_take_struct(c, &ret_read->opts);
	if (cfs_le32_to_cpu(ret_read->opts.flags) & CFS_OBJ_READ_FILE)
		cfs_take_struct(c, &ret_read->pos);
	if (cfs_le32_to_cpu(ret_read->opts.flags) & CFS_OBJ_READ_PLACED)
		cfs_take_struct(c, &ret_read->place);
	return !cfs_cursor_end(c) && !(cfs_le32_to_cpu(ret_read->opts.flags) & ~READ_FLAGS);
}

uint32_t cfs_serve_read(struct object_op *op, struct cfs_cursor *c)
{
	struct object_read read;
	uint32_t status = 0;

	if (!cfs_object_read_decode(c, &read))
		return CFS_E_PROTO;
	op->read = read.req;
	op->read_flags = cfs_le32_to_cpu(read.opts.flags);
	if (op->visible.len) /* The client cannot verify masked bytes. */
		op->read_flags &= ~CFS_OBJ_READ_UNCHECKED;
	op->pos = read.pos;
	op->place = read.place;
	if (op->read_flags & BLOB_FLAGS && !op->caller->is_server)
		return CFS_E_PROTO;
	if (!(op->read_flags & (CFS_OBJ_READ_STAGED | CFS_OBJ_READ_BLOB)))
		status = cfs_object_op_target(op, op->read.target);
	if (status)
		return status;
	if (!op->read.len ||
	    (uint64_t)cfs_le32_to_cpu(op->read.off) + cfs_le32_to_cpu(op->read.len) >
		    CFS_OBJECT_MAX)
		return CFS_E_PROTO;
	if (op->read_flags & CFS_OBJ_READ_DIRECT || op->read.oid.owner == CFS_OID_OWNER_META)
		op->miss_status = CFS_E_NOOBJECT;
	cfs_reactor_count(op->job.reactor, CFS_COUNT_READS, 1);
	if (op->target && op->caller->is_server && op->hdr.map_epoch &&
	    op->read_flags == CFS_OBJ_READ_DIRECT)
		return read_for_pull(op);
	if (op->visible.len && cfs_pack_is_parity(&op->read.oid))
		read_masked_parity(op);
	else if (op->target)
		read_store(op);
	else if (op->read_flags & CFS_OBJ_READ_BLOB)
		read_blob(op, CFS_E_NOOBJECT);
	else
		read_staged(op);
	return 0;
}
