/* SPDX-License-Identifier: MIT */
/* connection.h - gRPC over one HTTP/2 connection. For the server's thread only. */
#ifndef CFS_CSI_CONNECTION_H
#define CFS_CSI_CONNECTION_H

#include "tools/csi/grpc/call.h"

struct grpc_connection;

/* Borrows both descriptors. NULL: out of memory. */
struct grpc_connection *grpc_connection_create(int fd, int wake_fd,
					       const struct grpc_method *methods);
/* Handlers that are running continue. */
void grpc_connection_destroy(struct grpc_connection *connection);
/* False: the peer has violated the protocol. */
bool grpc_connection_receive(struct grpc_connection *connection, const uint8_t *data, size_t size);
/* Answers the calls that are done or overdue. Returns the events to poll for; 0: it has ended. */
short grpc_connection_send(struct grpc_connection *connection);

#endif
