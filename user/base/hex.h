/* SPDX-License-Identifier: MIT */
/* hex.h - bytes as hexadecimal text. Pure. */
#ifndef CFS_BASE_HEX_H
#define CFS_BASE_HEX_H

#include <stdbool.h>
#include <stddef.h>

void cfs_hex_encode(const void *bytes, size_t len, char *ret_text);
/* False unless @text is exactly @len bytes. */
[[nodiscard]] bool cfs_hex_decode(const char *text, size_t len, void *ret_bytes);

#endif
