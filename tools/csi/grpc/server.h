/* SPDX-License-Identifier: MIT */
/* server.h - the event loop of a gRPC server. */
#ifndef CFS_CSI_SERVER_H
#define CFS_CSI_SERVER_H

#include "tools/csi/grpc/call.h"

#define GRPC_LISTENERS 2

/*
 * Serves until @stop_fd is readable, and then gives running calls 10 s. A listener may be -1.
 * Returns 0 or -errno.
 */
int grpc_serve(const int listeners[GRPC_LISTENERS], int stop_fd, const struct grpc_method *methods);

#endif
