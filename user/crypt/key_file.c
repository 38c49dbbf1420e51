// SPDX-License-Identifier: MIT
/* key_file.c - see key_file.h. */
#include "crypt/key_file.h"

#include "base/hex.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define FILE_BYTES_MAX 65536
#define BYTE_ORDER_MARK "\xef\xbb\xbf"
#define HEADING "# ClaudeFS encryption keys, the current one first. Keep this file secret.\n"

void cfs_keyring_wipe(struct cfs_keyring *ring)
{
	explicit_bzero(ring, sizeof(*ring));
}

const struct cfs_cipher_key *cfs_keyring_find(const struct cfs_keyring *ring, const char *id)
{
	for (unsigned i = 0; i < ring->count; i++)
		if (!memcmp(ring->keys[i].id, id, CFS_KEY_ID_CHARS))
			return &ring->keys[i];
	return NULL;
}

/* A key may have been typed from paper, so case and spacing do not matter. */
static void normalize(char *line)
{
	char *to = line;

	if (!strncmp(line, BYTE_ORDER_MARK, strlen(BYTE_ORDER_MARK)))
		line += strlen(BYTE_ORDER_MARK);
	for (; *line && *line != '#'; line++)
		if (!isspace((unsigned char)*line))
			*to++ = (char)tolower((unsigned char)*line);
	*to = 0;
}

/* Returns NULL, or what is wrong with the line. */
static const char *add_key(struct cfs_keyring *ring, char *line)
{
	struct cfs_cipher_key *key = &ring->keys[ring->count];
	const char *id;

	if (strncmp(line, CFS_KEY_PREFIX, strlen(CFS_KEY_PREFIX)) != 0)
		return "is not a key from 'claudefs key create'";
	if (ring->count == CFS_KEYS_MAX)
		return "exceeds the limit of 256 keys: remove the oldest ones";
	line += strlen(CFS_KEY_PREFIX);
	id = strsep(&line, "-");
	if (!line || !cfs_hex_decode(line, CFS_KEY_BYTES, key->secret) ||
	    cfs_cipher_key_set_id(key) || strcmp(id, key->id) != 0)
		return "has a damaged or mistyped key";
	ring->count += !cfs_keyring_find(ring, key->id);
	return NULL;
}

static int refuse(int rc, const char *path, const char *fault, char why[CFS_KEY_WHY_MAX])
{
	snprintf(why, CFS_KEY_WHY_MAX, "cannot use the key file %.90s: %.80s", path, fault);
	for (char *c = why; *c; c++)
		if (*c < ' ' || *c > '~')
			*c = '?';
	return rc;
}

static int parse(const char *path, char *text, struct cfs_keyring *ring, char why[CFS_KEY_WHY_MAX])
{
	const char *newline = strchr(text, '\n') ? "\n" : "\r";
	bool found = false;

	for (unsigned number = 1; text; number++) {
		char *line = strsep(&text, newline), where[80];
		const char *fault;

		normalize(line);
		if (!*line)
			continue;
		fault = add_key(ring, line);
		if (fault) {
			snprintf(where, sizeof(where), "line %u %s", number, fault);
			return refuse(-EINVAL, path, where, why);
		}
		found = true;
	}
	return found ? 0 : refuse(-EINVAL, path, "it has no key", why);
}

int cfs_key_file_read(const char *path, struct cfs_keyring *ring, char why[CFS_KEY_WHY_MAX])
{
	const int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
	char text[FILE_BYTES_MAX + 1] = "";
	struct stat st = { 0 };
	ssize_t len = -1;
	int rc;

	if (fd >= 0 && !fstat(fd, &st))
		len = S_ISREG(st.st_mode) ? read(fd, text, FILE_BYTES_MAX) : 0;
	if (len < 0)
		rc = refuse(-errno, path, strerror(errno), why);
	else if (!S_ISREG(st.st_mode) || len != st.st_size)
		rc = refuse(-EINVAL, path, "it is not a regular file of at most 64 KiB", why);
	else if (strlen(text) != (size_t)len)
		rc = refuse(-EINVAL, path, "it is binary or UTF-16, and must be ASCII text", why);
	else
		rc = parse(path, text, ring, why);
	ring->exposed = st.st_mode & (S_IROTH | S_IWOTH);
	explicit_bzero(text, sizeof(text));
	if (fd >= 0)
		close(fd);
	return rc;
}

static int write_keys(int fd, const struct cfs_keyring *ring)
{
	char secret[2 * CFS_KEY_BYTES + 1];
	bool written = dprintf(fd, HEADING) > 0;

	for (unsigned i = 0; written && i < ring->count; i++) {
		cfs_hex_encode(ring->keys[i].secret, CFS_KEY_BYTES, secret);
		written = dprintf(fd, CFS_KEY_PREFIX "%s-%s\n", ring->keys[i].id, secret) > 0;
	}
	explicit_bzero(secret, sizeof(secret));
	return written && !fsync(fd) ? 0 : -errno;
}

static int copy_access(const char *from, int fd)
{
	struct stat st;

	if (stat(from, &st) || fchown(fd, st.st_uid, st.st_gid) || fchmod(fd, st.st_mode & 0770))
		return -errno;
	return 0;
}

/* NFS has no RENAME_NOREPLACE, and the FAT of a USB stick has no hard links. */
static int publish(const char *temporary, const char *path, bool replace)
{
	if (!renameat2(AT_FDCWD, temporary, AT_FDCWD, path, replace ? 0 : RENAME_NOREPLACE))
		return 0;
	return errno == EINVAL && !link(temporary, path) ? 0 : -errno;
}

int cfs_key_file_write(const char *path, const struct cfs_keyring *ring, bool replace)
{
	char resolved[PATH_MAX], temporary[PATH_MAX + 16];
	int fd, rc;

	if (replace && realpath(path, resolved))
		path = resolved;
	snprintf(temporary, sizeof(temporary), "%s.tmp-XXXXXX", path);
	fd = mkostemp(temporary, O_CLOEXEC);
	if (fd < 0)
		return -errno;
	rc = replace ? copy_access(path, fd) : 0;
	rc = rc ?: write_keys(fd, ring);
	rc = rc ?: publish(temporary, path, replace);
	close(fd);
	unlink(temporary);
	if (rc)
		return rc;
	fd = open(dirname(temporary), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (fd < 0)
		return -errno;
	rc = fsync(fd) ? -errno : 0;
	close(fd);
	return rc;
}
