// SPDX-License-Identifier: MIT
/*
 * data_key.c - see data_key.h.
 *
 * A check reads the owner and both copies of the wrapped key. After a write it starts again, so a
 * new key is used only once it has been read back, and of two racing servers both get the same one.
 */
#include "server/s3/crypt/data_key.h"

#include "base/base.h"
#include "s3/failure.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define TEXT_LOST "restore " CFS_DATA_KEY_PREFIX "0 from a copy or an earlier version of the bucket"

static void read_all(struct cfs_data_key *k);

bool cfs_owner_is_marked(const struct cfs_bucket_req *get, const char *id)
{
	const uint8_t *line = get->get.buf + CFS_S3_OWNER_BYTES;

	return !get->rc && get->get.size == CFS_MARKED_OWNER_BYTES &&
	       !memcmp(line, CFS_OWNER_MARK, strlen(CFS_OWNER_MARK)) &&
	       (!id || !memcmp(line + strlen(CFS_OWNER_MARK), id, CFS_KEY_ID_CHARS));
}

static void call_done(struct cfs_bucket_req *req)
{
	struct cfs_data_key *k = cfs_container_of(req, struct cfs_key_call, req)->parent;

	if (!--k->pending)
		k->next(k);
}

static void submit(struct cfs_data_key *k, struct cfs_key_call *call,
		   void (*next)(struct cfs_data_key *k))
{
	k->pending++;
	k->next = next;
	call->parent = k;
	call->req.retry_ms = k->retry_ms;
	call->req.urgent = true;
	call->req.reply_to = k->p.clock;
	call->req.done = call_done;
	cfs_bucket_submit(k->p.store, &call->req);
}

static bool has_failed(const struct cfs_key_call *call)
{
	const int rc = call->req.rc;

	return rc && rc != -ENOENT && rc != -ERANGE && rc != -EEXIST;
}

static bool is_intact(const struct cfs_key_call *copy)
{
	return !copy->req.rc && cfs_envelope_is_intact(&copy->envelope);
}

static void finish(struct cfs_data_key *k, enum cfs_prefix_state state)
{
	k->state = state;
	k->checked(k);
}

static void refuse(struct cfs_data_key *k, const char *why)
{
	cfs_s3_fail(&k->failure, -EACCES, "%s", why);
	snprintf(k->warning, sizeof(k->warning), "%s", k->failure.why);
	finish(k, CFS_PREFIX_LOCKED);
}

/* An outage says nothing about the key, so an unlocked prefix stays unlocked. */
static void give_up(struct cfs_data_key *k, const struct cfs_key_call *call)
{
	k->failure = call->req;
	finish(k, k->state == CFS_PREFIX_UNLOCKED ? k->state : CFS_PREFIX_LOCKED);
}

/* ---- writing ---- */

static void copy_stored(struct cfs_data_key *k)
{
	if (!has_failed(&k->other)) {
		read_all(k);
	} else if (k->state == CFS_PREFIX_UNLOCKED) {
		snprintf(k->warning, sizeof(k->warning),
			 "cannot store a copy of the data key: %.150s", k->other.req.why);
		finish(k, k->state);
	} else {
		give_up(k, &k->other);
	}
}

static void store_copy(struct cfs_data_key *k, const struct cfs_key_call *copy)
{
	k->writes++;
	k->body = (struct iovec){ &k->envelope, sizeof(k->envelope) };
	k->other.req = (struct cfs_bucket_req){
		.verb = CFS_BUCKET_PUT,
		.put = { .iov = &k->body, .iovcnt = 1, .exclusive = copy->req.rc == -ENOENT }
	};
	memcpy(k->other.req.key, copy->req.key, CFS_BUCKET_KEY_MAX);
	submit(k, &k->other, copy_stored);
}

static void repair_copies(struct cfs_data_key *k)
{
	const bool may_write = k->p.is_server && k->writes < CFS_DATA_KEY_COPIES;

	k->state = CFS_PREFIX_UNLOCKED;
	for (unsigned i = 0; may_write && i < CFS_DATA_KEY_COPIES; i++) {
		if (!has_failed(&k->copies[i]) && !is_intact(&k->copies[i])) {
			store_copy(k, &k->copies[i]);
			return;
		}
	}
	finish(k, k->state);
}

/* A new data key would make existing data look corrupt, so the prefix must have none. */
static void check_empty(struct cfs_data_key *k)
{
	const char *const prefixes[] = { cfs_s3_prefix(CFS_S3_BLOB), cfs_s3_prefix(CFS_S3_MANIFEST),
					 CFS_S3_SHARDS_PREFIX };
	struct cfs_bucket_req *req = &k->other.req;

	if (k->listings && req->rc) {
		give_up(k, &k->other);
	} else if (k->listings && req->list.count) {
		refuse(k, "the prefix has data but no data key: if it is encrypted, " TEXT_LOST);
	} else if (k->listings < CFS_ARRAY_SIZE(prefixes)) {
		*req = (struct cfs_bucket_req){ .verb = CFS_BUCKET_LIST,
						.list = { .entries = &k->entry, .max = 1 } };
		snprintf(req->key, sizeof(req->key), "%s", prefixes[k->listings++]);
		submit(k, &k->other, check_empty);
	} else if (k->claiming && !k->writes) {
		store_copy(k, k->copies);
	} else {
		finish(k, CFS_PREFIX_UNCLAIMED);
	}
}

/* ---- reading ---- */

static bool holds(const struct cfs_key_call *copy, const char *id)
{
	return is_intact(copy) && !memcmp(copy->envelope.data_key_id, id, CFS_KEY_ID_CHARS);
}

static const struct cfs_key_call *failed_read(const struct cfs_data_key *k)
{
	for (unsigned i = 0; i < CFS_DATA_KEY_COPIES; i++)
		if (has_failed(&k->copies[i]))
			return &k->copies[i];
	return has_failed(&k->owner) ? &k->owner : NULL;
}

/*
 * The id of the prefix's data key, or NULL if it is in doubt. A copy may come from another prefix,
 * so two of the owner, the copies and the key in use must agree, unless only one copy is left.
 */
static const char *choose_id(const struct cfs_data_key *k)
{
	const struct cfs_key_call *copies = k->copies;
	const struct cfs_bucket_req *owner = &k->owner.req;
	const char *first = copies[!is_intact(copies)].envelope.data_key_id;

	for (unsigned i = 0; i < CFS_DATA_KEY_COPIES; i++)
		if (is_intact(&copies[i]) &&
		    cfs_owner_is_marked(owner, copies[i].envelope.data_key_id))
			return copies[i].envelope.data_key_id;
	if (k->state == CFS_PREFIX_UNLOCKED &&
	    (failed_read(k) || cfs_owner_is_marked(owner, k->key.id) ||
	     holds(&copies[0], k->key.id) || holds(&copies[1], k->key.id)))
		return k->key.id;
	if (is_intact(&copies[0]) && is_intact(&copies[1]))
		return holds(&copies[1], first) ? first : NULL;
	return failed_read(k) || cfs_owner_is_marked(owner, NULL) ? NULL : first;
}

/* A running server keeps the data key when its key file is outdated, and only warns. */
static bool unlock(struct cfs_data_key *k, const struct cfs_keyring *ring, const char *id)
{
	const bool in_use =
		k->state == CFS_PREFIX_UNLOCKED && !memcmp(id, k->key.id, CFS_KEY_ID_CHARS);
	char why[CFS_KEY_WHY_MAX] = "";
	const char *unknown_id = NULL;
	bool unlocked = in_use, opened = false;

	for (unsigned i = CFS_DATA_KEY_COPIES; i-- > 0;) {
		const struct cfs_envelope *envelope = &k->copies[i].envelope;
		int rc;

		if (!is_intact(&k->copies[i]))
			continue;
		if (!holds(&k->copies[i], id)) {
			if (!why[0])
				snprintf(why, sizeof(why),
					 CFS_DATA_KEY_PREFIX
					 "%u is the data key of another prefix: move it away",
					 i);
			continue;
		}
		rc = cfs_envelope_unwrap(envelope, ring, "the bucket", why, &k->key);
		opened |= !rc;
		if (rc == -ENOKEY)
			unknown_id = envelope->key_id;
		if (!rc && cfs_keyring_find(ring, envelope->key_id) != ring->keys)
			snprintf(
				why, sizeof(why),
				"the bucket still accepts the old key %.16s: repeat claudefs key change",
				envelope->key_id);
		if (!rc || (rc == -ENOKEY && in_use)) {
			k->envelope = *envelope;
			unlocked = true;
		}
	}
	if (opened && unknown_id)
		snprintf(
			why, sizeof(why),
			"the bucket also accepts the key %.16s: repeat the last claudefs key change",
			unknown_id);
	if (!k->warning[0])
		memcpy(k->warning, why, sizeof(why));
	return unlocked;
}

static void evaluate_copies(struct cfs_data_key *k, const struct cfs_keyring *ring)
{
	const struct cfs_key_call *failed = failed_read(k);
	const char *id = choose_id(k);

	if (!id && failed)
		give_up(k, failed);
	else if (!id)
		refuse(k, "the bucket holds the data key of another prefix: "
			  "see the encryption guide");
	else if (unlock(k, ring, id))
		repair_copies(k);
	else
		refuse(k, k->warning);
}

/* Blobs that were copied here ahead of their key are welcome, so the prefix need not be empty. */
static void take_offered_key(struct cfs_data_key *k, const struct cfs_keyring *ring)
{
	const bool is_wanted = k->claiming || cfs_owner_is_marked(&k->owner.req, NULL);
	char why[CFS_KEY_WHY_MAX];

	if (cfs_envelope_unwrap(k->offered, ring, "this cluster's data", why, &k->key))
		refuse(k, why);
	else if (cfs_envelope_wrap(ring->keys, &k->key, &k->envelope))
		refuse(k, "GnuTLS cannot wrap the data key");
	else if (!is_wanted)
		finish(k, CFS_PREFIX_UNCLAIMED);
	else if (!k->writes)
		store_copy(k, k->copies);
	else
		refuse(k, "the bucket does not return the data key that was just stored");
}

static bool is_lost(const struct cfs_data_key *k)
{
	const struct cfs_bucket_req *owner = &k->owner.req;

	if (k->p.key_file && k->offered && cfs_owner_is_marked(owner, k->offered->data_key_id))
		return false;
	return cfs_owner_is_marked(owner, NULL);
}

static void evaluate_without_copy(struct cfs_data_key *k, const struct cfs_keyring *ring)
{
	if (has_failed(&k->copies[0]) || has_failed(&k->copies[1]))
		give_up(k, &k->copies[!has_failed(&k->copies[0])]);
	else if (k->state == CFS_PREFIX_UNLOCKED)
		repair_copies(k);
	else if (is_lost(k))
		refuse(k, "the bucket has lost both copies of its data key: " TEXT_LOST);
	else if (!k->p.key_file)
		finish(k, CFS_PREFIX_UNCLAIMED);
	else if (has_failed(&k->owner))
		give_up(k, &k->owner);
	else if (!ring->count)
		refuse(k, k->warning);
	else if (k->offered)
		take_offered_key(k, ring);
	else if (cfs_cipher_key_generate(&k->key) ||
		 cfs_envelope_wrap(ring->keys, &k->key, &k->envelope))
		refuse(k, "GnuTLS cannot create a data key");
	else
		check_empty(k);
}

static void evaluate(struct cfs_data_key *k, const struct cfs_key_result *keys)
{
	const bool plain = !k->owner.req.rc && k->owner.req.get.size == CFS_S3_OWNER_BYTES;
	const bool has_copy = is_intact(&k->copies[0]) || is_intact(&k->copies[1]);

	snprintf(k->warning, sizeof(k->warning), "%s", keys->rc ? keys->why : "");
	if (plain && has_copy)
		refuse(k, "the prefix has a data key, but 'owner' lacks the line 'encrypted': "
			  "see the encryption guide");
	else if (plain && k->p.key_file)
		refuse(k, "the prefix is not encrypted, and cannot also hold encrypted data: "
			  "remove key_file from the configuration");
	else if (plain)
		finish(k, CFS_PREFIX_PLAIN);
	else if (!has_copy)
		evaluate_without_copy(k, &keys->ring);
	else
		evaluate_copies(k, &keys->ring);
}

static void keys_read(void *arg, const struct cfs_key_result *keys)
{
	struct cfs_data_key *k = arg;

	k->reading = NULL;
	if (!atomic_load(&k->closing))
		evaluate(k, keys);
}

static void read_keys(struct cfs_data_key *k)
{
	struct cfs_key_result none = { 0 };

	if (k->p.key_file) {
		k->reading = cfs_key_reading_start(k->p.clock, k->p.key_file, keys_read, k);
		none.rc = -ENOMEM;
		snprintf(none.why, sizeof(none.why), "no thread is free to read the key file");
	}
	if (!k->reading)
		evaluate(k, &none);
}

static void read_all(struct cfs_data_key *k)
{
	k->listings = 0;
	k->owner.req = (struct cfs_bucket_req){ .verb = CFS_BUCKET_GET,
						.key = CFS_S3_OWNER_KEY,
						.get = { .buf = k->owner_text,
							 .len = sizeof(k->owner_text) } };
	submit(k, &k->owner, read_keys);
	for (unsigned i = 0; i < CFS_DATA_KEY_COPIES; i++) {
		struct cfs_key_call *copy = &k->copies[i];

		*copy = (struct cfs_key_call){ .req.verb = CFS_BUCKET_GET };
		copy->req.get.buf = (uint8_t *)&copy->envelope;
		copy->req.get.len = sizeof(copy->envelope);
		snprintf(copy->req.key, sizeof(copy->req.key), CFS_DATA_KEY_PREFIX "%u", i);
		submit(k, copy, read_keys);
	}
}

void cfs_data_key_check(struct cfs_data_key *k, bool claiming, const struct cfs_envelope *offered,
			uint32_t retry_ms)
{
	k->offered = offered;
	k->claiming = claiming;
	k->retry_ms = retry_ms;
	k->writes = 0;
	k->failure.rc = 0;
	read_all(k);
}
