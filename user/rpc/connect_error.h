/* SPDX-License-Identifier: MIT */
/*
 * connect_error.h - why a connection to a server could not be made, in the same words for mounts,
 * the library and commands. Any thread may call these.
 *
 * An errno alone is ambiguous: ETIMEDOUT is a firewall before the connection is accepted, and a
 * hung server after it. A "cause" is -errno, -CFS_TLS_E_* or -CFS_CONNECT_E_*.
 */
#ifndef CFS_RPC_CONNECT_ERROR_H
#define CFS_RPC_CONNECT_ERROR_H

enum cfs_connect_error {
	CFS_CONNECT_E_ADDRESS = 4200, /* above every errno */
	CFS_CONNECT_E_UNKNOWN_HOST,
	CFS_CONNECT_E_RESOLVER,
	CFS_CONNECT_E_DENIED,
	CFS_CONNECT_E_SILENT,
	CFS_CONNECT_E_CLOSED,
	CFS_CONNECT_E_PROTOCOL,
	CFS_CONNECT_E_VERSION,
	CFS_CONNECT_E_CLUSTER,
	CFS_CONNECT_E_BUSY,
	CFS_CONNECT_E_DAMAGED,
};

/* The cause for a result of cfs_rpc_connect(). It may ask the resolver again. */
int cfs_connect_cause(const char *addr, int rc);
/* The cause for a result of the first request; 0 if the right server has answered. */
int cfs_greeting_cause(int rc);
/* A static text. cfs_connect_hint() may add a remedy. */
const char *cfs_connect_strerror(int cause);

#endif
