// SPDX-License-Identifier: MIT
/*
 * client.c - see client.h. Queues requests, bounds their connections and retries them.
 *
 * A request becomes a job, which is hashed, waits for its turn (queue.h, pace.h), runs, and after a transient
 * failure backs off and waits again. Other threads only post mail and access the atomic fields.
 */
#include "s3/client.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "base/backoff.h"
#include "base/escape.h"
#include "base/list.h"
#include "base/obstacle.h"
#include "s3/failure.h"
#include "s3/multi.h"
#include "s3/names.h"
#include "s3/pace.h"
#include "s3/queue.h"
#include "s3/singles.h"
#include "s3/transfer.h"

#define NICENESS 10 /* transfers give way to metadata requests */
#define RING_ENTRIES 256u
#define BACKOFF_MIN_NS (50 * CFS_NSEC_PER_MSEC)
#define BACKOFF_MAX_NS (5 * CFS_NSEC_PER_SEC)
#define KEYS_POLL_NS (10 * CFS_NSEC_PER_MSEC) /* while a job waits for a refresh */
#define HASH_INLINE_BYTES (64 * CFS_KIB) /* larger bodies are hashed off the reactor */
#define HASH_JOBS 2u /* the reactor's helper threads */
#define NO_BATCH_NS (600 * CFS_NSEC_PER_SEC)
#define ATTEMPTS_MIN 3u
#define THROTTLED_NS (60 * CFS_NSEC_PER_SEC) /* of nothing but SlowDown, which is then a failure */
#define THROTTLED_BACKOFF_NS (400 * CFS_NSEC_PER_MSEC) /* at most: the shared rate does the rest */
#define THROTTLED_VOTES 3u /* more SlowDowns of one job alone may concern only its key */
#define URGENT_EXTRA_NS (25 * CFS_NSEC_PER_SEC) /* after the retry period, for those attempts */
#define STALL_BYTES_PER_S (16 * CFS_KIB) /* less counts as a stall */
#define STALL_S 2u /* of an urgent read, before it starts again; doubles */
#define STALLS_MAX 2u /* after that, the configured timeout applies */

struct usage {
	_Atomic uint64_t requests[CFS_BUCKET_VERBS], bytes_sent, bytes_received;
};

struct client {
	struct cfs_bucket bucket;
	struct cfs_s3_options options;
	struct cfs_s3_credentials *credentials;
	struct cfs_s3_keys keys; /* the reactor's copy */
	uint64_t generation; /* of the keys; 0: none yet */

	pthread_t thread;
	pthread_mutex_t lock; /* for the start and the end of the thread */
	pthread_cond_t started;
	pid_t tid; /* 0 until start_rc is valid */
	int start_rc;
	struct cfs_loop *loop;
	struct cfs_clock *clock;
	struct cfs_s3_multi multi;

	struct cfs_list unhashed, running, backing_off;
	struct cfs_s3_queue queue;
	struct cfs_s3_pace pace;
	struct cfs_timer pace_timer;
	unsigned n_jobs, n_hashing;
	uint64_t throttled_ns[CFS_BUCKET_VERBS]; /* the first SlowDown after the last success, or 0 */
	uint64_t last_serial, last_refused; /* of jobs; the latter is 0 after a success */
	struct cfs_mail shutdown_mail, close_mail;
	bool closing;
	uint64_t no_batch_until_ns; /* the store has refused DeleteObjects */
	enum cfs_s3_checksum checksum; /* of the last PUT that succeeded */

	atomic_bool shut_down, versioned;
	_Atomic uint64_t failures, throttled;
	struct usage purposes[CFS_BUCKET_PURPOSES];
};

struct job {
	struct cfs_list link;
	struct client *client;
	struct cfs_s3_transfer transfer;
	struct cfs_s3_line *line;
	uint64_t serial;
	uint64_t generation; /* of the keys in the last attempt */
	unsigned denials;
	uint64_t ticket, ticket_deadline_ns; /* of the refresh that it waits for */
	uint64_t queued_ns, started_ns, throttled_ns, deadline_ns, backoff_ns;
	struct cfs_timer timer, stall_timer;
	unsigned n_failures, n_throttled, n_stalls;
	unsigned keys_left; /* of a batch, when the attempt began */
	uint64_t received; /* by the attempt, when stall_timer was set */
};

static struct client *client_of(const struct cfs_bucket *bucket)
{
	return cfs_container_of(bucket, struct client, bucket);
}

static void deliver_reply(struct cfs_mail *mail)
{
	struct cfs_bucket_req *req = cfs_container_of(mail, struct cfs_bucket_req, mail);

	req->done(req);
}

static void post_reply(struct cfs_bucket_req *req)
{
	if (!req->rc)
		req->why[0] = 0;
	req->mail.fn = deliver_reply;
	cfs_clock_post(req->reply_to, &req->mail);
}

static void complete(struct job *job)
{
	struct cfs_bucket_req *req = job->transfer.req;

	cfs_list_del(&job->link);
	cfs_timer_cancel(job->client->clock, &job->timer);
	cfs_s3_transfer_fini(&job->transfer);
	job->client->n_jobs--;
	free(job);
	post_reply(req);
}

static void cancel(struct job *job)
{
	cfs_s3_fail(job->transfer.req, -ECANCELED, "the S3 client is shutting down");
	complete(job);
}

static struct job *take_first(struct cfs_list *list)
{
	struct job *job = cfs_list_first(list, struct job, link);

	cfs_list_del(&job->link);
	CFS_ASSERT(list->next != &job->link);
	return job;
}

static void on_denied(struct client *c, struct job *job);

static uint64_t update_keys(struct client *c)
{
	c->generation = cfs_s3_credentials_update(c->credentials, c->generation, &c->keys);
	return c->generation;
}

/* It must not outlast its retry period: the caller may lose its right to the prefix. */
static bool is_fenced_write(const struct cfs_bucket_req *req)
{
	return req->verb == CFS_BUCKET_DELETE ||
	       (req->verb == CFS_BUCKET_PUT && req->purpose == CFS_BUCKET_FOR_CONTROL);
}

static bool may_wait(const struct cfs_bucket_req *req)
{
	return req->retry_ms && !is_fenced_write(req);
}

static bool is_repeatable_read(const struct cfs_bucket_req *req)
{
	return req->retry_ms && (req->verb == CFS_BUCKET_GET || req->verb == CFS_BUCKET_LIST);
}

static void watch_for_stall(struct client *c, struct job *job)
{
	const uint64_t stall_s = STALL_S << job->n_stalls;

	if (!job->line->urgent || !is_repeatable_read(job->transfer.req) ||
	    job->n_stalls == STALLS_MAX || stall_s >= c->options.timeout_s)
		return;
	job->received = job->transfer.attempt.received;
	cfs_timer_set(c->clock, &job->stall_timer,
		      cfs_clock_boot_ns(c->clock) + stall_s * CFS_NSEC_PER_SEC);
}

static void start_attempt(struct client *c, struct job *job)
{
	struct cfs_s3_transfer *t = &job->transfer;

	job->generation = update_keys(c);
	if (!job->generation) {
		cfs_s3_fail(t->req, -EACCES, "no S3 credentials yet from %s",
			    cfs_s3_credentials_source(c->credentials));
		on_denied(c, job);
		return;
	}
	job->started_ns = cfs_clock_boot_ns(c->clock);
	job->keys_left = t->batch ? t->batch->left : 0;
	if (may_wait(t->req) && c->pace.success_ns > job->queued_ns)
		job->deadline_ns += c->pace.success_ns - job->queued_ns;
	c->purposes[t->req->purpose].requests[t->req->verb]++;
	if (cfs_s3_transfer_start(t, &c->keys)) {
		curl_easy_setopt(t->attempt.easy, CURLOPT_PRIVATE, job);
		if (!curl_multi_add_handle(c->multi.curl, t->attempt.easy)) {
			cfs_s3_queue_started(&c->queue, job->line);
			cfs_s3_pace_started(&c->pace, job->started_ns);
			cfs_list_add_tail(&c->running, &job->link);
			watch_for_stall(c, job);
			return;
		}
		cfs_s3_fail(t->req, -EIO, "libcurl cannot start the request");
	}
	c->failures++;
	complete(job);
}

static void hash_body(void *arg)
{
	struct job *job = arg;
	const struct cfs_bucket_req *req = job->transfer.req;
	const bool is_put = req->verb == CFS_BUCKET_PUT;

	cfs_s3_digest_compute(&job->transfer.digest, is_put ? req->put.iov : NULL,
			      is_put ? req->put.iovcnt : 0, &job->client->shut_down);
}

static void on_singles_done(void *job)
{
	complete(job);
}

static void delete_singly(struct job *job)
{
	struct client *c = job->client;

	cfs_s3_delete_singly(&c->bucket, c->clock, job->transfer.batch, on_singles_done, job);
}

/* The document has the keys that are left. It requires MD5, which FIPS mode may forbid. */
static bool prepare_batch(struct job *job)
{
	struct cfs_s3_transfer *t = &job->transfer;
	struct client *c = job->client;

	if (cfs_clock_boot_ns(c->clock) < c->no_batch_until_ns || !cfs_s3_batch_encode(t->batch))
		return false;
	t->digest.kind = CFS_S3_CHECKSUM_MD5;
	cfs_s3_digest_compute(&t->digest, &t->batch->body, 1, &c->shut_down);
	return t->digest.sha256[0];
}

/* A job that has had an attempt has already waited for its turn. */
static void join_line(struct job *job)
{
	job->queued_ns = cfs_clock_boot_ns(job->client->clock);
	if (job->started_ns)
		cfs_list_add_head(&job->line->waiting, &job->link);
	else
		cfs_list_add_tail(&job->line->waiting, &job->link);
}

static void enqueue(struct job *job)
{
	if (job->client->shut_down) {
		cancel(job);
	} else if (job->transfer.batch && !prepare_batch(job)) {
		delete_singly(job);
	} else if (!job->transfer.digest.sha256[0]) {
		cfs_s3_fail(job->transfer.req, -EIO, "cannot compute the body's checksum");
		complete(job);
	} else {
		join_line(job);
	}
}

static void hash_and_enqueue(struct job *job)
{
	const struct cfs_bucket_req *req = job->transfer.req;
	struct client *c = job->client;

	if (c->shut_down) {
		cancel(job);
	} else if (cfs_s3_body_size(req) <= HASH_INLINE_BYTES) {
		hash_body(job);
		enqueue(job);
	} else if (req->urgent) {
		cfs_list_add_head(&c->unhashed, &job->link);
	} else {
		cfs_list_add_tail(&c->unhashed, &job->link);
	}
}

static void on_hashed(void *arg);

static void dispatch(struct client *c)
{
	struct cfs_s3_line *line;

	if (c->shut_down)
		return;
	while (c->n_hashing < HASH_JOBS && !cfs_list_empty(&c->unhashed)) {
		struct job *job = take_first(&c->unhashed);

		if (c->clock->ops->offload(c->clock, hash_body, on_hashed, job))
			enqueue(job);
		else
			c->n_hashing++;
	}
	while ((line = cfs_s3_queue_next(&c->queue))) {
		const uint64_t now_ns = cfs_clock_boot_ns(c->clock);
		const uint64_t next_ns = cfs_s3_pace_next_ns(&c->pace, now_ns);

		if (next_ns > now_ns) {
			cfs_timer_set(c->clock, &c->pace_timer, next_ns);
			break;
		}
		start_attempt(c, take_first(&line->waiting));
	}
}

static void on_paced(struct cfs_timer *timer)
{
	dispatch(cfs_container_of(timer, struct client, pace_timer));
}

static void on_hashed(void *arg)
{
	struct job *job = arg;
	struct client *c = job->client;

	c->n_hashing--;
	enqueue(job);
	dispatch(c);
}

static void on_backoff_end(struct cfs_timer *timer)
{
	struct job *job = cfs_container_of(timer, struct job, timer);
	struct client *c = job->client;

	cfs_list_del(&job->link);
	enqueue(job);
	dispatch(c);
}

/* An urgent read that timed out has already been repeated after its stalls. */
static bool outlasts_deadline(const struct job *job, CURLcode result, uint64_t now_ns)
{
	const struct cfs_bucket_req *req = job->transfer.req;

	if (!may_wait(req) || job->n_failures >= ATTEMPTS_MIN)
		return false;
	if (req->verb == CFS_BUCKET_PUT)
		return job->client->pace.success_ns > job->started_ns;
	return !job->line->urgent ||
	       (result != CURLE_OPERATION_TIMEDOUT && now_ns < job->deadline_ns + URGENT_EXTRA_NS);
}

static void back_off(struct client *c, struct job *job)
{
	const uint64_t now_ns = cfs_clock_boot_ns(c->clock), half_ns = job->backoff_ns / 2;
	const uint64_t retry_ns = now_ns + half_ns + c->clock->ops->random(c->clock) % half_ns;

	job->backoff_ns = cfs_backoff_next(job->backoff_ns, BACKOFF_MIN_NS, BACKOFF_MAX_NS);
	cfs_list_add_tail(&c->backing_off, &job->link);
	cfs_timer_set(c->clock, &job->timer, cfs_min(retry_ns, job->deadline_ns));
}

static void retry_or_complete(struct client *c, struct job *job, CURLcode result)
{
	const uint64_t now_ns = cfs_clock_boot_ns(c->clock);

	job->n_failures++;
	if (now_ns < job->deadline_ns || outlasts_deadline(job, result, now_ns))
		back_off(c, job);
	else
		complete(job);
}

/* Not a failure, as long as the store has accepted some request within the retry period. */
static void on_throttled(struct client *c, struct job *job)
{
	struct cfs_bucket_req *req = job->transfer.req;
	const uint64_t now_ns = cfs_clock_boot_ns(c->clock);
	const uint64_t until_ns = c->pace.success_ns + req->retry_ms * CFS_NSEC_PER_MSEC;
	const bool progress = c->pace.success_ns && now_ns < until_ns;

	if (job->n_throttled++ < THROTTLED_VOTES ||
	    (c->last_refused && c->last_refused != job->serial))
		cfs_s3_pace_throttled(&c->pace, job->started_ns, now_ns);
	c->last_refused = job->serial;
	job->throttled_ns = job->throttled_ns ?: now_ns;
	c->throttled_ns[req->verb] = c->throttled_ns[req->verb] ?: now_ns;
	if (progress)
		job->backoff_ns = cfs_min(job->backoff_ns, THROTTLED_BACKOFF_NS);
	if (progress && may_wait(req) && now_ns - job->throttled_ns < THROTTLED_NS) {
		job->deadline_ns = cfs_max(job->deadline_ns, until_ns);
		back_off(c, job);
		return;
	}
	req->deferred = progress && is_fenced_write(req) &&
			now_ns - c->throttled_ns[req->verb] < THROTTLED_NS;
	retry_or_complete(c, job, CURLE_OK);
}

/* Retries a denied request if the keys have changed, or if their source may recover. */
static void resolve_denial(struct client *c, struct job *job)
{
	struct cfs_bucket_req *req = job->transfer.req;
	char cause[CFS_AWS_WHY_MAX], denial[sizeof(req->why)];
	const bool outage = cfs_s3_credentials_outage(c->credentials, cause);
	const bool changed = update_keys(c) != job->generation;

	if (!outage)
		cfs_s3_credentials_warning(c->credentials, cause, sizeof(cause));
	memcpy(denial, req->why, sizeof(denial));
	if (*cause && job->generation)
		cfs_s3_fail(req, -EACCES, "%s; %s", denial, cause);
	else if (outage)
		cfs_s3_fail(req, -EACCES, "no S3 credentials from %s", cause);
	if (changed && !job->generation)
		enqueue(job);
	else if (changed || outage)
		retry_or_complete(c, job, CURLE_OK);
	else
		complete(job);
}

static void on_keys_poll(struct cfs_timer *timer)
{
	struct job *job = cfs_container_of(timer, struct job, timer);
	struct client *c = job->client;
	const uint64_t now_ns = cfs_clock_boot_ns(c->clock);

	if (now_ns < job->ticket_deadline_ns &&
	    cfs_s3_credentials_pending(c->credentials, job->ticket)) {
		cfs_timer_set(c->clock, timer, now_ns + KEYS_POLL_NS);
		return;
	}
	timer->fn = on_backoff_end;
	cfs_list_del(&job->link);
	resolve_denial(c, job);
	dispatch(c);
}

/* A job asks for one refresh only: STS returns new keys each time, also if a permission is missing. */
static void on_denied(struct client *c, struct job *job)
{
	const uint64_t now_ns = cfs_clock_boot_ns(c->clock);

	job->denials += job->generation != 0;
	job->ticket =
		job->denials > 1 ? 0 : cfs_s3_credentials_renew(c->credentials, job->generation);
	job->ticket_deadline_ns = now_ns + c->options.timeout_s * CFS_NSEC_PER_SEC;
	if (job->generation && !is_repeatable_read(job->transfer.req))
		job->ticket_deadline_ns = cfs_min(job->ticket_deadline_ns, job->deadline_ns);
	job->timer.fn = on_keys_poll;
	cfs_list_add_tail(&c->backing_off, &job->link);
	cfs_timer_set(c->clock, &job->timer, now_ns);
}

static void count_attempt(struct client *c, const struct job *job, enum cfs_s3_verdict verdict)
{
	const struct cfs_s3_transfer *t = &job->transfer;
	const struct cfs_bucket_req *req = t->req;
	const bool failed =
		req->rc && req->rc != -ENOENT && req->rc != -EEXIST && req->rc != -ERANGE;
	const uint64_t now_ns = cfs_clock_boot_ns(c->clock);

	c->failures += failed;
	if (!failed || (t->batch && t->batch->left < job->keys_left)) {
		cfs_s3_pace_accepted(&c->pace, now_ns);
		c->throttled_ns[req->verb] = c->last_refused = 0;
	}
	c->throttled += verdict == CFS_S3_THROTTLED;
	if (!req->rc)
		c->purposes[req->purpose].bytes_sent += cfs_s3_body_size(req);
	if (!req->rc && req->verb == CFS_BUCKET_GET)
		c->purposes[req->purpose].bytes_received += req->get.got;
}

static void stop_attempt(struct client *c, struct job *job)
{
	cfs_timer_cancel(c->clock, &job->stall_timer);
	curl_multi_remove_handle(c->multi.curl, job->transfer.attempt.easy);
	cfs_s3_transfer_stop(&job->transfer);
	cfs_list_del(&job->link);
	cfs_s3_queue_stopped(&c->queue, job->line);
}

static uint64_t receive_rate(const struct job *job, uint64_t now_ns)
{
	return job->transfer.attempt.received * 1000 /
	       ((now_ns - job->started_ns) / CFS_NSEC_PER_MSEC + 1);
}

/* Whether the other reads are not much faster, so that a new connection would not help. */
static bool shares_slow_link(struct client *c, const struct job *job)
{
	const uint64_t now_ns = cfs_clock_boot_ns(c->clock);
	uint64_t sum = 0, count = 0;
	struct cfs_list *link;

	cfs_list_for_each(link, &c->running) {
		const struct job *other = cfs_list_entry(link, struct job, link);

		if (other != job && other->transfer.attempt.received) {
			sum += receive_rate(other, now_ns);
			count++;
		}
	}
	return count && 4 * receive_rate(job, now_ns) >= sum / count;
}

static void on_stall_check(struct cfs_timer *timer)
{
	struct job *job = cfs_container_of(timer, struct job, stall_timer);
	struct client *c = job->client;
	const uint64_t progress = job->transfer.attempt.received - job->received;

	if (progress >= STALL_BYTES_PER_S * (STALL_S << job->n_stalls) ||
	    (job->transfer.attempt.received && shares_slow_link(c, job))) {
		watch_for_stall(c, job);
		return;
	}
	stop_attempt(c, job);
	job->n_stalls++;
	job->transfer.new_connection = true;
	join_line(job);
	dispatch(c);
}

static void learn_from_put(struct client *c, const struct cfs_s3_transfer *t)
{
	if (t->req->verb != CFS_BUCKET_PUT || t->req->rc)
		return;
	c->checksum = t->digest.kind;
	c->versioned = t->attempt.versioned;
}

static void try_next_checksum(struct job *job)
{
	job->transfer.digest.kind++;
	hash_and_enqueue(job);
}

static void on_finished(CURL *easy, CURLcode result)
{
	enum cfs_s3_verdict verdict;
	struct client *c;
	struct job *job;
	char *private;

	curl_easy_getinfo(easy, CURLINFO_PRIVATE, &private);
	job = (struct job *)private;
	c = job->client;
	verdict = cfs_s3_transfer_judge(&job->transfer, result);
	count_attempt(c, job, verdict);
	learn_from_put(c, &job->transfer);
	stop_attempt(c, job);
	if (verdict == CFS_S3_NO_BATCH)
		c->no_batch_until_ns = cfs_clock_boot_ns(c->clock) + NO_BATCH_NS;
	if (job->transfer.req->rc == -EACCES)
		on_denied(c, job);
	else if (verdict == CFS_S3_NEXT_PAGE || verdict == CFS_S3_NO_BATCH)
		enqueue(job);
	else if (verdict == CFS_S3_NEXT_CHECKSUM)
		try_next_checksum(job);
	else if (verdict == CFS_S3_TRANSIENT)
		retry_or_complete(c, job, result);
	else if (verdict == CFS_S3_THROTTLED)
		on_throttled(c, job);
	else
		complete(job);
	dispatch(c);
}

static bool is_key_start(const char *text)
{
	return !*text || cfs_s3_name_valid(text, CFS_BUCKET_KEY_MAX, "-._/");
}

/* Keys may come from a damaged bucket or disk, and an empty one would address the bucket itself. */
static bool request_valid(const struct cfs_bucket_req *req)
{
	if (req->purpose >= CFS_BUCKET_PURPOSES)
		return false;
	if (req->verb == CFS_BUCKET_LIST)
		return is_key_start(req->key) && is_key_start(req->list.after) && req->list.max &&
		       req->list.max <= CFS_BUCKET_LIST_MAX;
	if (cfs_s3_is_batch(req))
		return cfs_s3_batch_valid(req);
	if (req->verb == CFS_BUCKET_GET && (!req->get.len || req->get.len > INT64_MAX ||
					    req->get.offset > INT64_MAX - req->get.len))
		return false;
	return req->verb < CFS_BUCKET_VERBS && cfs_s3_key_valid(req->key, sizeof(req->key));
}

static void on_submitted(struct cfs_mail *mail)
{
	struct cfs_bucket_req *req = cfs_container_of(mail, struct cfs_bucket_req, mail);
	struct client *c = client_of(req->bucket);
	const bool valid = request_valid(req);
	struct job *job = valid ? malloc(sizeof(*job)) : NULL;

	if (!job) {
		cfs_s3_fail(req, -EIO, valid ? "out of memory" : "invalid key or range");
		post_reply(req);
		return;
	}
	*job = (struct job){
		.link = CFS_LIST_INIT(job->link),
		.client = c,
		.serial = ++c->last_serial,
		.transfer = { .options = &c->options, .req = req, .digest.kind = c->checksum },
		.line = cfs_s3_queue_line(&c->queue, req->purpose, req->urgent),
		.deadline_ns = cfs_clock_boot_ns(c->clock) + req->retry_ms * CFS_NSEC_PER_MSEC,
		.backoff_ns = BACKOFF_MIN_NS,
		.timer.fn = on_backoff_end,
		.stall_timer.fn = on_stall_check,
	};
	c->n_jobs++;
	if (cfs_s3_is_batch(req))
		job->transfer.batch = cfs_s3_batch_new(req, c->options.prefix);
	if (cfs_s3_is_batch(req) && !job->transfer.batch) {
		cfs_s3_fail(req, -EIO, "out of memory");
		complete(job);
		return;
	}
	hash_and_enqueue(job);
	dispatch(c);
}

static void cancel_all(struct client *c, struct cfs_list *jobs)
{
	struct cfs_list *link, *next;

	cfs_list_for_each_safe(link, next, jobs) {
		struct job *job = cfs_list_entry(link, struct job, link);

		if (jobs == &c->running)
			stop_attempt(c, job);
		cancel(job);
	}
}

/* Jobs that are being hashed are cancelled when their helper thread has let go of the body. */
static void on_shutdown(struct cfs_mail *mail)
{
	struct client *c = cfs_container_of(mail, struct client, shutdown_mail);

	cfs_timer_cancel(c->clock, &c->pace_timer);
	cancel_all(c, &c->running);
	cancel_all(c, &c->unhashed);
	cancel_all(c, &c->backing_off);
	for (unsigned i = 0; i < CFS_S3_LINES; i++)
		cancel_all(c, &c->queue.lines[i].waiting);
}

static void on_close(struct cfs_mail *mail)
{
	cfs_container_of(mail, struct client, close_mail)->closing = true;
}

static void client_submit(struct cfs_bucket *bucket, struct cfs_bucket_req *req)
{
	req->bucket = bucket;
	req->mail.fn = on_submitted;
	cfs_clock_post(client_of(bucket)->clock, &req->mail);
}

static void client_shutdown(struct cfs_bucket *bucket)
{
	struct client *c = client_of(bucket);

	if (!atomic_exchange(&c->shut_down, true))
		cfs_clock_post(c->clock, &c->shutdown_mail);
}

static void client_stat(const struct cfs_bucket *bucket, struct cfs_bucket_stat *ret_stat)
{
	const struct client *c = client_of(bucket);

	*ret_stat = (struct cfs_bucket_stat){ .throttled = c->throttled };
	ret_stat->failures = c->failures;
	for (enum cfs_bucket_purpose purpose = 0; purpose < CFS_BUCKET_PURPOSES; purpose++) {
		const struct usage *from = &c->purposes[purpose];
		struct cfs_bucket_usage *to = &ret_stat->purposes[purpose];

		for (enum cfs_bucket_verb verb = 0; verb < CFS_BUCKET_VERBS; verb++) {
			to->requests[verb] = from->requests[verb];
			ret_stat->requests[verb] += to->requests[verb];
		}
		to->bytes_sent = from->bytes_sent;
		to->bytes_received = from->bytes_received;
		ret_stat->bytes_sent += to->bytes_sent;
		ret_stat->bytes_received += to->bytes_received;
	}
	ret_stat->credentials = cfs_s3_credentials_source(c->credentials);
	cfs_s3_credentials_warning(c->credentials, ret_stat->warning, sizeof(ret_stat->warning));
	ret_stat->versioned = c->versioned;
}

static const struct cfs_bucket_ops client_ops = {
	.submit = client_submit,
	.shutdown = client_shutdown,
	.stat = client_stat,
};

static void *run_reactor(void *arg)
{
	struct client *c = arg;
	int rc = cfs_loop_create(RING_ENTRIES, &c->loop);

	pthread_setname_np(pthread_self(), "cfs-s3");
	/* On Linux this concerns only the thread, and the hashing threads that it starts. */
	setpriority(PRIO_PROCESS, 0, getpriority(PRIO_PROCESS, 0) + NICENESS);
	if (!rc) {
		c->clock = cfs_loop_clock(c->loop);
		rc = cfs_s3_multi_init(&c->multi, c->loop, c->options.connections, on_finished);
	}
	pthread_mutex_lock(&c->lock);
	c->start_rc = rc;
	c->tid = gettid();
	pthread_cond_signal(&c->started);
	pthread_mutex_unlock(&c->lock);

	if (!rc) {
		while (!rc && (!c->closing || c->n_jobs))
			rc = cfs_loop_turn(c->loop, UINT64_MAX);
		CFS_ASSERT(!rc);
		cfs_s3_multi_fini(&c->multi);
	}
	/* cfs_s3_client_close() may still be waking the loop. */
	pthread_mutex_lock(&c->lock);
	cfs_loop_destroy(c->loop);
	pthread_mutex_unlock(&c->lock);
	return NULL;
}

/* The thread blocks all signals, SIGPIPE included. */
static int start_reactor(struct client *c)
{
	sigset_t all, old;
	int rc;

	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, &old);
	rc = -pthread_create(&c->thread, NULL, run_reactor, c);
	pthread_sigmask(SIG_SETMASK, &old, NULL);
	if (rc)
		return rc;
	pthread_mutex_lock(&c->lock);
	while (!c->tid)
		pthread_cond_wait(&c->started, &c->lock);
	pthread_mutex_unlock(&c->lock);
	if (c->start_rc)
		pthread_join(c->thread, NULL);
	return c->start_rc;
}

static int check_ca_file(const char *path, char *err, size_t errlen)
{
	char shown[160];
	int rc;

	if (!*path || !faccessat(AT_FDCWD, path, R_OK, AT_EACCESS))
		return 0;
	rc = -errno;
	snprintf(err, errlen, "cannot read %s %s: %s",
		 strcmp(path, cfs_s3_variable("AWS_CA_BUNDLE") ?: "") ? "ca_file" : "AWS_CA_BUNDLE",
		 cfs_escape(path, shown, sizeof(shown)), strerror(-rc));
	return rc;
}

/* Never undone: the thread of an abandoned name lookup may outlive its client. */
static void init_libcurl(void)
{
	curl_global_init(CURL_GLOBAL_DEFAULT);
}

static void free_client(struct client *c)
{
	cfs_s3_credentials_close(c->credentials);
	explicit_bzero(&c->keys, sizeof(c->keys));
	pthread_cond_destroy(&c->started);
	pthread_mutex_destroy(&c->lock);
	free(c);
}

int cfs_s3_client_open(const struct cfs_s3_options *options, struct cfs_bucket **ret_bucket,
		       char *err, size_t errlen)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;
	struct client *c = calloc(1, sizeof(*c));
	int rc;

	if (!c) {
		snprintf(err, errlen, "out of memory");
		return -ENOMEM;
	}
	pthread_once(&once, init_libcurl);
	c->bucket.ops = &client_ops;
	c->options = *options;
	c->shutdown_mail.fn = on_shutdown;
	c->close_mail.fn = on_close;
	c->pace_timer.fn = on_paced;
	pthread_mutex_init(&c->lock, NULL);
	pthread_cond_init(&c->started, NULL);
	cfs_list_init(&c->unhashed);
	cfs_list_init(&c->running);
	cfs_list_init(&c->backing_off);

	rc = cfs_s3_options_check(&c->options, err, errlen);
	rc = rc ?: check_ca_file(c->options.ca_file, err, errlen);
	rc = rc ?: cfs_s3_credentials_open(&c->options, &c->credentials, err, errlen);
	if (!rc) {
		cfs_s3_queue_init(&c->queue, c->options.connections);
		rc = start_reactor(c);
		if (rc)
			snprintf(err, errlen, "cannot start the S3 client's io_uring reactor: %s",
				 cfs_io_uring_strerror(rc));
	}
	if (rc)
		free_client(c);
	else
		*ret_bucket = &c->bucket;
	return rc;
}

void cfs_s3_client_close(struct cfs_bucket *bucket)
{
	struct client *c;

	if (!bucket)
		return;
	c = client_of(bucket);
	client_shutdown(bucket);
	pthread_mutex_lock(&c->lock);
	cfs_clock_post(c->clock, &c->close_mail);
	pthread_mutex_unlock(&c->lock);
	pthread_join(c->thread, NULL);
	free_client(c);
}

pid_t cfs_s3_client_tid(const struct cfs_bucket *bucket)
{
	return client_of(bucket)->tid;
}

struct cfs_clock *cfs_s3_client_clock(const struct cfs_bucket *bucket)
{
	return client_of(bucket)->clock;
}
