/* SPDX-License-Identifier: MIT */
/* codec.c - see codec.h. */
#include "rpc/codec.h"

#include <errno.h>

#include "base/crc32c.h"

int cfs_cursor_end(struct cfs_cursor *c)
{
	if (!c->err && c->left)
		c->err = "bytes after the end";
	return c->err ? -EPROTO : 0;
}

int cfs_cursor_ok(const struct cfs_cursor *c)
{
	return c->err ? -EPROTO : 0;
}

int cfs_name_check(const char *name, size_t len, bool dots)
{
	if (!len)
		return -EPROTO;
	if (len > CFS_NAME_MAX)
		return -ENAMETOOLONG;
	if (memchr(name, '/', len) || memchr(name, '\0', len))
		return -EPROTO;
	if (!dots && name[0] == '.' && (len == 1 || (len == 2 && name[1] == '.')))
		return -EPROTO;
	return 0;
}

int cfs_builder_ok(const struct cfs_builder *b)
{
	return b->err ? -EMSGSIZE : 0;
}

void cfs_payload_crcs(const void *data, uint32_t len, uint32_t *crcs)
{
	const uint8_t *p = data;

	for (uint32_t i = 0; len; i++) {
		uint32_t n = cfs_min(len, CFS_CRC_BLOCK);

		crcs[i] = cfs_crc32c(0, p, n);
		p += n;
		len -= n;
	}
}

int cfs_payload_verify(const void *data, uint32_t len, const uint32_t *crcs)
{
	const uint8_t *p = data;

	for (int i = 0; len; i++) {
		uint32_t n = cfs_min(len, CFS_CRC_BLOCK);

		if (cfs_crc32c(0, p, n) != crcs[i])
			return i;
		p += n;
		len -= n;
	}
	return -1;
}
