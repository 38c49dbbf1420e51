// SPDX-License-Identifier: MIT
/*
 * key_change.c - makes another key the current one; see offline.h.
 *
 * The key file gets the new key before the bucket does, and keeps the old ones. It therefore opens
 * the bucket after an interruption at any step, and a repetition does what is left.
 */
#include "server/offline/console.h"
#include "server/offline/s3_bucket.h"

#include "s3/client.h"
#include "server/s3/crypt/data_key.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

struct change {
	const struct cfs_console *console;
	struct cfs_keyring ring;
	struct cfs_s3_bucket store; /* without the cipher */
	struct cfs_cipher_key data_key; /* its id is empty if the prefix has none */
	bool opens[CFS_DATA_KEY_COPIES], is_current[CFS_DATA_KEY_COPIES];
};

static int call(struct change *c, unsigned copy, struct cfs_bucket_req *req)
{
	snprintf(req->key, sizeof(req->key), CFS_DATA_KEY_PREFIX "%u", copy);
	return cfs_s3_bucket_call(&c->store, req);
}

static int read_copies(struct change *c)
{
	char why[CFS_KEY_WHY_MAX] = "";

	for (unsigned i = 0; i < CFS_DATA_KEY_COPIES; i++) {
		struct cfs_envelope copy = { 0 };
		struct cfs_bucket_req get = { .verb = CFS_BUCKET_GET,
					      .get = { .buf = (uint8_t *)&copy,
						       .len = sizeof(copy) } };
		const int rc = call(c, i, &get);
		const bool differs = c->data_key.id[0] && memcmp(copy.data_key_id, c->data_key.id,
								 CFS_KEY_ID_CHARS) != 0;

		if (rc == -ENOENT)
			continue;
		if (rc && rc != -ERANGE)
			return cfs_console_fail(c->console, "%s; nothing was changed",
						c->store.why);
		c->opens[i] =
			!cfs_envelope_unwrap(&copy, &c->ring, "the bucket", why, &c->data_key);
		c->is_current[i] = cfs_keyring_find(&c->ring, copy.key_id) == c->ring.keys;
		if (c->opens[i] && differs)
			return cfs_console_fail(
				c->console, "the bucket has two different data keys: delete the "
					    "one that 'owner' does not name");
	}
	if (why[0] && !c->data_key.id[0])
		return cfs_console_fail(c->console, "%s; nothing was changed", why);
	return 0;
}

/* A copy that seems absent or damaged may have been misread, and the other one may be foreign. */
static int confirm_data_key(struct change *c)
{
	uint8_t text[CFS_MARKED_OWNER_BYTES];
	struct cfs_bucket_req get = { .verb = CFS_BUCKET_GET,
				      .key = CFS_S3_OWNER_KEY,
				      .get = { .buf = text, .len = sizeof(text) } };
	int rc;

	if (c->opens[0] && c->opens[1])
		return 0;
	rc = cfs_s3_bucket_call(&c->store, &get);
	if (rc && rc != -ENOENT && rc != -ERANGE)
		return cfs_console_fail(c->console, "%s; nothing was changed", c->store.why);
	if (cfs_owner_is_marked(&get, NULL) && !cfs_owner_is_marked(&get, c->data_key.id))
		return cfs_console_fail(c->console, "cannot read the data key that the bucket's "
						    "'owner' names; nothing was changed");
	return 0;
}

/* A read-only file, such as a mounted secret, gets the new key from whoever provides it. */
static int update_key_file(const struct change *c, const char *path)
{
	struct cfs_keyring before CFS_KEYRING_WIPED = { 0 };
	char why[CFS_KEY_WHY_MAX];
	const bool is_current = !cfs_key_file_read(path, &before, why) &&
				!strcmp(before.keys->id, c->ring.keys->id);
	int rc;

	if (is_current && access(path, W_OK))
		return 0;
	rc = cfs_key_file_write(path, &c->ring, true);
	return rc ? cfs_console_fail(c->console, "%s: %s", path, strerror(-rc)) : 0;
}

static int rewrap_copy(struct change *c, unsigned i)
{
	struct cfs_envelope copy;
	const struct iovec body = { &copy, sizeof(copy) };
	struct cfs_bucket_req put = { .verb = CFS_BUCKET_PUT,
				      .put = { .iov = &body, .iovcnt = 1 } };

	if (c->opens[i] && c->is_current[i])
		return 0;
	if (cfs_envelope_wrap(c->ring.keys, &c->data_key, &copy))
		return cfs_console_fail(c->console, "GnuTLS cannot wrap the data key");
	if (call(c, i, &put))
		return cfs_console_fail(c->console, "%s; repeat this command to finish the change",
					c->store.why);
	return 0;
}

static int change_key(struct change *c, const struct cfs_config *config, const char *new_file)
{
	char why[sizeof(c->store.why)];
	unsigned last;

	if (cfs_key_file_read(new_file, &c->ring, why) ||
	    cfs_key_file_read(config->key_file, &c->ring, why))
		return cfs_console_fail(c->console, "%s", why);
	if (config->s3.enabled &&
	    cfs_s3_client_open(&config->s3.store, &c->store.client, why, sizeof(why)))
		return cfs_console_fail(c->console, "[s3] %s", why);
	if (config->s3.enabled && (read_copies(c) || confirm_data_key(c)))
		return CFS_OFFLINE_FAILED;
	if (update_key_file(c, config->key_file))
		return CFS_OFFLINE_FAILED;
	last = c->opens[1]; /* the only good copy is never the first to be overwritten */
	if (c->data_key.id[0] && (rewrap_copy(c, !last) || rewrap_copy(c, last)))
		return CFS_OFFLINE_FAILED;
	cfs_console_say(c->console, "Key %s is now the current key of this server%s.",
			c->ring.keys->id, c->data_key.id[0] ? " and of the bucket" : "");
	return 0;
}

/* Of two changes at once, the later would omit the other's key. Some file systems have no locks. */
static bool is_being_changed(int fd, const char *path)
{
	struct stat locked, current;

	if (flock(fd, LOCK_EX | LOCK_NB))
		return errno == EWOULDBLOCK;
	return !fstat(fd, &locked) && !stat(path, &current) && locked.st_ino != current.st_ino;
}

int cfs_offline_change_key(const struct cfs_console *console, const struct cfs_config *config,
			   const char *new_file)
{
	struct change c = { .console = console };
	const int fd = open(config->key_file, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
	int rc;

	if (fd >= 0 && is_being_changed(fd, config->key_file))
		rc = cfs_console_fail(console,
				      "another change of %s is running; nothing was changed",
				      config->key_file);
	else
		rc = change_key(&c, config, new_file);
	if (fd >= 0)
		close(fd);
	cfs_s3_client_close(c.store.client);
	explicit_bzero(&c, sizeof(c));
	return rc;
}
