/* SPDX-License-Identifier: MIT */
/* pattern.h - recognises sequential and repeated reads of evicted data. No I/O; one thread. */
#ifndef CFS_SERVER_S3_PATTERN_H
#define CFS_SERVER_S3_PATTERN_H

#include <claudefs/wire.h>
#include <stdbool.h>

struct cfs_pattern;

/* All streams together read ahead by at most @ahead_bytes. NULL if out of memory; use free(). */
struct cfs_pattern *cfs_pattern_new(uint64_t ahead_bytes);

struct cfs_access {
	struct cfs_oid oid;
	uint32_t off, len;
	uint64_t ino, file_off; /* ino 0: unknown */
	uint64_t now_ns;
};

struct cfs_fetch_ahead {
	bool sequential;
	uint64_t from, to; /* what to fetch of the file now; may be empty */
};
struct cfs_fetch_ahead cfs_pattern_follow(struct cfs_pattern *p, const struct cfs_access *access);

/* Whether the same file has read all of these bytes within the last hour. A scan never has. */
bool cfs_pattern_repeats(const struct cfs_pattern *p, const struct cfs_access *access);
/* After the read has succeeded. */
void cfs_pattern_note(struct cfs_pattern *p, const struct cfs_access *access);

#endif
