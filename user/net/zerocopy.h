/* SPDX-License-Identifier: MIT */
/*
 * zerocopy.h - MSG_ZEROCOPY bookkeeping of one socket, for direct.c. The kernel refers to the
 * sender's pages until the peer has acknowledged them, and then says so on the error queue.
 */
#ifndef CFS_NET_ZEROCOPY_H
#define CFS_NET_ZEROCOPY_H

#include <stdbool.h>
#include <stdint.h>

struct cfs_zerocopy {
	bool on; /* cleared once the kernel reports that it copied after all */
	bool registered; /* the last payload left by SEND_ZC instead: see send_buffer.h */
	uint32_t outstanding; /* sendmsg() calls whose pages it still refers to */
};

/* Turns it on if the socket can, and the peer is so near that waiting for it costs little. */
void cfs_zerocopy_start(struct cfs_zerocopy *z, int fd);
/* Takes the kernel's notifications, without waiting. Returns whether there was one. */
bool cfs_zerocopy_reap(struct cfs_zerocopy *z, int fd);
/* Resets the connection, so that no more of the outstanding pages is transmitted. */
void cfs_zerocopy_abort(int fd);

#endif
