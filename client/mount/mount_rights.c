// SPDX-License-Identifier: MIT
/* mount_rights.c - see mount_rights.h. */
#include "client/mount/mount_rights.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "tls/creds.h"

static bool is_within(const char *path, const char *dir)
{
	const size_t len = strlen(dir);

	return !strncmp(path, dir, len) && (!path[len] || path[len] == '/');
}

int cfs_mount_fit_rights(struct cfs_mount_opts *o, char *err, size_t errlen)
{
	char why[CFS_CREDS_WHY_MAX];
	struct cfs_creds *creds;
	struct cfs_rights rights;

	if (!o->tls[0] || cfs_creds_open(o->tls, CFS_CERT_CLIENT, why, &creds))
		return 0;
	rights = cfs_creds_identity(creds).rights;
	cfs_creds_close(creds);
	o->ro |= rights.read_only;
	/* Only root can mount a subdirectory. Others mount the root, and walk down from there. */
	if (is_within(o->subdir, rights.dir) || (geteuid() && !o->subdir[0]))
		return 0;
	snprintf(err, errlen, "the certificate is confined to a directory: mount SERVER:%s",
		 rights.dir);
	return -EACCES;
}
