/* SPDX-License-Identifier: MIT */
/* pattern.h - recognises sequential and repeated reads of evicted data. No I/O; one thread. */
#ifndef CFS_SERVER_S3_READ_PATTERN_H
#define CFS_SERVER_S3_READ_PATTERN_H

#include <claudefs/wire.h>
#include <stdbool.h>

struct cfs_pattern;

/* All streams together read ahead by at most @ahead_bytes. NULL if out of memory. */
struct cfs_pattern *cfs_pattern_new(uint64_t ahead_bytes);
/* Accepts NULL. */
void cfs_pattern_free(struct cfs_pattern *p);

struct cfs_access {
	struct cfs_oid oid;
	uint32_t off, len;
	uint64_t ino, file_off; /* ino 0: unknown */
	uint64_t now_ns;
	bool repeats; /* for cfs_pattern_follow(): what cfs_pattern_repeats() says */
};

struct cfs_fetch_ahead {
	bool sequential;
	bool hot; /* it repeats, and not just because a scan's client has dropped its read-ahead */
	uint64_t from, to; /* what to fetch of the file now; may be empty */
};
struct cfs_fetch_ahead cfs_pattern_follow(struct cfs_pattern *p, const struct cfs_access *access);

/*
 * Whether the same file has read these bytes before, which a scan never has. The pages of 16,384
 * objects are remembered for an hour, and each read up to an object's end as history.h says.
 */
bool cfs_pattern_repeats(const struct cfs_pattern *p, const struct cfs_access *access);
/* After the read has succeeded. @stored_len: of the replica or fragment. */
void cfs_pattern_note(struct cfs_pattern *p, const struct cfs_access *access, uint32_t stored_len);

#endif
