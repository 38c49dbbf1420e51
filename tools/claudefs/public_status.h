/* SPDX-License-Identifier: MIT */
/* public_status.h - asks the socket that a mount has for ordinary users. */
#ifndef CFS_TOOLS_PUBLIC_STATUS_H
#define CFS_TOOLS_PUBLIC_STATUS_H

#include <jansson.h>
#include <stdbool.h>

/* A mount that has such a socket: that of the working directory, or else the first. */
bool public_find_mount(char *ret_dir, size_t size);

/* @path is anywhere on the mount. Both return NULL if that has no such socket. */
json_t *public_status(const char *path);
/* It waits for up to 10 s. */
json_t *public_health(const char *path);

#endif
