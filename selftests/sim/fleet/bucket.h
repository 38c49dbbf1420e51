/* SPDX-License-Identifier: MIT */
/*
 * bucket.h - the S3 tier in the fleet simulator.
 *
 *   bucket.c       an object store that is slow, fails, and outlives the requests' senders
 *   bucket_crypt.c the key files of a seed with encryption, and the ciphertext in its store
 *   bucket_check.c the state and its recovery points agree with what the store has
 *   bucket_storm.c the course of a seed, with a crash at each step of upload and eviction
 *   bucket_operator.c the course of a seed with an operator's mistakes; bucket_tamper.c makes
 *                  those on keys, and bucket_clone.c starts a copy of the cluster
 */
#ifndef CFS_SELFTESTS_FLEET_BUCKET_H
#define CFS_SELFTESTS_FLEET_BUCKET_H

#include "fleet.h"

#include "server/s3/crypt/data_key.h"

#include <claudefs/wire_s3.h>

#define KEYS_MAX 4096u

struct stored {
	char key[CFS_BUCKET_KEY_MAX];
	uint8_t *bytes;
	size_t len;
	uint64_t confirmed_ns; /* when a server last stored it, or read its start */
};

struct key_set {
	struct stored keys[KEYS_MAX];
	unsigned count;
};

enum request_stage { REQUEST_SENT, REQUEST_DONE, REQUEST_ANSWERED, REQUEST_STAGES };

enum key_setting { KEY_RIGHT, KEY_WRONG, KEY_FILE_MISSING, KEY_NOT_SET, KEY_SETTINGS };

struct bucket {
	struct cfs_s3_policy policy;
	bool encrypted;
	struct cfs_keyring ring;
	struct cfs_cipher_key data_key;
	char key_dir[40], key_files[KEY_NOT_SET][48];
	struct stored keys[KEYS_MAX]; /* sorted */
	unsigned n_keys;
	uint64_t outage_until_ns;
	struct cfs_list requests;
	struct access {
		struct cfs_bucket bucket;
		struct server *server;
		bool denied;
		enum key_setting key; /* at its next start */
		struct cfs_bucket *cipher; /* while it runs */
	} access[SERVERS_MAX], clone_access[METADATA_MAX];
	struct clone {
		struct cfs_sim *sim; /* NULL: there is none */
		struct server servers[METADATA_MAX];
		bool ticking;
	} clone;
	/* the operator's doing */
	bool full, tampered;
	unsigned corruptions; /* so often a blob has been truncated or overwritten */
	struct key_set snapshot, removed;
	bool doomed[OBJECTS_MAX]; /* the operator may have removed its only copy */
	uint64_t excused_point; /* older ones may have lost keys */
	uint64_t refused_ns; /* the last upload to the full bucket */
	uint64_t unfit_ns; /* since when `healthy` would be untrue; 0: it would not */
	unsigned clones_led, take_overs;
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
extern bool bucket_stays_plain;
struct bucket *bucket_new(const struct cfs_s3_policy *policy);
void bucket_free(struct bucket *b);
struct cfs_bucket *bucket_for(struct server *s);
/* After a crash. */
void bucket_release(const struct server *s);
/* NULL if there is none. */
const struct stored *bucket_find(enum cfs_s3_kind kind, uint64_t id, uint32_t part);
/* Takes the bytes. */
void bucket_insert(struct stored *body);
void bucket_erase(const char *key);

/* bucket_crypt.c */
void bucket_create_keys(struct bucket *b);
void bucket_remove_keys(const struct bucket *b);
bool bucket_is_data_key(const char *key);
uint64_t bucket_stored_bytes(const struct stored *s);
/* Replaces an upload by its plaintext, and fails the seed unless it is authentic. */
void bucket_decrypt(struct stored *s);
void bucket_read(const struct stored *s, uint64_t offset, size_t len, uint8_t *ret_bytes);

/* bucket_check.c */
/* Updates `blob` and `evicted` of all objects from the leader's state. */
void bucket_watch(void);
/* NULL if the bucket has exactly what the leader's state names, and no work is left. */
const char *bucket_obstacle(void);
/* NULL unless the bucket lacks a blob of a live object, or part of the newest recovery point. */
const char *bucket_missing_key(void);

/* bucket_clone.c */
void clone_create(void);
/* Also its first start. */
void clone_restart(void);
bool clone_leads(void);
void clone_destroy(void);

/* bucket_tamper.c */
void key_set_clear(struct key_set *set);
/* Each key, with this probability. */
void bucket_remove(uint32_t percent);
void bucket_snapshot(void);
void bucket_roll_back(void);
bool bucket_was_removed(uint64_t blob);
/* Of the removed keys, only the blobs that have the last copy of an object. */
void bucket_put_back(void);
/* The mistake has been repaired, and excuses nothing from now on. */
void bucket_forgive(void);

/* bucket_operator.c */
void scenario_bucket_operator(uint64_t seed, unsigned nodes);

/* bucket_storm.c */
/* Starts the action on some files, unless the last one is still being sent. */
void bucket_command(enum cfs_s3_action action);
void scenario_bucket_storm(uint64_t seed, unsigned nodes);
/* Ends the faults, and checks that the cluster and its bucket settle. */
void bucket_finish(void);
/* A line about the last seed. */
const char *bucket_storm_summary(void);
/* The name of a step at which no seed so far has crashed a server, or NULL. */
const char *bucket_storm_missed_step(void);

#endif
