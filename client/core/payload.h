/* SPDX-License-Identifier: MIT */
/* payload.h - the bytes of a write, and who writes them. */
#ifndef CFS_CLIENT_PAYLOAD_H
#define CFS_CLIENT_PAYLOAD_H

#include <stdint.h>

struct cfs_payload {
	const char *bytes;
	uint64_t writer; /* tells the threads that write one file apart; only a hint */
};

#endif
