/* SPDX-License-Identifier: MIT */
/* lookup.h - name resolution, for the calls that take a directory and a name. */
#ifndef CFS_LIB_LOOKUP_H
#define CFS_LIB_LOOKUP_H

#include "client/lib/call.h"

/* Checks that @name is one component and that the caller may search @dir. */
int cfs_lib_enter_dir(struct cfs_lib_call *call, uint64_t dir, const char *name,
		      struct cfs_attr *ret_dir_attr);
/* These check no permissions, and offer their result to the application's cache. */
int cfs_lib_find(struct cfs_lib_call *call, uint64_t dir, const char *name,
		 enum cfs_lookup_attr want, struct cfs_attr *ret_attr);
int cfs_lib_stat(struct cfs_lib_call *call, uint64_t ino, struct cfs_attr *ret_attr);

static inline bool cfs_lib_is_dots(const char *name)
{
	return !strcmp(name, ".") || !strcmp(name, "..");
}

#endif
