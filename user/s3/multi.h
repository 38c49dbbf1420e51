/* SPDX-License-Identifier: MIT */
/* multi.h - libcurl's multi interface on a reactor. All calls belong to the reactor's thread. */
#ifndef CFS_S3_MULTI_H
#define CFS_S3_MULTI_H

#include "base/list.h"
#include "ring/loop.h"

#include <curl/curl.h>

/* Transfers are added to and removed from `curl` directly. */
struct cfs_s3_multi {
	CURLM *curl;
	/* private */
	struct cfs_loop *loop;
	void (*finished)(CURL *easy, CURLcode result);
	struct cfs_timer timer;
	struct cfs_list watches;
};

/* @finished is called outside libcurl, so that it may add and remove transfers. 0 or -ENOMEM. */
int cfs_s3_multi_init(struct cfs_s3_multi *multi, struct cfs_loop *loop, unsigned connections,
		      void (*finished)(CURL *easy, CURLcode result));
/* Closes the connections and turns the loop until their polls end. No transfer may be left. */
void cfs_s3_multi_fini(struct cfs_s3_multi *multi);

#endif
