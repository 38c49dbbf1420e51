// SPDX-License-Identifier: MIT
/* pack.c - see pack.h. */
#include "server/s3/pack.h"

#include "server/s3/names.h"
#include "server/target/copies.h"

#include <errno.h>
#include <string.h>

#define LANES 4u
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
	uint32_t started, finished;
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

static void end_item(struct lane *lane, enum cfs_pack_result result)
{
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
	cfs_blob_put_object(lane->packer->pack->bytes + lane->item->offset, &r->oid, data, r->len);
	end_item(lane, CFS_PACK_OK);
}

static void start_item(struct packer *p, struct lane *lane)
{
	const struct cfs_tier_object *o = &p->pack->items[p->started].object;

	lane->packer = p;
	lane->item = &p->pack->items[p->started++];
	lane->from_flash = (struct cfs_copy_read){
		.oid = o->oid, .obj_len = o->len, .len = o->len, .done = flash_read
	};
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
		while (!lane->item && p->started < p->pack->count)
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
