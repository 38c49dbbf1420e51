// SPDX-License-Identifier: MIT
/* connect_error.c - see connect_error.h. */
#include "rpc/connect_error.h"

#include <claudefs/wire.h>
#include <errno.h>

#include "base/addr.h"
#include "tls/creds.h"

static int unreachable_cause(const char *addr)
{
	struct cfs_addr resolved;

	switch (cfs_addr_parse(addr, false, &resolved, 1)) {
	case -ENOENT:
		return -CFS_CONNECT_E_UNKNOWN_HOST;
	case -EAGAIN:
		return -CFS_CONNECT_E_RESOLVER;
	default:
		return -EHOSTUNREACH;
	}
}

int cfs_connect_cause(const char *addr, int rc)
{
	struct cfs_addr parsed;

	switch (rc) {
	case -EHOSTUNREACH:
		return unreachable_cause(addr);
	case -EINVAL: /* also the error of a blackhole route */
		if (cfs_addr_parse(addr, true, &parsed, 1) == -EINVAL)
			return -CFS_CONNECT_E_ADDRESS;
		return -ENETUNREACH;
	case -EACCES:
	case -EPERM:
		return -CFS_CONNECT_E_DENIED;
	default:
		return rc;
	}
}

int cfs_greeting_cause(int rc)
{
	switch (rc) {
	case -ETIMEDOUT:
		return -CFS_CONNECT_E_SILENT;
	case -EPIPE:
	case -ECONNRESET:
		return -CFS_CONNECT_E_CLOSED;
	case -EPROTO:
		return -CFS_CONNECT_E_PROTOCOL;
	case CFS_E_VERSION:
		return -CFS_CONNECT_E_VERSION;
	case CFS_E_CLUSTER:
		return -CFS_CONNECT_E_CLUSTER;
	case CFS_E_GRACE:
		return -CFS_CONNECT_E_BUSY;
	case EUSERS:
		return -EUSERS;
	default:
		return rc < 0 ? rc : 0;
	}
}

const char *cfs_connect_strerror(int cause)
{
	switch (-cause) {
	case CFS_CONNECT_E_ADDRESS:
		return "an address is HOST[:PORT] or [V6][:PORT]";
	case CFS_CONNECT_E_UNKNOWN_HOST:
		return "unknown host name";
	case CFS_CONNECT_E_RESOLVER:
		return "the host name cannot be resolved, because no name server answers";
	case CFS_CONNECT_E_DENIED:
		return "a route, firewall rule or security policy prohibits the connection";
	case CFS_CONNECT_E_SILENT:
		return "it accepts the connection, but its answer timed out: it is hung, "
		       "overloaded or no ClaudeFS server, or the path drops large packets "
		       "(check the MTU)";
	case CFS_CONNECT_E_CLOSED:
		return "it closed the connection without an answer: it is stopping, or is no "
		       "ClaudeFS server";
	case CFS_CONNECT_E_PROTOCOL:
		return "its answer is not the ClaudeFS protocol: check the port";
	case CFS_CONNECT_E_VERSION:
		return "it speaks another protocol version";
	case CFS_CONNECT_E_CLUSTER:
		return "it belongs to another cluster";
	case CFS_CONNECT_E_BUSY:
		return "it is starting up, or has too many connections";
	case CFS_CONNECT_E_DAMAGED:
		return "its replies arrive damaged: check the network path, and the memory of both "
		       "machines";
	case EUSERS:
		return "it has too many connections: raise its LimitNOFILE, or give it more memory";
	case ENETUNREACH:
		return "Network is unreachable: this machine has no route to that address";
	case EADDRNOTAVAIL:
		return "this machine has no source address or free port for the connection";
	case EMFILE:
		return "Too many open files in this process: raise its limit (ulimit -n)";
	default:
		return cfs_tls_strerror(cause);
	}
}
