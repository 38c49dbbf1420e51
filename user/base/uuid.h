/* SPDX-License-Identifier: MIT */
/* uuid.h - the text form of a UUID. */
#ifndef CFS_BASE_UUID_H
#define CFS_BASE_UUID_H

#include <stdint.h>
#include <stdio.h>

#define CFS_UUID_TEXT_BYTES 37u

static inline void cfs_uuid_text(char out[CFS_UUID_TEXT_BYTES], const uint8_t u[16])
{
	snprintf(out, CFS_UUID_TEXT_BYTES,
		 "%02x%02x%02x%02x-%02x%02x-%02x%02x-%02x%02x-%02x%02x%02x%02x%02x%02x", u[0], u[1],
		 u[2], u[3], u[4], u[5], u[6], u[7], u[8], u[9], u[10], u[11], u[12], u[13], u[14],
		 u[15]);
}

#endif
