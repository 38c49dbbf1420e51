/* SPDX-License-Identifier: MIT */
/* place.h - a path as its open parent directory and its last component, which need not exist. */
#ifndef CFS_TOOLS_VOLUME_PLACE_H
#define CFS_TOOLS_VOLUME_PLACE_H

#include <limits.h>
#include <stdbool.h>

struct place {
	int dir; /* with O_PATH if it is not readable */
	char name[NAME_MAX + 1];
};

/* Declares a place that is closed at the end of its scope. */
#define PLACE(variable) __attribute__((cleanup(place_close))) struct place variable = { .dir = -1 }
void place_close(const struct place *place);

/*
 * Returns 0 or an errno. ENOTTY: the parent is on another file system. EINVAL: the last component is
 * ".", ".." or missing. ENOTDIR also for a slash after a symbolic link.
 */
int place_open(const char *path, struct place *ret_place);

/* Whether something is mounted below the open directory. */
bool place_has_mounts(int dir);
/* Whether it or a directory below it is a mount point, as seen through any of its bind mounts. */
bool place_holds_mounts(int dir);

/* @path without symbolic links in its existing directories. The caller frees it. NULL: see errno. */
char *place_resolve(const char *path);
/* Cuts the last component off an absolute path. False if it is the root. */
bool place_ascend(char *path);
/* The part of @path below @top: "" if they are equal, NULL if it is elsewhere. */
const char *place_below(const char *path, const char *top);

#endif
