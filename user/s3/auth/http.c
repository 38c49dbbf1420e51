// SPDX-License-Identifier: MIT
/* http.c - see http.h. */
#include "s3/auth/http.h"

#include <curl/curl.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/compat.h"
#include "s3/auth/document.h"
#include "s3/trust.h"

#define SET(option, value) (curl_easy_setopt(easy, CURLOPT_##option, value) == CURLE_OK)

static size_t on_receive(const char *data, size_t size, size_t count, void *arg)
{
	struct cfs_aws_fetch *f = arg;
	const size_t len = size * count;

	if (len > CFS_AWS_REPLY_MAX - f->reply_len)
		return 0;
	memcpy(f->reply + f->reply_len, data, len);
	f->reply_len += len;
	return len;
}

static bool is_printable(const char *text)
{
	while (*text >= ' ' && *text <= '~')
		text++;
	return !*text;
}

static struct curl_slist *make_header(const struct cfs_aws_request *r)
{
	struct curl_slist *header;
	char *line;

	if (asprintf(&line, "%s: %s", r->header, r->value) < 0)
		return NULL;
	header = curl_slist_append(NULL, line);
	free(line);
	return header;
}

/* Redirects are not followed, so that a token reaches only the endpoint. */
static bool set_request(CURL *easy, struct cfs_aws_fetch *f, const struct cfs_aws_request *r)
{
	const struct cfs_aws_source *s = f->source;
	char url[2 * CFS_AWS_URL_MAX];

	snprintf(url, sizeof(url), "%s%s", s->endpoint.url, r->path);
	if (!cfs_s3_set_trust(easy, s->ca_file))
		return false;
	if (s->endpoint.local && !SET(PROXY, ""))
		return false;
	if (r->form && !SET(POSTFIELDS, r->form))
		return false;
	curl_easy_setopt(easy, CURLOPT_QUICK_EXIT, 1L);
	return SET(URL, url) && SET(CUSTOMREQUEST, r->method) && SET(TIMEOUT, (long)s->timeout_s) &&
	       SET(NOSIGNAL, 1L) && SET(USERAGENT, "claudefs") &&
	       SET(SSLVERSION, (long)CURL_SSLVERSION_TLSv1_2) && SET(WRITEFUNCTION, on_receive) &&
	       SET(WRITEDATA, f);
}

/* Like curl_easy_perform(), which notices a cancellation only once a second. */
static CURLcode perform(CURL *easy, const atomic_bool *cancelled)
{
	CURLM *multi = curl_multi_init();
	CURLcode result = CURLE_FAILED_INIT;
	const CURLMsg *message;
	int count;

	if (multi && !curl_multi_add_handle(multi, easy)) {
		while (!*cancelled && !curl_multi_perform(multi, &count) && count)
			curl_multi_poll(multi, NULL, 0, CFS_AWS_POLL_MS, NULL);
		message = curl_multi_info_read(multi, &count);
		result = message ? message->data.result : CURLE_ABORTED_BY_CALLBACK;
		curl_multi_remove_handle(multi, easy);
	}
	curl_multi_cleanup(multi);
	return result;
}

static int check_reply(struct cfs_aws_fetch *f, CURLcode result, long status)
{
	char code[CFS_AWS_CODE_MAX];

	if (result == CURLE_WRITE_ERROR)
		return cfs_aws_fail(f->why, -EFBIG, "the reply exceeds 64 KiB");
	if (result == CURLE_OPERATION_TIMEDOUT)
		return cfs_aws_fail(f->why, -ETIMEDOUT, "no reply within %u s",
				    f->source->timeout_s);
	if (result)
		return cfs_aws_fail(f->why, -EIO, "%s", curl_easy_strerror(result));
	if (status == 200)
		return 0;
	cfs_aws_decode_code(f->reply, f->reply_len, code);
	return cfs_aws_fail(f->why, status == 404 ? -ENOENT : -EIO, "HTTP %ld%s%s", status,
			    *code ? " " : "", code);
}

int cfs_aws_http(struct cfs_aws_fetch *f, const struct cfs_aws_request *request)
{
	CURLcode result = CURLE_FAILED_INIT;
	struct curl_slist *header;
	long status = 0;
	CURL *easy;

	if (request->header && !is_printable(request->value))
		return cfs_aws_fail(f->why, -EINVAL, "the token is not one line of ASCII");
	header = request->header ? make_header(request) : NULL;
	easy = curl_easy_init();
	f->reply_len = 0;
	if (easy && (header || !request->header) && set_request(easy, f, request) &&
	    SET(HTTPHEADER, header)) {
		result = perform(easy, f->cancelled);
		curl_easy_getinfo(easy, CURLINFO_RESPONSE_CODE, &status);
	}
	f->reply[f->reply_len] = 0;
	curl_easy_cleanup(easy);
	curl_slist_free_all(header);
	return check_reply(f, result, status);
}
