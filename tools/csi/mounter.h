/* SPDX-License-Identifier: MIT */
/*
 * mounter.h - the parent of a node's clients. It only starts them, and so rarely needs an update.
 *
 * A request is one packet on RUN-DIR/mounter.sock: a JSON object with the strings "id", "source",
 * "target" and "options". The reply is "ok", or an error message. Drivers of later versions meet
 * mounters of this one.
 */
#ifndef CFS_CSI_MOUNTER_H
#define CFS_CSI_MOUNTER_H

#include "tools/csi/grpc/call.h"

/* Serves until @stop_fd is readable, and then ends the clients in order. Returns 0 or -errno. */
int csi_mounter_serve(int stop_fd);
/* Returns a socket, or -errno. */
int csi_mounter_connect(void);
/* Waits up to a minute for the mount. */
enum grpc_code csi_mounter_call(struct grpc_call *call, const char *id, const char *source,
				const char *target, const char *options);

#endif
