// SPDX-License-Identifier: MIT
/* store.c - see store.h. */
#include "tools/csi/controller/store.h"

#include "base/hash.h"
#include "tools/claudefs/volume/claim.h"
#include "tools/csi/config.h"
#include "tools/csi/controller/issuer.h"
#include "tools/csi/local.h"

#include <errno.h>
#include <fcntl.h>
#include <gnutls/crypto.h>
#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

#define TAG_ATTRIBUTE "user.claudefs.csi.tag"
#define TAG_LENGTH 16
#define LOCK_TRIES 150u
#define LOCK_PAUSE_US 20000u
#define OPEN_WAIT_S 20

struct claudefs *csi_fs;
static char tag[TAG_LENGTH + 1];
static uint64_t root_ino;
static const char *const prefixes[] = { [CSI_VOLUME] = CSI_VOLUME_PREFIX,
					[CSI_SNAPSHOT] = "snap-" };

static int make_dir(uint64_t parent, const char *name, uint32_t mode, uint64_t *ret_ino)
{
	struct claudefs_attr attr;
	int rc = claudefs_mkdir(csi_fs, &csi_caller, parent, name, mode, &attr);

	if (rc && !claudefs_lookup(csi_fs, &csi_caller, parent, name, &attr))
		rc = 0;
	if (!rc)
		*ret_ino = attr.ino;
	return rc;
}

static int load_tag(void)
{
	int rc = claudefs_getxattr(csi_fs, &csi_caller, root_ino, TAG_ATTRIBUTE, tag, TAG_LENGTH);
	uint64_t number;

	if (rc != -ENODATA)
		return rc < 0 ? rc : rc == TAG_LENGTH && csi_is_id(tag) ? 0 : -EUCLEAN;
	if (getentropy(&number, sizeof(number)))
		return -errno;
	snprintf(tag, sizeof(tag), "%016" PRIx64, number);
	return claudefs_setxattr(csi_fs, &csi_caller, root_ino, TAG_ATTRIBUTE, tag, TAG_LENGTH,
				 CLAUDEFS_XATTR_CREATE);
}

static int make_layout(void)
{
	struct csi_path path = csi_path("%s", csi_config.root + 1);
	uint64_t ino;
	int rc = 0;

	root_ino = CLAUDEFS_ROOT_INO;
	for (char *rest = path.text; rest && !rc;)
		rc = make_dir(root_ino, strsep(&rest, "/"), 0755, &root_ino);
	rc = rc ?: make_dir(root_ino, "index", 0700, &ino);
	rc = rc ?: make_dir(root_ino, "volumes", 0700, &ino);
	return rc ?: load_tag();
}

enum grpc_code csi_store_open(struct grpc_call *call)
{
	static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
	static atomic_bool is_open;
	struct timespec until;
	enum grpc_code code = GRPC_OK;

	if (is_open)
		return GRPC_OK;
	clock_gettime(CLOCK_MONOTONIC, &until);
	until.tv_sec += OPEN_WAIT_S;
	if (pthread_mutex_clocklock(&mutex, CLOCK_MONOTONIC, &until))
		return grpc_fail(call, GRPC_UNAVAILABLE, "the ClaudeFS servers %s do not answer",
				 csi_config.servers);
	if (!csi_fs) {
		const struct csi_path dir = csi_own_credentials();

		code = csi_renew_own(call);
		code = code ?: csi_fs_connect(call, csi_config.ca ? dir.text : NULL, 0, &csi_fs);
	}
	if (!code && !is_open)
		code = csi_status(call, make_layout(), csi_config.root);
	is_open = !code;
	pthread_mutex_unlock(&mutex);
	return code;
}

void csi_make_id(enum csi_kind kind, const char *name, char ret_id[CSI_ID_MAX + 1])
{
	uint64_t digest[4];
	char hashed[34];

	if (!csi_is_plain_name(name)) {
		CFS_ASSERT(!gnutls_hash_fast(GNUTLS_DIG_SHA256, name, strlen(name), digest));
		snprintf(hashed, sizeof(hashed), "_%016" PRIx64 "%016" PRIx64, be64toh(digest[0]),
			 be64toh(digest[1]));
		name = hashed;
	}
	snprintf(ret_id, CSI_ID_MAX + 1, "%s%s-%s", prefixes[kind], tag, name);
}

/* NULL: the ID is malformed. */
static const char *tag_of(enum csi_kind kind, const char *id)
{
	const size_t length = strlen(prefixes[kind]);

	if (!csi_is_id(id) || strncmp(id, prefixes[kind], length) ||
	    strlen(id) <= length + TAG_LENGTH + 1)
		return NULL;
	return id[length + TAG_LENGTH] == '-' ? id + length : NULL;
}

const char *csi_id_name(enum csi_kind kind, const char *id)
{
	const char *found = tag_of(kind, id);

	return found && !memcmp(found, tag, TAG_LENGTH) ? found + TAG_LENGTH + 1 : NULL;
}

enum grpc_code csi_check_owned(struct grpc_call *call, enum csi_kind kind, const char *id)
{
	if (csi_is_static(id))
		return grpc_fail(call, GRPC_FAILED_PRECONDITION,
				 "%.128s is a static volume, which the driver only mounts", id);
	if (tag_of(kind, id) && !csi_id_name(kind, id))
		return grpc_fail(
			call, GRPC_FAILED_PRECONDITION,
			"%s belongs to another cluster or root: check the driver's settings", id);
	return GRPC_OK;
}

void csi_release(const struct csi_held *held)
{
	claudefs_close(held->lock);
}

enum grpc_code csi_hold(struct grpc_call *call, const char *id, enum claudefs_lock_type type,
			struct csi_held *held)
{
	static atomic_ullong owners;
	const struct claudefs_lock range = { .owner = ++owners,
					     .start = (int64_t)(cfs_hash64(id, strlen(id), 0) >> 2),
					     .length = 1,
					     .type = type };
	int rc = claudefs_create(csi_fs, &csi_caller, root_ino, "lock", O_RDWR, 0600, &held->lock,
				 NULL);

	if (rc)
		return csi_status(call, rc, "opening the lock file");
	for (unsigned i = 0; (rc = claudefs_setlk(held->lock, &csi_caller, &range, 0)) == -EAGAIN;
	     i++) {
		if (i == LOCK_TRIES)
			return grpc_fail(call, GRPC_ABORTED,
					 "another operation, such as a clone, is using %.128s", id);
		usleep(LOCK_PAUSE_US);
	}
	return csi_status(call, rc, "locking") ?: csi_index_read(call, csi_fs, id, &held->record);
}

enum grpc_code csi_hold_ready(struct grpc_call *call, enum csi_kind kind, const char *id,
			      enum claudefs_lock_type type, struct csi_held *held)
{
	enum grpc_code code = GRPC_OK;

	if (csi_is_static(id)) {
		csi_check_owned(call, kind, id);
		return GRPC_INVALID_ARGUMENT;
	}
	if (csi_id_name(kind, id))
		code = csi_hold(call, id, type, held);
	if (!code && held->record.state != CSI_READY)
		return grpc_fail(call, GRPC_NOT_FOUND, "%.128s does not exist in this cluster", id);
	return code;
}

enum grpc_code csi_commit(struct grpc_call *call, struct csi_record *record, enum csi_state state)
{
	record->state = state;
	return csi_index_write(call, csi_fs, record);
}

enum grpc_code csi_finish(struct grpc_call *call, struct csi_record *record)
{
	if (!call->abandoned)
		return csi_commit(call, record, CSI_READY) ? GRPC_UNAVAILABLE : GRPC_OK;
	if (csi_commit(call, record, CSI_CREATING))
		return GRPC_UNAVAILABLE;
	return grpc_fail(call, GRPC_ABORTED, "%s is complete, but the caller has stopped waiting",
			 record->id);
}

struct csi_path csi_describe(const char *id)
{
	struct volume_claim claim = { "" };
	char value[sizeof(claim)];
	uint64_t volume;
	int rc = csi_find_in_volume(id, "", &volume);

	rc = rc	   ?:
		     claudefs_getxattr(csi_fs, &csi_caller, volume, VOLUME_CLAIM_ATTRIBUTE, value,
				       sizeof(value));
	if (rc > 0)
		claim = volume_claim_parse(value, (size_t)rc);
	return claim.text[0] ? csi_path("%s (claim %s)", id, claim.text) : csi_path("%s", id);
}

const char *csi_removal_verb(const struct csi_record *record)
{
	return record->state == CSI_CREATING ? "discarded the unfinished" : "deleted";
}

int csi_find_volumes(uint64_t *ret_ino)
{
	return csi_fs_find(csi_fs, csi_path("%s/volumes", csi_config.root).text, ret_ino);
}

int csi_find_in_volume(const char *id, const char *path, uint64_t *ret_ino)
{
	const char *name = csi_id_name(CSI_VOLUME, id);

	if (!name)
		return -EUCLEAN;
	return csi_fs_find(csi_fs, csi_path("%s/volumes/%s%s", csi_config.root, name, path).text,
			   ret_ino);
}
