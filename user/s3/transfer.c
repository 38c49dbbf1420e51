// SPDX-License-Identifier: MIT
/* transfer.c - see transfer.h. */
#include "s3/transfer.h"

#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/base.h"
#include "base/compat.h"
#include "s3/failure.h"
#include "s3/names.h"
#include "s3/signature.h"
#include "s3/trust.h"

#define BUFFER_BYTES (512L * 1024) /* libcurl's, for each direction */
#define STALL_BYTES_PER_S 1024L
#define DOCUMENT_MAX_BYTES (8 * CFS_MIB) /* 1000 keys of 1024 bytes, URL-encoded, take 4 MiB */
#define PAGES_MAX 1000u /* without a usable key, in one request */
#define URL_MAX (3 * CFS_S3_TOKEN_MAX + 4096)

uint64_t cfs_s3_body_size(const struct cfs_bucket_req *req)
{
	uint64_t size = 0;

	for (unsigned i = 0; req->verb == CFS_BUCKET_PUT && i < req->put.iovcnt; i++)
		size += req->put.iov[i].iov_len;
	return size;
}

static size_t on_send(char *buf, size_t size, size_t count, void *arg)
{
	struct cfs_s3_transfer *t = arg;
	struct cfs_s3_attempt *a = &t->attempt;
	size_t done = 0;

	while (done < size * count && a->part < t->req->put.iovcnt) {
		const struct iovec *part = &t->req->put.iov[a->part];
		const size_t n = cfs_min(size * count - done, part->iov_len - a->part_offset);

		if (n)
			memcpy(buf + done, (const char *)part->iov_base + a->part_offset, n);
		done += n;
		a->part_offset += n;
		if (a->part_offset == part->iov_len) {
			a->part++;
			a->part_offset = 0;
		}
	}
	return done;
}

/* libcurl sends a request again by itself if a reused connection turns out to be closed. */
static int on_rewind(void *arg, curl_off_t offset, int origin)
{
	struct cfs_s3_transfer *t = arg;

	if (offset || origin != SEEK_SET)
		return CURL_SEEKFUNC_CANTSEEK;
	t->attempt.part = 0;
	t->attempt.part_offset = 0;
	return CURL_SEEKFUNC_OK;
}

static void forget_reply_headers(struct cfs_s3_attempt *a)
{
	for (unsigned i = 0; i < CFS_S3_REPLY_HEADERS; i++) {
		free(a->reply_headers[i]);
		a->reply_headers[i] = NULL;
	}
}

static char *copy_trimmed(const char *start, const char *end)
{
	while (start < end && isspace((unsigned char)*start))
		start++;
	while (start < end && isspace((unsigned char)end[-1]))
		end--;
	return strndup(start, (size_t)(end - start));
}

/*
 * Keeps the first value of each header of the last reply. Interim replies and those of a proxy come
 * before it, and trailers after the body. libcurl limits a line to 100 KiB.
 */
static size_t on_header(char *line, size_t size, size_t count, void *arg)
{
	static const char *const names[CFS_S3_REPLY_HEADERS] = {
		[CFS_S3_REPLY_RANGE] = "Content-Range:",
		[CFS_S3_REPLY_ETAG] = "ETag:",
		[CFS_S3_REPLY_DATE] = "Date:",
		[CFS_S3_REPLY_REGION] = "x-amz-bucket-region:",
		[CFS_S3_REPLY_VERSION] = "x-amz-version-id:",
	};
	struct cfs_s3_attempt *a = arg;
	const size_t len = size * count;

	if (a->sink != CFS_S3_SINK_UNKNOWN)
		return len;
	if (len >= strlen("HTTP/") && !strncasecmp(line, "HTTP/", strlen("HTTP/")))
		forget_reply_headers(a);
	for (unsigned i = 0; i < CFS_S3_REPLY_HEADERS; i++) {
		const size_t name_len = strlen(names[i]);

		if (a->reply_headers[i] || len < name_len || strncasecmp(line, names[i], name_len))
			continue;
		a->reply_headers[i] = copy_trimmed(line + name_len, line + len);
		if (!a->reply_headers[i]) {
			a->defect = "out of memory";
			return 0;
		}
	}
	return len;
}

static long reply_status(const struct cfs_s3_attempt *a)
{
	long status = 0;

	curl_easy_getinfo(a->easy, CURLINFO_RESPONSE_CODE, &status);
	return status;
}

/* Returns NULL if the reply carries the requested range, and otherwise what is wrong. */
static const char *locate_range(struct cfs_s3_attempt *a, struct cfs_bucket_req *req)
{
	struct cfs_s3_range range = { 0 };

	if (reply_status(a) == 206) {
		if (!cfs_s3_decode_range(a->reply_headers[CFS_S3_REPLY_RANGE] ?: "", &range))
			return "no valid Content-Range";
		if (range.offset != req->get.offset ||
		    range.len != cfs_min((uint64_t)req->get.len, range.object_size - range.offset))
			return "not the requested range";
	} else {
		curl_off_t length = -1;

		curl_easy_getinfo(a->easy, CURLINFO_CONTENT_LENGTH_DOWNLOAD_T, &length);
		if (length < 0)
			return "no Content-Length";
		range.object_size = (uint64_t)length;
	}
	req->get.size = range.object_size;
	a->skip = req->get.offset - range.offset;
	if (req->get.offset < range.object_size)
		a->expected = cfs_min((uint64_t)req->get.len, range.object_size - req->get.offset);
	return NULL;
}

/* A store may ignore Range and send the whole object. Only the ETag tells that from an error. */
static void choose_sink(struct cfs_s3_transfer *t)
{
	struct cfs_s3_attempt *a = &t->attempt;
	const long status = reply_status(a);

	a->sink = CFS_S3_SINK_DOCUMENT;
	if (t->req->verb == CFS_BUCKET_GET &&
	    (status == 206 || (status == 200 && a->reply_headers[CFS_S3_REPLY_ETAG]))) {
		a->sink = CFS_S3_SINK_OBJECT;
		a->defect = locate_range(a, t->req);
	}
}

/* Returns false to end the transfer, because the rest lies beyond the range. */
static bool receive_object(struct cfs_s3_transfer *t, const char *data, size_t len)
{
	struct cfs_s3_attempt *a = &t->attempt;
	struct cfs_bucket_req *req = t->req;
	const size_t skipped = cfs_min((uint64_t)len, a->skip);
	const size_t n = cfs_min(len - skipped, a->expected - req->get.got);

	memcpy(req->get.buf + req->get.got, data + skipped, n);
	a->skip -= skipped;
	req->get.got += n;
	if (skipped + n < len && reply_status(a) == 206)
		a->defect = "more data than Content-Range announces";
	return a->expected && skipped + n == len;
}

static bool receive_document(struct cfs_s3_attempt *a, const char *data, size_t len)
{
	const size_t total = a->document_len + len;

	if (total > DOCUMENT_MAX_BYTES) {
		a->defect = "document too large";
		return false;
	}
	if (total > a->document_capacity) {
		const size_t capacity = cfs_min(2 * total, (size_t)DOCUMENT_MAX_BYTES);
		char *grown = realloc(a->document, capacity);

		if (!grown) {
			a->defect = "out of memory";
			return false;
		}
		a->document = grown;
		a->document_capacity = capacity;
	}
	memcpy(a->document + a->document_len, data, len);
	a->document_len = total;
	return true;
}

static size_t on_receive(char *data, size_t size, size_t count, void *arg)
{
	struct cfs_s3_transfer *t = arg;
	struct cfs_s3_attempt *a = &t->attempt;
	const size_t len = size * count;

	a->received += len;
	if (a->sink == CFS_S3_SINK_UNKNOWN)
		choose_sink(t);
	if (!len || a->defect)
		return 0;
	if (a->sink == CFS_S3_SINK_OBJECT)
		return receive_object(t, data, len) ? len : 0;
	return receive_document(a, data, len) ? len : 0;
}

/* The slash is the only character of a key that a query must encode. */
static char *append_encoded(char *at, const char *text)
{
	for (; *text; text++)
		at = *text == '/' ? stpcpy(at, "%2F") : mempcpy(at, text, 1);
	*at = 0;
	return at;
}

/* Sorted by name, as the signature requires. */
static void append_list_query(const struct cfs_s3_transfer *t, char *at)
{
	const struct cfs_bucket_req *req = t->req;

	at = stpcpy(at, "?");
	if (t->page_token)
		at += sprintf(at, "continuation-token=%s&", t->page_token);
	at += sprintf(at, "encoding-type=url&list-type=2&max-keys=%u",
		      t->page_token ? CFS_BUCKET_LIST_MAX : req->list.max);
	if (t->options->prefix[0] || req->key[0])
		at = append_encoded(append_encoded(stpcpy(at, "&prefix="), t->options->prefix),
				    req->key);
	if (req->list.after[0] && !t->page_token)
		append_encoded(append_encoded(stpcpy(at, "&start-after="), t->options->prefix),
			       req->list.after);
}

static void build_url(const struct cfs_s3_transfer *t, char url[URL_MAX])
{
	const struct cfs_s3_options *o = t->options;
	const char *host = strstr(o->endpoint, "://") + strlen("://");
	const bool is_list = t->req->verb == CFS_BUCKET_LIST;
	char *at = url;

	if (o->addressing == CFS_S3_ADDRESSING_VIRTUAL)
		at += sprintf(at, "%.*s%s.%s/", (int)(host - o->endpoint), o->endpoint, o->bucket,
			      host);
	else
		at += sprintf(at, "%s/%s%s", o->endpoint, o->bucket,
			      is_list || t->batch ? "" : "/");
	if (is_list)
		append_list_query(t, at);
	else if (t->batch)
		stpcpy(at, "?delete=");
	else
		sprintf(at, "%s%s", o->prefix, t->req->key);
}

#define SET(option, value) (curl_easy_setopt(a->easy, CURLOPT_##option, value) == CURLE_OK)

static bool set_connection(struct cfs_s3_attempt *a, const struct cfs_s3_options *o)
{
	if (!cfs_s3_set_trust(a->easy, o->ca_file))
		return false;
	/* A cancelled transfer does not wait for its name lookup. */
	curl_easy_setopt(a->easy, CURLOPT_QUICK_EXIT, 1L);
	return SET(HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1) && SET(NOSIGNAL, 1L) &&
	       SET(SSLVERSION, (long)CURL_SSLVERSION_TLSv1_2) && SET(TCP_KEEPALIVE, 1L) &&
	       SET(CONNECTTIMEOUT, (long)o->timeout_s) && SET(LOW_SPEED_LIMIT, STALL_BYTES_PER_S) &&
	       SET(LOW_SPEED_TIME, (long)o->timeout_s) && SET(BUFFERSIZE, BUFFER_BYTES) &&
	       SET(UPLOAD_BUFFERSIZE, BUFFER_BYTES) && SET(USERAGENT, "claudefs") &&
	       SET(ERRORBUFFER, a->curl_error);
}

static void add_put_headers(const struct cfs_s3_transfer *t, struct cfs_s3_signable *request)
{
	const struct cfs_s3_options *o = t->options;
	const bool is_md5 = t->digest.kind == CFS_S3_CHECKSUM_MD5;

	cfs_s3_add_header(request, is_md5 ? "content-md5" : "x-amz-checksum-sha256",
			  t->digest.checksum);
	cfs_s3_add_header(request, "x-amz-server-side-encryption",
			  cfs_s3_encryption_name(o->encryption));
	cfs_s3_add_header(request, "x-amz-server-side-encryption-aws-kms-key-id", o->kms_key_id);
	if (t->req->put.lasting)
		cfs_s3_add_header(request, "x-amz-storage-class", o->storage_class);
	if (t->req->put.exclusive)
		cfs_s3_add_header(request, "if-none-match", "*");
}

static bool set_headers(struct cfs_s3_transfer *t, const char *url, const struct cfs_s3_keys *keys)
{
	static const char *const methods[CFS_BUCKET_VERBS] = {
		[CFS_BUCKET_PUT] = "PUT",
		[CFS_BUCKET_GET] = "GET",
		[CFS_BUCKET_DELETE] = "DELETE",
		[CFS_BUCKET_LIST] = "GET",
	};
	struct cfs_s3_attempt *a = &t->attempt;
	struct cfs_s3_signable request = { .method = t->batch ? "POST" : methods[t->req->verb],
					   .url = url,
					   .region = t->options->region,
					   .digest = t->digest.sha256,
					   .time = time(NULL) };

	if (t->req->verb == CFS_BUCKET_PUT)
		add_put_headers(t, &request);
	if (t->batch) {
		cfs_s3_add_header(&request, "content-md5", t->digest.checksum);
		cfs_s3_add_header(&request, "content-type", "application/xml");
	}
	a->headers = cfs_s3_sign(&request, keys);
	return a->headers && SET(HTTPHEADER, a->headers);
}

static bool set_verb(struct cfs_s3_transfer *t)
{
	struct cfs_s3_attempt *a = &t->attempt;
	struct cfs_bucket_req *req = t->req;
	char range[48];

	switch (req->verb) {
	case CFS_BUCKET_PUT:
		return SET(UPLOAD, 1L) &&
		       SET(INFILESIZE_LARGE, (curl_off_t)cfs_s3_body_size(req)) &&
		       SET(READFUNCTION, on_send) && SET(READDATA, t) &&
		       SET(SEEKFUNCTION, on_rewind) && SET(SEEKDATA, t);
	case CFS_BUCKET_GET:
		req->get.got = 0;
		snprintf(range, sizeof(range), "%" PRIu64 "-%" PRIu64, req->get.offset,
			 req->get.offset + req->get.len - 1);
		return SET(RANGE, range);
	case CFS_BUCKET_DELETE:
		return t->batch ? SET(POSTFIELDS, t->batch->body.iov_base) :
				  SET(CUSTOMREQUEST, "DELETE");
	default:
		return true;
	}
}

bool cfs_s3_transfer_start(struct cfs_s3_transfer *t, const struct cfs_s3_keys *keys)
{
	struct cfs_s3_attempt *a = &t->attempt;
	char url[URL_MAX];

	build_url(t, url);
	a->easy = curl_easy_init();
	if (a->easy && SET(URL, url) && set_connection(a, t->options) &&
	    set_headers(t, url, keys) && set_verb(t) &&
	    SET(FRESH_CONNECT, (long)t->new_connection) && SET(WRITEFUNCTION, on_receive) &&
	    SET(WRITEDATA, t) && SET(HEADERFUNCTION, on_header) && SET(HEADERDATA, a))
		return true;
	cfs_s3_fail(t->req, -EIO, "libcurl cannot set up the request");
	return false;
}

static enum cfs_s3_verdict refuse_reply(struct cfs_s3_transfer *t, const char *defect)
{
	cfs_s3_fail(t->req, -EIO, "invalid reply from %s: %s (HTTP %ld)", t->options->endpoint,
		    defect, reply_status(&t->attempt));
	return CFS_S3_TRANSIENT;
}

static enum cfs_s3_verdict judge_curl_error(struct cfs_s3_transfer *t, CURLcode result)
{
	const char *text = t->attempt.curl_error;

	cfs_s3_fail(t->req, -EIO, "%s: %s", t->options->endpoint,
		    *text ? text : curl_easy_strerror(result));
	return result == CURLE_PEER_FAILED_VERIFICATION || result == CURLE_SSL_CACERT_BADFILE ?
		       CFS_S3_FINAL :
		       CFS_S3_TRANSIENT;
}

static enum cfs_s3_verdict judge_object(struct cfs_s3_transfer *t, CURLcode result)
{
	if (t->req->get.got < t->attempt.expected)
		return result ? judge_curl_error(t, result) : refuse_reply(t, "truncated body");
	if (!t->attempt.expected)
		cfs_s3_fail(t->req, -ERANGE, "the object ends before the range");
	return CFS_S3_FINAL;
}

static enum cfs_s3_verdict judge_listing(struct cfs_s3_transfer *t)
{
	const struct cfs_s3_attempt *a = &t->attempt;
	char token[CFS_S3_TOKEN_MAX];
	const char *defect = cfs_s3_decode_listing(a->document, a->document_len, t->options->prefix,
						   t->req, token);

	if (defect)
		return refuse_reply(t, defect);
	if (t->req->list.count || !t->req->list.more)
		return CFS_S3_FINAL;
	curl_free(t->page_token);
	t->page_token = curl_easy_escape(a->easy, token, 0);
	if (!t->page_token)
		return refuse_reply(t, "out of memory");
	if (++t->n_pages < PAGES_MAX)
		return CFS_S3_NEXT_PAGE;
	cfs_s3_fail(t->req, -EIO, "%u pages of the listing held no usable key", PAGES_MAX);
	return CFS_S3_FINAL;
}

static enum cfs_s3_verdict judge_failure(struct cfs_s3_transfer *t, struct cfs_s3_failure *f)
{
	const char *text = t->attempt.reply_headers[CFS_S3_REPLY_DATE];
	const time_t date = text ? curl_getdate(text, NULL) : -1;

	if (date > 0)
		f->clock_ahead_s = time(NULL) - date;
	text = t->attempt.reply_headers[CFS_S3_REPLY_REGION];
	if (text && cfs_s3_name_valid(text, sizeof(f->error.region), "-._"))
		snprintf(f->error.region, sizeof(f->error.region), "%s", text);
	if (cfs_s3_explain_failure(f, t->options, t->req))
		return f->status == 429 || f->status == 503 ? CFS_S3_THROTTLED : CFS_S3_TRANSIENT;
	if (t->batch && t->req->rc != -EACCES && t->req->rc != -ENXIO)
		return CFS_S3_NO_BATCH;
	return t->req->verb == CFS_BUCKET_PUT && cfs_s3_may_need_checksum(f, t->digest.kind) ?
		       CFS_S3_NEXT_CHECKSUM :
		       CFS_S3_FINAL;
}

static enum cfs_s3_verdict judge_batch(struct cfs_s3_transfer *t)
{
	struct cfs_s3_failure failure = { 0 };
	const char *defect = cfs_s3_batch_decode(t->batch, t->attempt.document,
						 t->attempt.document_len, &failure.error);

	if (defect)
		return refuse_reply(t, defect);
	if (!t->batch->left)
		return CFS_S3_FINAL;
	if (!failure.error.code[0])
		return CFS_S3_NO_BATCH;
	failure.status = cfs_s3_status_of(&failure.error);
	return judge_failure(t, &failure);
}

enum cfs_s3_verdict cfs_s3_transfer_judge(struct cfs_s3_transfer *t, CURLcode result)
{
	struct cfs_s3_attempt *a = &t->attempt;
	struct cfs_s3_failure failure = { .status = reply_status(a) };
	const enum cfs_bucket_verb verb = t->req->verb;

	t->req->rc = 0;
	if (a->sink == CFS_S3_SINK_UNKNOWN && !result)
		choose_sink(t);
	if (a->defect)
		return refuse_reply(t, a->defect);
	if (a->sink == CFS_S3_SINK_OBJECT)
		return judge_object(t, result);
	/* A store that refuses an upload may close the connection, but its reason counts. */
	if (cfs_s3_decode_error(a->document, a->document_len, &failure.error))
		return judge_failure(t, &failure);
	if (result)
		return judge_curl_error(t, result);
	if (failure.status / 100 != 2)
		return judge_failure(t, &failure);
	if (verb == CFS_BUCKET_LIST)
		return judge_listing(t);
	if (t->batch)
		return judge_batch(t);
	if (verb != CFS_BUCKET_DELETE && !a->reply_headers[CFS_S3_REPLY_ETAG])
		return refuse_reply(t, "no ETag");
	if (verb == CFS_BUCKET_GET || a->document_len)
		return refuse_reply(t, "unexpected body");
	a->versioned = strcmp(a->reply_headers[CFS_S3_REPLY_VERSION] ?: "null", "null") != 0;
	return CFS_S3_FINAL;
}

void cfs_s3_transfer_stop(struct cfs_s3_transfer *t)
{
	curl_easy_cleanup(t->attempt.easy);
	curl_slist_free_all(t->attempt.headers);
	free(t->attempt.document);
	forget_reply_headers(&t->attempt);
	t->attempt = (struct cfs_s3_attempt){ 0 };
}

void cfs_s3_transfer_fini(struct cfs_s3_transfer *t)
{
	cfs_s3_transfer_stop(t);
	curl_free(t->page_token);
	cfs_s3_batch_free(t->batch);
}
