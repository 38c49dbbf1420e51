/* SPDX-License-Identifier: MIT */
/*
 * bucket.h - the S3 tier in the fleet simulator.
 *
 *   bucket.c       an object store that is slow, fails, and outlives the requests' senders
 *   bucket_check.c the state and its recovery points agree with what the store has
 *   bucket_storm.c the course of a seed, with a crash at each step of upload and eviction
 */
#ifndef CFS_SELFTESTS_FLEET_BUCKET_H
#define CFS_SELFTESTS_FLEET_BUCKET_H

#include "fleet.h"

#include "server/s3/names.h"

#include <claudefs/wire_s3.h>

#define KEYS_MAX 4096u

struct stored {
	char key[CFS_BUCKET_KEY_MAX];
	uint8_t *bytes;
	size_t len;
};

enum request_stage { REQUEST_SENT, REQUEST_DONE, REQUEST_ANSWERED, REQUEST_STAGES };

struct bucket {
	struct cfs_s3_policy policy;
	struct stored keys[KEYS_MAX]; /* sorted */
	unsigned n_keys;
	uint64_t outage_until_ns;
	struct cfs_list requests;
	struct access {
		struct cfs_bucket bucket;
		struct server *server;
	} access[METADATA_MAX];
	void (*on_stage)(struct server *s, enum cfs_bucket_verb verb, const char *key,
			 enum request_stage stage);
	/* What the leader's recovery points need: for each object, a blob or ANY_TAIL_BLOB. */
	struct point_needs {
		uint64_t id, first_blob, last_blob;
		uint64_t blobs[OBJECTS_MAX];
	} points[CFS_RECOVERY_POINTS];
	struct file_command {
		struct {
			struct cfs_s3_req head;
			cfs_le64 inodes[8];
		} req;
		unsigned tries; /* that are left; 0: idle */
	} command;
	uint64_t applied, gets, points_checked;
};

/* bucket.c */
struct bucket *bucket_new(const struct cfs_s3_policy *policy);
void bucket_free(struct bucket *b);
struct cfs_bucket *bucket_for(struct server *s);
/* NULL if there is none. */
const struct stored *bucket_find(enum cfs_s3_kind kind, uint64_t id, uint32_t part);

/* bucket_check.c */
/* Updates `blob` and `evicted` of all objects from the leader's state. */
void bucket_watch(void);
/* NULL if the bucket has exactly what the leader's state names, and no work is left. */
const char *bucket_obstacle(void);

/* bucket_storm.c */
/* Starts the action on some files, unless the last one is still being sent. */
void bucket_command(enum cfs_s3_action action);
void scenario_bucket_storm(uint64_t seed, unsigned nodes);
/* A line about the last one. */
const char *bucket_storm_summary(void);
/* The name of a step at which no seed so far has crashed a server, or NULL. */
const char *bucket_storm_missed_step(void);

#endif
