// SPDX-License-Identifier: MIT
/* blocking.c - see blocking.h. */
#include "s3/blocking.h"

#include <errno.h>
#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>

#include "base/base.h"

#define PROBE_RETRY_MS 2000u

/* A clock that can only receive one mail, which is all that a bucket asks of reply_to. */
struct waiter {
	struct cfs_clock clock;
	pthread_mutex_t lock;
	pthread_cond_t posted;
	struct cfs_mail *mail;
};

static void waiter_post(struct cfs_clock *clock, struct cfs_mail *mail)
{
	struct waiter *w = cfs_container_of(clock, struct waiter, clock);

	pthread_mutex_lock(&w->lock);
	w->mail = mail;
	pthread_cond_signal(&w->posted);
	pthread_mutex_unlock(&w->lock);
}

static void ignore_completion(struct cfs_bucket_req *req)
{
	(void)req;
}

int cfs_bucket_call(struct cfs_bucket *bucket, struct cfs_bucket_req *req)
{
	static const struct cfs_clock_ops ops = {
		.name = "waiter",
		.version = CFS_CLOCK_OPS_VERSION,
		.post = waiter_post,
	};
	struct waiter w = {
		.clock.ops = &ops,
		.lock = PTHREAD_MUTEX_INITIALIZER,
		.posted = PTHREAD_COND_INITIALIZER,
	};

	req->reply_to = &w.clock;
	req->done = ignore_completion;
	cfs_bucket_submit(bucket, req);
	pthread_mutex_lock(&w.lock);
	while (!w.mail)
		pthread_cond_wait(&w.posted, &w.lock);
	pthread_mutex_unlock(&w.lock);
	w.mail->fn(w.mail);
	req->reply_to = NULL;
	pthread_cond_destroy(&w.posted);
	pthread_mutex_destroy(&w.lock);
	return req->rc;
}

struct probe {
	struct cfs_bucket *bucket;
	char key[CFS_BUCKET_KEY_MAX];
	int rc; /* the first failure */
	char why[CFS_BUCKET_WHY_MAX + 32];
};

static void probe_fail(struct probe *p, int rc, const char *action, const char *why)
{
	if (p->rc)
		return;
	p->rc = rc;
	snprintf(p->why, sizeof(p->why), "cannot %s: %s", action, why);
}

static bool probe_step(struct probe *p, const char *action, struct cfs_bucket_req *req)
{
	memcpy(req->key, p->key, sizeof(req->key));
	req->retry_ms = PROBE_RETRY_MS;
	req->urgent = true;
	if (cfs_bucket_call(p->bucket, req))
		probe_fail(p, req->rc, action, req->why);
	return !req->rc;
}

int cfs_s3_probe(struct cfs_bucket *bucket, char *why, size_t len)
{
	struct probe p = { .bucket = bucket };
	struct cfs_bucket_entry entry;
	uint64_t nonce, echo = 0;
	const struct iovec body = { &nonce, sizeof(nonce) };
	struct cfs_bucket_req list = { .verb = CFS_BUCKET_LIST,
				       .list = { .entries = &entry, .max = 1 } };
	struct cfs_bucket_req put = { .verb = CFS_BUCKET_PUT,
				      .put = { .iov = &body, .iovcnt = 1, .lasting = true } };
	struct cfs_bucket_req get = { .verb = CFS_BUCKET_GET,
				      .get = { .buf = (uint8_t *)&echo, .len = sizeof(echo) } };
	struct cfs_bucket_req delete = { .verb = CFS_BUCKET_DELETE };

	if (getrandom(&nonce, sizeof(nonce), 0) != sizeof(nonce)) {
		snprintf(why, len, "cannot choose a random key: %s", strerror(errno));
		return -EIO;
	}
	snprintf(p.key, sizeof(p.key), "probe/%016" PRIx64, nonce);
	if (probe_step(&p, "list the bucket", &list)) {
		if (probe_step(&p, "write an object", &put) &&
		    probe_step(&p, "read an object", &get) &&
		    (get.get.size != sizeof(nonce) || echo != nonce))
			probe_fail(&p, -EIO, "read an object", "the store returned other data");
		/* A failed PUT may have taken effect. */
		probe_step(&p, "delete an object", &delete);
	}
	if (p.rc)
		snprintf(why, len, "%s", p.why);
	return p.rc;
}
