/* SPDX-License-Identifier: MIT */
/* rights.h - what a certificate restricts its holder to (docs/guide/security.md). No state. */
#ifndef CFS_TLS_RIGHTS_H
#define CFS_TLS_RIGHTS_H

#include <stdbool.h>
#include <stdint.h>

#define CFS_RIGHTS_DIR_MAX 239u

/* All zero: no identity and no restriction, as without TLS. */
struct cfs_rights {
	uint64_t principal; /* a hash of the subject, so a renewal keeps it; never 0 */
	bool read_only;
	bool root_squash;
	char dir[CFS_RIGHTS_DIR_MAX + 1]; /* empty: the whole file system */
};

/* Whether there are files that the holder may not read. */
static inline bool cfs_rights_hide_files(const struct cfs_rights *rights)
{
	return rights->root_squash || rights->dir[0];
}

static inline bool cfs_rights_restrict(const struct cfs_rights *rights)
{
	return rights->read_only || cfs_rights_hide_files(rights);
}

/* "/a/b", of letters, digits and .-_@, without empty, "." or ".." components. */
bool cfs_rights_dir_valid(const char *dir);

#endif
