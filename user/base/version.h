/* SPDX-License-Identifier: MIT */
/* version.h - the version of this build, and its 16-bit form in HELLO and in node reports. */
#ifndef CFS_BASE_VERSION_H
#define CFS_BASE_VERSION_H

#include <stdint.h>
#include <stdio.h>

#define CFS_VERSION "0.6"
#define CFS_VERSION_CODE 0x0006u /* major << 8 | minor */
#define CFS_PREVIOUS_VERSION_CODE 0x0005u /* servers refuse older clients */
#define CFS_PREVIOUS_LEVEL 5u /* its highest format level; servers migrate a lower one */
#define CFS_VERSION_TEXT_BYTES sizeof("255.255")

/* Version 0.1 sends no code, which reads as 0. */
static inline const char *cfs_version_text(uint16_t code, char buf[CFS_VERSION_TEXT_BYTES])
{
	snprintf(buf, CFS_VERSION_TEXT_BYTES, "%u.%u", code >> 8, code ? code & 0xffu : 1u);
	return buf;
}

#endif
