// SPDX-License-Identifier: MIT
/*
 * bucket.c - see bucket.h. Each request becomes an operation on the clock's thread, with a second
 * request to the store. Callers bound the number of requests.
 */
#include "server/s3/crypt/bucket.h"

#include "base/list.h"
#include "s3/client.h"
#include "s3/failure.h"
#include "server/s3/crypt/data_key.h"

#include <errno.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define CHECK_NS (60 * CFS_NSEC_PER_SEC)
#define RECHECK_NS (5 * CFS_NSEC_PER_SEC) /* while something is wrong */
#define CHECK_RETRY_MS 3000u
#define INLINE_BYTES (256 * CFS_KIB) /* about 0.1 ms; more goes to a helper thread */
#define OFFLOADS_MAX 32u /* half of the clock's queue, which the S3 client needs too */

struct crypt_bucket {
	struct cfs_bucket bucket;
	struct cfs_data_key key;
	struct cfs_list waiting, checking, running; /* for the next check; for this one; the rest */
	bool check_runs;
	unsigned offloads;
	struct cfs_mail start;
	struct cfs_timer timer;

	/* for all threads */
	atomic_bool is_plain;
	pthread_mutex_t lock;
	char warning[CFS_KEY_WHY_MAX];
	struct cfs_envelope data_key;
};

struct operation {
	struct cfs_list link;
	struct crypt_bucket *bucket;
	struct cfs_bucket_req *outer, inner;
	struct cfs_cipher_key key;
	struct iovec stored; /* the ciphertext */
	void *allocated; /* its buffer, unless the caller's is padded */
	bool rechecked, offloaded;
	int result; /* of the cipher */
};

static struct crypt_bucket *bucket_of(const struct cfs_bucket *bucket)
{
	return cfs_container_of(bucket, struct crypt_bucket, bucket);
}

static bool is_owner(const struct cfs_bucket_req *req)
{
	return !strcmp(req->key, CFS_S3_OWNER_KEY);
}

static void move_to(struct cfs_list *list, struct operation *op)
{
	cfs_list_del(&op->link);
	cfs_list_add_tail(list, &op->link);
}

static void free_operation(struct operation *op)
{
	cfs_list_del(&op->link);
	explicit_bzero(&op->key, sizeof(op->key));
	free(op->allocated);
	free(op);
}

static void deliver(struct cfs_mail *mail)
{
	struct cfs_bucket_req *req = cfs_container_of(mail, struct cfs_bucket_req, mail);

	req->done(req);
}

static void reply(struct cfs_bucket_req *req)
{
	req->mail.fn = deliver;
	cfs_clock_post(req->reply_to, &req->mail);
}

static void complete(struct operation *op, const struct cfs_bucket_req *result)
{
	struct cfs_bucket_req *req = op->outer;

	req->rc = result->rc;
	req->space = result->space;
	req->deferred = result->deferred;
	memcpy(req->why, result->why, sizeof(req->why));
	reply(req);
	free_operation(op);
}

static void fail(struct operation *op, int rc, const char *why)
{
	cfs_s3_fail(&op->inner, rc, "%s", why);
	complete(op, &op->inner);
}

/* An operation relies only on a check that has begun after it. */
static void start_check(struct crypt_bucket *b)
{
	uint32_t retry_ms = cfs_list_empty(&b->waiting) ? CHECK_RETRY_MS : UINT32_MAX;
	const struct cfs_envelope *offered = NULL;
	bool claiming = false;

	if (b->check_runs)
		return;
	while (!cfs_list_empty(&b->waiting)) {
		struct operation *op = cfs_list_first(&b->waiting, struct operation, link);

		claiming |= op->outer->verb == CFS_BUCKET_PUT && is_owner(op->outer);
		offered = op->outer->data_key ?: offered;
		retry_ms = cfs_min(retry_ms, op->outer->retry_ms);
		move_to(&b->checking, op);
	}
	b->check_runs = true;
	cfs_data_key_check(&b->key, claiming, offered, retry_ms);
}

static void await_check(struct operation *op)
{
	move_to(&op->bucket->waiting, op);
	start_check(op->bucket);
}

/* A mismatch counts as damage only if the data key is then found to be the prefix's. */
static void complete_read(struct operation *op, bool matches_key)
{
	if (matches_key || op->rechecked) {
		complete(op, &op->inner);
		return;
	}
	op->rechecked = true;
	await_check(op);
}

/* ---- the cipher ---- */

static void run_cipher(void *arg)
{
	struct operation *op = arg;
	const struct cfs_bucket_req *req = op->outer;
	struct cfs_frames range = { .key = &op->key, .name = req->key };

	if (req->verb == CFS_BUCKET_PUT) {
		range.object_bytes = range.len = req->put.iov->iov_len;
		op->result =
			cfs_frames_encrypt(&range, req->put.iov->iov_base, op->stored.iov_base);
		CFS_ASSERT(!op->result || !req->padded); /* a retry would store a mangled body */
	} else {
		range.object_bytes = req->get.size;
		range.offset = req->get.offset;
		range.len = req->get.got;
		op->result = cfs_frames_decrypt(&range, op->stored.iov_base, req->get.buf);
	}
}

static void cipher_done(void *arg)
{
	struct operation *op = arg;

	op->bucket->offloads -= op->offloaded;
	if (op->result < 0)
		fail(op, -EIO, "GnuTLS cannot run AES-256-GCM");
	else if (op->inner.verb == CFS_BUCKET_PUT)
		cfs_bucket_submit(op->bucket->key.p.store, &op->inner);
	else
		complete_read(op, !op->result);
}

static void start_cipher(struct operation *op)
{
	struct crypt_bucket *b = op->bucket;
	struct cfs_clock *clock = b->key.p.clock;

	op->result = -ECANCELED;
	op->offloaded = op->stored.iov_len > INLINE_BYTES && b->offloads < OFFLOADS_MAX &&
			!clock->ops->offload(clock, run_cipher, cipher_done, op);
	b->offloads += op->offloaded;
	if (!op->offloaded) {
		run_cipher(op);
		cipher_done(op);
	}
}

/* ---- the store's replies ---- */

static void take_owner(struct operation *op)
{
	const bool marked = cfs_owner_is_marked(&op->inner, op->key.id);
	struct cfs_bucket_req *req = op->outer;

	/* Any other owner reads as an empty one, which names no cluster. */
	req->get.size = marked ? CFS_S3_OWNER_BYTES : 0;
	req->get.got = cfs_min(req->get.len, (size_t)req->get.size);
	memcpy(req->get.buf, op->stored.iov_base, req->get.got);
	complete_read(op, marked);
}

static void take_frames(struct operation *op)
{
	struct cfs_bucket_req *req = op->outer;

	req->get.size = cfs_frames_plain_bytes(op->inner.get.size);
	if (req->get.offset >= req->get.size) {
		fail(op, -ERANGE, "the object ends before the range");
		return;
	}
	req->get.got = cfs_min((uint64_t)req->get.len, req->get.size - req->get.offset);
	start_cipher(op);
}

/* The caller repeats a failed PUT with the same buffer. It takes about 20 ms for a full blob. */
static void restore_body(const struct operation *op)
{
	const struct iovec *body = op->outer->put.iov;
	const struct cfs_frames range = { &op->key, op->inner.key, body->iov_len,
					  .len = body->iov_len };
	const int rejected = cfs_frames_decrypt(&range, body->iov_base, body->iov_base);

	CFS_ASSERT(!rejected);
}

static void store_replied(struct cfs_bucket_req *inner)
{
	struct operation *op = cfs_container_of(inner, struct operation, inner);

	if (!inner->rc && inner->verb == CFS_BUCKET_GET) {
		(is_owner(inner) ? take_owner : take_frames)(op);
		return;
	}
	if (!inner->rc && inner->verb == CFS_BUCKET_LIST) {
		struct cfs_bucket_entry *entries = inner->list.entries;

		op->outer->list = inner->list;
		for (unsigned i = 0; i < inner->list.count; i++)
			entries[i].size = cfs_frames_plain_bytes(entries[i].size);
	}
	if (inner->rc && inner->verb == CFS_BUCKET_PUT && inner->padded)
		restore_body(op);
	complete(op, inner);
}

/* ---- requests ---- */

static bool choose_buffer(struct operation *op, void *callers, size_t len)
{
	if (!op->outer->padded && !op->allocated)
		op->allocated = malloc(len + 1);
	op->stored = (struct iovec){ op->outer->padded ? callers : op->allocated, len };
	if (op->stored.iov_base)
		return true;
	fail(op, -EIO, "out of memory");
	return false;
}

static void start_put(struct operation *op)
{
	const struct iovec *body = op->outer->put.iov;

	CFS_ASSERT(op->outer->put.iovcnt == 1);
	op->inner.put.iov = &op->stored;
	if (op->bucket->key.state != CFS_PREFIX_UNLOCKED) {
		fail(op, -EACCES, "the prefix has no data key yet");
	} else if (!is_owner(op->outer)) {
		if (choose_buffer(op, body->iov_base, cfs_frames_stored_bytes(body->iov_len)))
			start_cipher(op);
	} else if (choose_buffer(op, body->iov_base, CFS_MARKED_OWNER_BYTES)) {
		snprintf(op->stored.iov_base, CFS_MARKED_OWNER_BYTES + 1,
			 "%.*s" CFS_OWNER_MARK "%s\n", (int)CFS_S3_OWNER_BYTES,
			 (const char *)body->iov_base, op->key.id);
		cfs_bucket_submit(op->bucket->key.p.store, &op->inner);
	}
}

static void start_get(struct operation *op)
{
	struct cfs_bucket_req *inner = &op->inner;
	const uint64_t first = inner->get.offset / CFS_FRAME_PAYLOAD;
	const uint64_t last = (inner->get.offset + inner->get.len - 1) / CFS_FRAME_PAYLOAD;

	if (!choose_buffer(op, inner->get.buf, (last + 1 - first) * CFS_FRAME_BYTES))
		return;
	inner->get.buf = op->stored.iov_base;
	inner->get.offset = first * CFS_FRAME_BYTES;
	inner->get.len = op->stored.iov_len;
	cfs_bucket_submit(op->bucket->key.p.store, inner);
}

static void start_operation(struct operation *op)
{
	struct crypt_bucket *b = op->bucket;

	if (!b->key.p.key_file || op->outer->verb == CFS_BUCKET_DELETE) {
		cfs_bucket_submit(b->key.p.store, op->outer);
		free_operation(op);
		return;
	}
	move_to(&b->running, op);
	op->key = b->key.key;
	op->inner = *op->outer;
	op->inner.reply_to = b->key.p.clock;
	op->inner.done = store_replied;
	if (op->inner.verb == CFS_BUCKET_PUT)
		start_put(op);
	else if (op->inner.verb == CFS_BUCKET_GET)
		start_get(op);
	else
		cfs_bucket_submit(b->key.p.store, &op->inner);
}

static void key_checked(struct cfs_data_key *k)
{
	struct crypt_bucket *b = cfs_container_of(k, struct crypt_bucket, key);
	const bool settled = k->state == CFS_PREFIX_UNLOCKED && !k->warning[0];
	struct cfs_list *link, *next;

	pthread_mutex_lock(&b->lock);
	memcpy(b->warning, k->warning, sizeof(b->warning));
	b->data_key = k->state == CFS_PREFIX_UNLOCKED ? k->envelope : (struct cfs_envelope){ 0 };
	pthread_mutex_unlock(&b->lock);
	b->is_plain = k->state == CFS_PREFIX_PLAIN;
	cfs_list_for_each_safe(link, next, &b->checking) {
		struct operation *op = cfs_list_entry(link, struct operation, link);

		if (k->failure.rc)
			complete(op, &k->failure);
		else
			start_operation(op);
	}
	b->check_runs = false;
	if (!cfs_list_empty(&b->waiting))
		start_check(b);
	else if (k->p.is_server && k->p.key_file)
		cfs_timer_set(k->p.clock, &b->timer,
			      cfs_clock_boot_ns(k->p.clock) + (settled ? CHECK_NS : RECHECK_NS));
}

static void on_submitted(struct cfs_mail *mail)
{
	struct cfs_bucket_req *req = cfs_container_of(mail, struct cfs_bucket_req, mail);
	struct crypt_bucket *b = bucket_of(req->bucket);
	struct operation *op = malloc(sizeof(*op));
	/* The owner is missing, so the copies of the data key may be missing too. */
	const bool claims = req->verb == CFS_BUCKET_PUT && is_owner(req);

	if (!op) {
		cfs_s3_fail(req, -EIO, "out of memory");
		reply(req);
		return;
	}
	*op = (struct operation){ .link = CFS_LIST_INIT(op->link), .bucket = b, .outer = req };
	if (b->is_plain || (b->key.state == CFS_PREFIX_UNLOCKED && !claims))
		start_operation(op);
	else
		await_check(op);
}

/* Probes hold nothing of the file system, and test the store also before it has a data key. */
static void crypt_submit(struct cfs_bucket *bucket, struct cfs_bucket_req *req)
{
	const struct crypt_bucket *b = bucket_of(bucket);

	if (b->is_plain || !strncmp(req->key, "probe/", strlen("probe/"))) {
		cfs_bucket_submit(b->key.p.store, req);
		return;
	}
	req->bucket = bucket;
	req->mail.fn = on_submitted;
	cfs_clock_post(b->key.p.clock, &req->mail);
}

static void crypt_shutdown(struct cfs_bucket *bucket)
{
	struct cfs_bucket *store = bucket_of(bucket)->key.p.store;

	store->ops->shutdown(store);
}

static void crypt_stat(const struct cfs_bucket *bucket, struct cfs_bucket_stat *ret_stat)
{
	struct crypt_bucket *b = bucket_of(bucket);

	b->key.p.store->ops->stat(b->key.p.store, ret_stat);
	ret_stat->encrypted = b->key.p.key_file;
	pthread_mutex_lock(&b->lock);
	ret_stat->data_key = b->data_key;
	if (b->warning[0])
		snprintf(ret_stat->warning, sizeof(ret_stat->warning), "%s", b->warning);
	pthread_mutex_unlock(&b->lock);
}

/* ---- life cycle ---- */

static void on_timer(struct cfs_timer *timer)
{
	start_check(cfs_container_of(timer, struct crypt_bucket, timer));
}

static void on_start(struct cfs_mail *mail)
{
	start_check(cfs_container_of(mail, struct crypt_bucket, start));
}

struct cfs_bucket *cfs_crypt_bucket_new(const struct cfs_crypt_params *params)
{
	static const struct cfs_bucket_ops ops = { crypt_submit, crypt_shutdown, crypt_stat };
	struct crypt_bucket *b = malloc(sizeof(*b));

	if (!b)
		return NULL;
	*b = (struct crypt_bucket){ .bucket.ops = &ops,
				    .key = { .p = *params, .checked = key_checked },
				    .waiting = CFS_LIST_INIT(b->waiting),
				    .checking = CFS_LIST_INIT(b->checking),
				    .running = CFS_LIST_INIT(b->running),
				    .start.fn = on_start,
				    .timer.fn = on_timer,
				    .lock = PTHREAD_MUTEX_INITIALIZER };
	if (params->is_server && params->key_file)
		cfs_clock_post(params->clock, &b->start);
	return &b->bucket;
}

void cfs_crypt_bucket_free(struct cfs_bucket *bucket)
{
	struct crypt_bucket *b = bucket_of(bucket);
	struct cfs_list *const lists[] = { &b->waiting, &b->checking, &b->running };
	struct cfs_list *link, *next;

	for (size_t i = 0; i < CFS_ARRAY_SIZE(lists); i++)
		cfs_list_for_each_safe(link, next, lists[i])
			free_operation(cfs_list_entry(link, struct operation, link));
	cfs_key_reading_cancel(b->key.reading);
	explicit_bzero(&b->key, sizeof(b->key));
	free(b);
}

int cfs_crypt_bucket_open(const struct cfs_s3_options *options, const char *key_file,
			  bool is_server, char *err, size_t errlen, struct cfs_bucket **ret_bucket)
{
	struct cfs_crypt_params params = { .key_file = key_file, .is_server = is_server };
	const int rc = cfs_s3_client_open(options, &params.store, err, errlen);

	if (rc)
		return rc;
	params.clock = cfs_s3_client_clock(params.store);
	*ret_bucket = cfs_crypt_bucket_new(&params);
	if (*ret_bucket)
		return 0;
	cfs_s3_client_close(params.store);
	snprintf(err, errlen, "out of memory");
	return -ENOMEM;
}

void cfs_crypt_bucket_close(struct cfs_bucket *bucket)
{
	if (!bucket)
		return;
	atomic_store(&bucket_of(bucket)->key.closing, true);
	cfs_s3_client_close(bucket_of(bucket)->key.p.store);
	cfs_crypt_bucket_free(bucket);
}
