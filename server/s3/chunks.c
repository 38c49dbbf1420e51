// SPDX-License-Identifier: MIT
/* chunks.c - see chunks.h. */
#include "server/s3/chunks.h"

#include "server/s3/names.h"
#include "server/s3/read_failures.h"
#include "server/store/codec.h"

#include <errno.h>
#include <stdlib.h>

#define CHUNKS_MAX 4096u
#define LOADING_MAX 256u
#define SMALL_BYTES (256u << 10)
#define SCATTERED_MAX 3u /* chunks of one object, after which all of it is fetched */
#define RETRY_MS 5000u /* below the deadline of a request that was passed on */

struct chunk {
	struct cfs_list same_hash, lru; /* lru: unless it is loading */
	struct cfs_tier_object object;
	uint32_t off, len;
	uint64_t unread; /* a bit for each block of the object */
	bool loading;
	struct cfs_list readers;
	size_t got;
	uint8_t bytes[];
};

struct load {
	struct cfs_job job;
	struct cfs_chunks *chunks;
	struct chunk *chunk;
	uint64_t start_ns;
	struct cfs_bucket_req req;
};

struct cfs_chunks {
	struct cfs_reactor *reactor;
	struct cfs_bucket *bucket;
	uint64_t max_bytes, bytes, loading_bytes;
	unsigned count, loading;
	struct cfs_read_failures failures;
	struct cfs_list lru, table[CHUNKS_MAX];
};

struct cfs_chunks *cfs_chunks_new(struct cfs_reactor *reactor, struct cfs_bucket *bucket,
				  uint64_t max_bytes)
{
	struct cfs_chunks *chunks = calloc(1, sizeof(*chunks));

	if (!chunks)
		return NULL;
	chunks->reactor = reactor;
	chunks->bucket = bucket;
	chunks->max_bytes = max_bytes;
	cfs_list_init(&chunks->lru);
	for (unsigned i = 0; i < CHUNKS_MAX; i++)
		cfs_list_init(&chunks->table[i]);
	return chunks;
}

static void drop(struct cfs_chunks *chunks, struct chunk *c)
{
	cfs_list_del(&c->same_hash);
	cfs_list_del(&c->lru);
	chunks->bytes -= cfs_blob_stored_bytes(c->len);
	chunks->count--;
	free(c);
}

void cfs_chunks_free(struct cfs_chunks *chunks)
{
	struct cfs_list *pos, *next;

	for (unsigned i = 0; chunks && i < CHUNKS_MAX; i++)
		cfs_list_for_each_safe(pos, next, &chunks->table[i])
			free(cfs_list_entry(pos, struct chunk, same_hash));
	free(chunks);
}

/* The object's first chunk after @prev, or NULL. */
static struct chunk *next_of(const struct cfs_chunks *chunks, const struct cfs_oid *oid,
			     const struct chunk *prev)
{
	const struct cfs_list *head = &chunks->table[cfs_oid_hash(oid) % CHUNKS_MAX];

	for (struct cfs_list *pos = prev ? prev->same_hash.next : head->next; pos != head;
	     pos = pos->next) {
		struct chunk *c = cfs_list_entry(pos, struct chunk, same_hash);

		if (cfs_oid_eq(&c->object.oid, oid))
			return c;
	}
	return NULL;
}

bool cfs_chunks_locate(const struct cfs_chunks *chunks, const struct cfs_oid *oid,
		       struct cfs_tier_object *ret)
{
	const struct chunk *c = next_of(chunks, oid, NULL);

	if (c)
		*ret = c->object;
	return c;
}

static struct chunk *find(const struct cfs_chunks *chunks, const struct cfs_tier_object *object,
			  uint32_t off, uint32_t len)
{
	struct chunk *c = NULL;

	while ((c = next_of(chunks, &object->oid, c)))
		if (c->object.blob == object->blob && c->off <= off && off + len <= c->off + c->len)
			break;
	return c;
}

static uint64_t block_mask(uint32_t off, uint32_t len)
{
	return (UINT64_MAX << (off / CFS_CRC_BLOCK)) &
	       (UINT64_MAX >> (CFS_OBJECT_CRCS - 1 - (off + len - 1) / CFS_CRC_BLOCK));
}

static int copy_out(struct chunk *c, const struct cfs_chunk_read *read)
{
	const struct cfs_blob_span span = { c->object.oid, c->object.len, c->off, c->bytes,
					    c->got };

	c->unread &= ~block_mask(read->off, read->len);
	return cfs_blob_get_range(&span, read->off, read->len, read->to);
}

static void keep_or_drop(struct cfs_chunks *chunks, struct chunk *c, bool failed)
{
	if (failed || (!c->unread && c->len > SMALL_BYTES)) {
		drop(chunks, c);
		return;
	}
	cfs_list_del(&c->lru);
	cfs_list_add_tail(&chunks->lru, &c->lru);
}

static uint64_t now_ns(const struct cfs_chunks *chunks)
{
	return cfs_clock_boot_ns(cfs_reactor_clock(chunks->reactor));
}

static int load_result(struct cfs_chunks *chunks, const struct load *load)
{
	const struct cfs_bucket_req *req = &load->req;
	const uint64_t blob = load->chunk->object.blob;

	if (!req->rc || req->rc == -ENOENT || req->rc == -ERANGE) {
		cfs_read_failures_clear(&chunks->failures, blob);
		return req->rc ? -EBADMSG : 0;
	}
	if (req->rc != -ECANCELED && cfs_read_failures_add(&chunks->failures, blob, req->why,
							   load->start_ns, now_ns(chunks)))
		return -EIO;
	return -EAGAIN;
}

bool cfs_chunks_failing(const struct cfs_chunks *chunks)
{
	return cfs_read_failures_recent(&chunks->failures, now_ns(chunks));
}

bool cfs_chunks_failure(struct cfs_chunks *chunks, uint64_t at_ns, char ret_why[CFS_BUCKET_WHY_MAX])
{
	return cfs_read_failures_cause(&chunks->failures, at_ns, ret_why);
}

/* Readers are told last, because they may start reads that displace the chunk. */
static void loaded(struct cfs_bucket_req *req)
{
	struct load *load = cfs_container_of(req, struct load, req);
	struct cfs_chunks *chunks = load->chunks;
	struct chunk *c = load->chunk;
	const int err = load_result(chunks, load);
	struct cfs_list good = CFS_LIST_INIT(good), bad = CFS_LIST_INIT(bad), *pos, *next;

	c->loading = false;
	c->got = err ? 0 : req->get.got;
	chunks->loading--;
	chunks->loading_bytes -= c->len;
	cfs_list_for_each_safe(pos, next, &c->readers) {
		const struct cfs_chunk_read *read =
			cfs_list_entry(pos, struct cfs_chunk_read, link);

		cfs_list_del(pos);
		cfs_list_add_tail(err || copy_out(c, read) ? &bad : &good, pos);
	}
	keep_or_drop(chunks, c, err || !cfs_list_empty(&bad));
	cfs_list_for_each_safe(pos, next, &good) {
		struct cfs_chunk_read *read = cfs_list_entry(pos, struct cfs_chunk_read, link);

		read->done(read, 0);
	}
	cfs_list_for_each_safe(pos, next, &bad) {
		struct cfs_chunk_read *read = cfs_list_entry(pos, struct cfs_chunk_read, link);

		read->done(read, err ? err : -EBADMSG);
	}
	cfs_job_free(&load->job);
}

static bool make_room(struct cfs_chunks *chunks, uint32_t bytes)
{
	struct cfs_list *pos, *next;

	cfs_list_for_each_safe(pos, next, &chunks->lru) {
		if (chunks->bytes + bytes <= chunks->max_bytes && chunks->count < CHUNKS_MAX)
			break;
		drop(chunks, cfs_list_entry(pos, struct chunk, lru));
	}
	return chunks->bytes + bytes <= chunks->max_bytes && chunks->loading < LOADING_MAX;
}

/* NULL if there is no room now. */
static struct chunk *start_load(struct cfs_chunks *chunks, const struct cfs_tier_object *object,
				uint32_t off, uint32_t len)
{
	const uint32_t bytes = cfs_blob_stored_bytes(len);
	char scope[CFS_BUCKET_SCOPE_MAX];
	struct chunk *c = make_room(chunks, bytes) ? malloc(sizeof(*c) + bytes) : NULL;
	struct load *load = c ? cfs_job_new(chunks->reactor, sizeof(*load), NULL) : NULL;

	if (!load) {
		free(c);
		return NULL;
	}
	*c = (struct chunk){ .object = *object,
			     .off = off,
			     .len = len,
			     .unread = block_mask(off, len),
			     .loading = true };
	cfs_list_init(&c->lru);
	cfs_list_init(&c->readers);
	cfs_list_add_head(&chunks->table[cfs_oid_hash(&object->oid) % CHUNKS_MAX], &c->same_hash);
	chunks->bytes += bytes;
	chunks->count++;
	chunks->loading_bytes += len;
	chunks->loading++;
	load->chunks = chunks;
	load->chunk = c;
	load->start_ns = now_ns(chunks);
	load->req = (struct cfs_bucket_req){ .verb = CFS_BUCKET_GET,
					     .get = { .buf = c->bytes,
						      .offset = (uint64_t)object->offset +
								cfs_blob_stored_bytes(off),
						      .len = bytes },
					     .retry_ms = RETRY_MS,
					     .urgent = true,
					     .reply_to = cfs_reactor_clock(chunks->reactor),
					     .done = loaded };
	cfs_s3_key(load->req.key, CFS_S3_BLOB, object->blob, 0);
	cfs_s3_scope(scope,
		     (struct cfs_shard_ref){ cfs_shard_of(cfs_le64_to_cpu(object->oid.owner)),
					     object->life });
	cfs_bucket_submit_in(chunks->bucket, scope, &load->req);
	return c;
}

/* A small read fetches only its blocks, until others of the object suggest that more will come. */
static bool wants_whole(const struct cfs_chunks *chunks, const struct cfs_chunk_read *read)
{
	const struct chunk *c = NULL;
	unsigned others = 0;

	while ((c = next_of(chunks, &read->object.oid, c)))
		if (++others == SCATTERED_MAX ||
		    (read->off >= c->off && read->off <= c->off + c->len))
			return true;
	return read->whole || read->object.len <= SMALL_BYTES;
}

void cfs_chunks_read(struct cfs_chunks *chunks, struct cfs_chunk_read *read)
{
	const struct cfs_tier_object *object = &read->object;
	const uint32_t off = (uint32_t)cfs_align_down(read->off, CFS_CRC_BLOCK);
	const uint32_t end =
		cfs_min((uint32_t)cfs_align_up(read->off + read->len, CFS_CRC_BLOCK), object->len);
	struct chunk *c = find(chunks, object, read->off, read->len);
	int err;

	if ((!c || c->loading) &&
	    cfs_read_failures_refuse(&chunks->failures, object->blob, now_ns(chunks))) {
		read->done(read, -EIO);
		return;
	}
	if (!c)
		c = wants_whole(chunks, read) ? start_load(chunks, object, 0, object->len) :
						start_load(chunks, object, off, end - off);
	if (c && c->loading) {
		cfs_list_add_tail(&c->readers, &read->link);
		return;
	}
	err = c ? copy_out(c, read) : -EAGAIN;
	if (c)
		keep_or_drop(chunks, c, err);
	read->done(read, err);
}

void cfs_chunks_prefetch(struct cfs_chunks *chunks, const struct cfs_tier_object *object)
{
	if (chunks->loading_bytes + object->len <= chunks->max_bytes / 2 &&
	    chunks->loading < LOADING_MAX / 2 && !find(chunks, object, 0, object->len))
		start_load(chunks, object, 0, object->len);
}
