// SPDX-License-Identifier: MIT
/* pack.c - see pack.h. */
#include "server/s3/pack.h"

#include "server/s3/names.h"
#include "server/target/copies.h"

#include <errno.h>
#include <string.h>

#define LANES 4u
#define GENTLE_BYTES (512u << 10) /* in flight from flash, unless it hurries */
#define RETRY_MS 5000u

struct lane {
	struct packer *packer;
	struct cfs_pack_item *item; /* NULL: idle */
	struct cfs_copy_read from_flash;
	struct cfs_bucket_req from_blob;
};

struct packer {
	struct cfs_job job;
	struct cfs_pack *pack;
	uint32_t started, finished, reading_bytes;
	bool advancing, store_failed;
	struct lane lanes[LANES];
};

static void replied(struct cfs_mail *mail)
{
	struct cfs_pack *pack = cfs_container_of(mail, struct cfs_pack, mail);

	pack->done(pack);
}

static void reply(struct cfs_pack *pack)
{
	for (uint32_t i = 0; i < pack->count; i++) {
		const struct cfs_pack_item *item = &pack->items[i];
		const bool ok = item->result == CFS_PACK_OK;
		const struct cfs_blob_entry entry = { item->object.oid,
						      cfs_cpu_to_le32(item->offset),
						      cfs_cpu_to_le32(ok ? item->object.len : 0) };

		cfs_blob_put_entry(pack->bytes, i, &entry);
		if (!ok)
			memset(pack->bytes + item->offset, 0,
			       cfs_blob_stored_bytes(item->object.len));
	}
	cfs_blob_put_head(pack->bytes, pack->id, pack->cluster, pack->count);
	pack->mail.fn = replied;
	cfs_clock_post(pack->reply_to, &pack->mail);
}

static void advance(struct packer *p);

/* Of one read from flash. */
static uint32_t piece_bytes(const struct cfs_pack *pack, const struct cfs_tier_object *o)
{
	if (cfs_is_evicted(o->residence))
		return 0;
	return pack->hurry ? o->len : cfs_min(o->len, GENTLE_BYTES);
}

static void end_item(struct lane *lane, enum cfs_pack_result result)
{
	lane->packer->reading_bytes -= piece_bytes(lane->packer->pack, &lane->item->object);
	lane->item->result = result;
	lane->item = NULL;
	lane->packer->finished++;
	advance(lane->packer);
}

static void blob_read(struct cfs_bucket_req *req)
{
	struct lane *lane = cfs_container_of(req, struct lane, from_blob);
	const struct cfs_tier_object *o = &lane->item->object;
	const struct cfs_blob_span span = { o->oid, o->len, 0, req->get.buf, req->get.got };

	if (req->rc && req->rc != -ENOENT && req->rc != -ERANGE) {
		lane->packer->store_failed = true;
		end_item(lane, CFS_PACK_UNREADABLE);
	} else if (req->rc || cfs_blob_get_range(&span, 0, o->len, NULL)) {
		end_item(lane, CFS_PACK_BAD_BLOB);
	} else {
		end_item(lane, CFS_PACK_OK);
	}
}

static void read_blob(struct lane *lane)
{
	const struct cfs_pack *pack = lane->packer->pack;
	const struct cfs_tier_object *o = &lane->item->object;

	if (!o->blob || lane->packer->store_failed) {
		end_item(lane, CFS_PACK_UNREADABLE);
		return;
	}
	lane->from_blob = (struct cfs_bucket_req){ .verb = CFS_BUCKET_GET,
						   .get = { .buf = pack->bytes + lane->item->offset,
							    .offset = o->offset,
							    .len = cfs_blob_stored_bytes(o->len) },
						   .retry_ms = RETRY_MS,
						   .reply_to = cfs_reactor_clock(pack->reactor),
						   .done = blob_read };
	cfs_s3_key(lane->from_blob.key, CFS_S3_BLOB, o->blob, 0);
	cfs_bucket_submit(pack->bucket, &lane->from_blob);
}

static void flash_read(struct cfs_copy_read *r, int err, const uint8_t *data)
{
	struct lane *lane = cfs_container_of(r, struct lane, from_flash);

	if (err) {
		read_blob(lane);
		return;
	}
	cfs_blob_put_blocks(lane->packer->pack->bytes + lane->item->offset, &r->oid, r->off, data,
			    r->len);
	r->off += r->len;
	r->len = cfs_min(r->len, r->obj_len - r->off);
	if (r->len)
		cfs_copy_read(lane->packer->job.reactor, r);
	else
		end_item(lane, CFS_PACK_OK);
}

static bool may_start(const struct packer *p)
{
	const struct cfs_pack *pack = p->pack;

	return p->started < pack->count &&
	       (pack->hurry ||
		p->reading_bytes + piece_bytes(pack, &pack->items[p->started].object) <=
			GENTLE_BYTES);
}

static void start_item(struct packer *p, struct lane *lane)
{
	const struct cfs_tier_object *o = &p->pack->items[p->started].object;

	lane->packer = p;
	lane->item = &p->pack->items[p->started++];
	lane->from_flash = (struct cfs_copy_read){
		.oid = o->oid, .obj_len = o->len, .len = piece_bytes(p->pack, o), .done = flash_read
	};
	p->reading_bytes += lane->from_flash.len;
	if (cfs_is_evicted(o->residence))
		read_blob(lane);
	else
		cfs_copy_read(p->job.reactor, &lane->from_flash);
}

/* A loop, since items may end before start_item() returns. */
static void advance(struct packer *p)
{
	if (p->advancing)
		return;
	p->advancing = true;
	for (struct lane *lane = p->lanes; lane < p->lanes + LANES; lane++)
		while (!lane->item && may_start(p))
			start_item(p, lane);
	p->advancing = false;
	if (p->finished < p->pack->count)
		return;
	reply(p->pack);
	cfs_job_free(&p->job);
}

static void start(struct cfs_mail *mail)
{
	struct cfs_pack *pack = cfs_container_of(mail, struct cfs_pack, mail);
	struct packer *p = cfs_job_new(pack->reactor, sizeof(*p), NULL);

	pack->size = cfs_blob_index_bytes(pack->count);
	for (struct cfs_pack_item *item = pack->items; item < pack->items + pack->count; item++) {
		item->offset = pack->size;
		item->result = CFS_PACK_UNREADABLE;
		pack->size += cfs_blob_stored_bytes(item->object.len);
	}
	if (!p) {
		reply(pack);
		return;
	}
	p->pack = pack;
	advance(p);
}

void cfs_pack_start(struct cfs_pack *pack)
{
	pack->mail.fn = start;
	cfs_clock_post(cfs_reactor_clock(pack->reactor), &pack->mail);
}
