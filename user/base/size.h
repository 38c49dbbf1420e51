/* SPDX-License-Identifier: MIT */
/* size.h - the size syntax of the configuration file, mount options and commands. Any thread. */
#ifndef CFS_BASE_SIZE_H
#define CFS_BASE_SIZE_H

#include <stddef.h>
#include <stdint.h>

/**
 * cfs_size_parse() - convert a size such as "4096", "16M", "16 MiB", "16mb" or "1.5T" to bytes.
 *
 * The units are B and K, M, G, T, P, E, the latter optionally followed by "i", "B" or "iB", in
 * either case. All are powers of 1024. A fraction needs a unit above B and is rounded down to a
 * whole byte. The result does not depend on the locale.
 *
 * Return: 0, -EINVAL if @text is not a size, or -ERANGE if the size does not fit in 64 bits.
 */
int cfs_size_parse(const char *text, uint64_t *ret_bytes);

/* Writes a size for people, such as "1.2 GiB". Returns @buf. */
const char *cfs_size_text(uint64_t bytes, char *buf, size_t len);

#endif
