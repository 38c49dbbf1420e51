/* SPDX-License-Identifier: MIT */
/* transport_i.h - private to transport*.c: what the ways of requests share. */
#ifndef CFS_CLIENT_TRANSPORT_I_H
#define CFS_CLIENT_TRANSPORT_I_H

#include "client/core/chan.h"
#include "client/transport/transport.h"

#include <stddef.h>
#include <sys/types.h>
#include <sys/uio.h>

#define CFS_WAKE_SIGNAL	SIGUSR2		/* interrupts whoever waits for a request, at the end */

/*
 * hand a request to libfuse's operations: a fuse_in_header and what belongs to it, len bytes. True: a
 * stand-in has answered it
 */
bool cfs_transport_serve(struct cfs_client *c, struct cfs_chan *chan, char *bytes, size_t len);
/* Fails the queued requests whose callers give up, and starts a worker if another may have one. */
void cfs_transport_tend_queue(struct cfs_transport *t);

#endif
