// SPDX-License-Identifier: MIT
/*
 * s3call [OPTION=VALUE...]: opens an S3 client and answers each command on standard input with one
 * line. A failure prints the errno's name and the reason.
 *
 *	probe | delete KEY | put KEY FILE | create KEY FILE
 *	purge PREFIX N			deletes the keys PREFIX0 to PREFIX<N-1> with one request
 *	get KEY OFFSET LEN FILE		"ok GOT SIZE"
 *	list PREFIX MAX [AFTER]		"ok KEY:SIZE..." of all pages; "-" is an empty key or prefix
 *	retry MS | urgent 0|1 | purpose N	apply to later requests
 *	submit N BYTES			starts N PUTs that reply to a reactor
 *	reap				waits for them: "ok SUCCEEDED CANCELED"
 *	upload|download THREADS N BYTES	moves N objects with blocking calls, and compares them
 *	stat | shutdown | thread | quit
 */
#include <pthread.h>
#include <stdatomic.h>

#include "base/base.h"
#include "prog.h"
#include "ring/loop.h"
#include "s3/blocking.h"
#include "s3/client.h"

#define REQUESTS_MAX 64u

static struct cfs_bucket *bucket;
static uint32_t retry_ms;
static bool urgent;
static enum cfs_bucket_purpose purpose;

static const char *word(void)
{
	const char *text = strtok(NULL, " \n");

	return text && strcmp(text, "-") ? text : "";
}

static uint64_t number(void)
{
	return strtoull(word(), NULL, 10);
}

static struct cfs_bucket_req request(enum cfs_bucket_verb verb, const char *key)
{
	struct cfs_bucket_req req;

	memset(&req, 0, sizeof(req));
	req.verb = verb;
	req.retry_ms = retry_ms;
	req.urgent = urgent;
	req.purpose = purpose;
	snprintf(req.key, sizeof(req.key), "%s", key);
	return req;
}

static bool report(int rc, const char *why)
{
	if (rc)
		printf("%s %s", strerrorname_np(-rc), why);
	else
		printf("ok");
	return !rc;
}

static bool call(struct cfs_bucket_req *req)
{
	const bool ok = report(cfs_bucket_call(bucket, req), req->why);

	if (!ok && req->deferred)
		printf(" (deferred)");
	return ok;
}

static uint8_t *allocate(size_t size)
{
	uint8_t *buf = calloc(1, size ?: 1);

	EXPECT(buf);
	return buf;
}

static void put(bool exclusive)
{
	struct cfs_bucket_req req = request(CFS_BUCKET_PUT, word());
	const int fd = (int)OK(open(word(), O_RDONLY));
	const size_t size = (size_t)OK(lseek(fd, 0, SEEK_END)), cut = size / 3;
	uint8_t *buf = allocate(size);
	const struct iovec iov[] = { { buf, cut }, { NULL, 0 }, { buf + cut, size - cut } };

	IS(pread(fd, buf, size, 0), size);
	close(fd);
	req.put.iov = iov;
	req.put.iovcnt = N_OF(iov);
	req.put.exclusive = exclusive;
	call(&req);
	free(buf);
}

static void get(void)
{
	struct cfs_bucket_req req = request(CFS_BUCKET_GET, word());
	int fd;

	req.get.offset = number();
	req.get.len = number();
	req.get.buf = allocate(req.get.len);
	fd = (int)OK(creat(word(), 0644));
	if (call(&req)) {
		printf(" %zu %" PRIu64, req.get.got, req.get.size);
		IS(write(fd, req.get.buf, req.get.got), req.get.got);
	}
	close(fd);
	free(req.get.buf);
}

static void purge(void)
{
	static struct cfs_bucket_name names[CFS_BUCKET_DELETE_MAX];
	struct cfs_bucket_req req = request(CFS_BUCKET_DELETE, word());

	req.del.names = names;
	req.del.count = (unsigned)number();
	for (unsigned i = 0; i < N_OF(names); i++)
		snprintf(names[i].text, sizeof(names[i].text), "%u", i);
	call(&req);
}

static void list(void)
{
	static struct cfs_bucket_entry entries[4 * CFS_BUCKET_LIST_MAX];
	struct cfs_bucket_req req = request(CFS_BUCKET_LIST, word());
	size_t n = 0;

	req.list.max = (unsigned)number();
	snprintf(req.list.after, sizeof(req.list.after), "%s", word());
	for (;;) {
		EXPECT(n + req.list.max <= N_OF(entries));
		req.list.entries = entries + n;
		if (cfs_bucket_call(bucket, &req))
			break;
		EXPECT(req.list.count <= req.list.max && (req.list.count || !req.list.more));
		n += req.list.count;
		if (!req.list.more)
			break;
		memcpy(req.list.after, entries[n - 1].key, sizeof(req.list.after));
	}
	if (report(req.rc, req.why))
		for (size_t i = 0; i < n; i++)
			printf(" %s:%" PRIu64, entries[i].key, entries[i].size);
}

static struct {
	struct cfs_loop *loop;
	struct cfs_bucket_req reqs[REQUESTS_MAX];
	struct iovec body;
	unsigned pending, succeeded, canceled;
} batch;

static void on_done(struct cfs_bucket_req *req)
{
	IS(gettid(), getpid());
	batch.pending--;
	batch.succeeded += !req->rc;
	batch.canceled += req->rc == -ECANCELED;
}

static void submit(void)
{
	batch.pending = (unsigned)number();
	batch.succeeded = batch.canceled = 0;
	batch.body.iov_len = number();
	batch.body.iov_base = allocate(batch.body.iov_len);
	EXPECT(batch.pending <= REQUESTS_MAX);
	for (unsigned i = 0; i < batch.pending; i++) {
		struct cfs_bucket_req *req = &batch.reqs[i];

		*req = request(CFS_BUCKET_PUT, "");
		snprintf(req->key, sizeof(req->key), "batch/%u", i);
		req->put.iov = &batch.body;
		req->put.iovcnt = 1;
		req->reply_to = cfs_loop_clock(batch.loop);
		req->done = on_done;
		cfs_bucket_submit(bucket, req);
	}
	printf("ok");
}

static void reap(void)
{
	while (batch.pending)
		IS(cfs_loop_turn(batch.loop, UINT64_MAX), 0);
	free(batch.body.iov_base);
	printf("ok %u %u", batch.succeeded, batch.canceled);
}

struct load {
	enum cfs_bucket_verb verb;
	uint64_t count, size;
	_Atomic uint64_t next;
};

/* Object i consists of the byte i. */
static void *move_objects(void *arg)
{
	struct load *load = arg;
	uint8_t *buf = allocate(load->size);
	const struct iovec body = { buf, load->size };

	for (uint64_t i = load->next++; i < load->count; i = load->next++) {
		struct cfs_bucket_req req = request(load->verb, "");

		snprintf(req.key, sizeof(req.key), "load/%" PRIu64, i);
		if (load->verb == CFS_BUCKET_PUT) {
			memset(buf, (uint8_t)i, load->size);
			req.put.iov = &body;
			req.put.iovcnt = 1;
		} else {
			req.get.buf = buf;
			req.get.len = load->size;
		}
		if (cfs_bucket_call(bucket, &req))
			die("%s: %s", req.key, req.why);
		EXPECT(buf[0] == (uint8_t)i && !memcmp(buf, buf + 1, load->size - 1));
	}
	free(buf);
	return NULL;
}

static void run_load(enum cfs_bucket_verb verb)
{
	const uint64_t n_threads = number();
	struct load load = { .verb = verb };
	pthread_t threads[REQUESTS_MAX];

	load.count = number();
	load.size = number();
	EXPECT(n_threads <= REQUESTS_MAX && load.size);
	for (uint64_t i = 0; i < n_threads; i++)
		IS(pthread_create(&threads[i], NULL, move_objects, &load), 0);
	for (uint64_t i = 0; i < n_threads; i++)
		pthread_join(threads[i], NULL);
	printf("ok");
}

static void print_stat(void)
{
	struct cfs_bucket_stat s;

	bucket->ops->stat(bucket, &s);
	printf("put=%" PRIu64 " get=%" PRIu64 " delete=%" PRIu64 " list=%" PRIu64
	       " failures=%" PRIu64 " sent=%" PRIu64 " received=%" PRIu64,
	       s.requests[CFS_BUCKET_PUT], s.requests[CFS_BUCKET_GET],
	       s.requests[CFS_BUCKET_DELETE], s.requests[CFS_BUCKET_LIST], s.failures, s.bytes_sent,
	       s.bytes_received);
}

static void run(const char *command)
{
	char why[256];

	if (!strcmp(command, "probe")) {
		report(cfs_s3_probe(bucket, why, sizeof(why)), why);
	} else if (!strcmp(command, "put") || !strcmp(command, "create")) {
		put(!strcmp(command, "create"));
	} else if (!strcmp(command, "get")) {
		get();
	} else if (!strcmp(command, "delete")) {
		struct cfs_bucket_req req = request(CFS_BUCKET_DELETE, word());

		call(&req);
	} else if (!strcmp(command, "purge")) {
		purge();
	} else if (!strcmp(command, "list")) {
		list();
	} else if (!strcmp(command, "retry")) {
		retry_ms = (uint32_t)number();
	} else if (!strcmp(command, "urgent")) {
		urgent = number();
	} else if (!strcmp(command, "purpose")) {
		purpose = (enum cfs_bucket_purpose)number();
	} else if (!strcmp(command, "submit")) {
		submit();
	} else if (!strcmp(command, "reap")) {
		reap();
	} else if (!strcmp(command, "upload") || !strcmp(command, "download")) {
		run_load(!strcmp(command, "upload") ? CFS_BUCKET_PUT : CFS_BUCKET_GET);
	} else if (!strcmp(command, "stat")) {
		print_stat();
	} else if (!strcmp(command, "shutdown")) {
		bucket->ops->shutdown(bucket);
	} else if (!strcmp(command, "thread")) {
		printf("%d", cfs_s3_client_tid(bucket));
	} else {
		die("unknown command %s", command);
	}
	putchar('\n');
	fflush(stdout);
}

int main(int argc, char **argv)
{
	static struct cfs_s3_options options;
	char line[512];
	int rc = 0;

	if (!*(getenv("AWS_EC2_METADATA_SERVICE_ENDPOINT") ?: ""))
		setenv("AWS_EC2_METADATA_DISABLED", "true", 1); /* also when run by hand */
	for (int i = 1; i < argc && !rc; i++) {
		char *value = argv[i];
		const char *key = strsep(&value, "=");

		rc = cfs_s3_options_set(&options, key, value ?: "", line, sizeof(line));
	}
	rc = rc ?: cfs_s3_client_open(&options, &bucket, line, sizeof(line));
	report(rc, line);
	putchar('\n');
	fflush(stdout);
	if (!bucket)
		return 1;
	IS(cfs_loop_create(8, &batch.loop), 0);
	while (fgets(line, sizeof(line), stdin) && strcmp(line, "quit\n"))
		run(strtok(line, " \n") ?: "");
	cfs_s3_client_close(bucket);
	if (batch.pending)
		run("reap");
	cfs_loop_destroy(batch.loop);
	return 0;
}
