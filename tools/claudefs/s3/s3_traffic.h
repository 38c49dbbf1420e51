/* SPDX-License-Identifier: MIT */
/* s3_traffic.h - what all servers of a cluster have asked of the bucket, for `s3 status`. */
#ifndef CFS_TOOLS_S3_TRAFFIC_H
#define CFS_TOOLS_S3_TRAFFIC_H

#include <jansson.h>

/*
 * Asks each node in the map of @server that is up, 32 at a time. Returns the sum in the form of
 * s3/traffic.h, with `servers` and the addresses of the `unanswered`; NULL if no node reports any.
 */
json_t *s3_traffic_gather(const char *server);
/* Also takes the `activity` of a released server. */
void s3_traffic_print(const json_t *traffic);

#endif
