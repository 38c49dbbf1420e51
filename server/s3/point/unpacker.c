// SPDX-License-Identifier: MIT
/* unpacker.c - see unpacker.h. */
#include "server/s3/point/unpacker.h"

#include "server/meta/db/export.h"

#include <errno.h>
#include <limits.h>

int cfs_unpacker_open(struct cfs_unpacker *u, const struct cfs_manifest *m, const char *dir)
{
	char path[PATH_MAX + 16];

	if (cfs_manifest_has_records(m))
		return cfs_import_open(dir, &u->import);
	snprintf(path, sizeof(path), "%s/data.mdb", dir);
	u->file = fopen(path, "wxe");
	return u->file ? 0 : -errno;
}

int cfs_unpacker_add(struct cfs_unpacker *u, const uint8_t *part, size_t len)
{
	if (u->import)
		return cfs_import_apply(u->import, part, len);
	return fwrite(part, len, 1, u->file) != 1 || fflush(u->file) ? -errno : 0;
}

void cfs_unpacker_close(struct cfs_unpacker *u)
{
	cfs_import_close(u->import);
	if (u->file)
		fclose(u->file);
}
