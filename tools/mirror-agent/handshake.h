/* SPDX-License-Identifier: MIT */
/*
 * handshake.h - connects two agents with TLS 1.3 and a pre-shared key (RFC 8446, psk_dhe_ke). The
 * identity is the mirror's id. Blocking, with deadlines; any thread.
 */
#ifndef CFS_MIRROR_HANDSHAKE_H
#define CFS_MIRROR_HANDSHAKE_H

#include "mirror_config/config.h"

#include <claudefs/wire_mirror.h>
#include <gnutls/gnutls.h>

struct cfs_agent_socket {
	int fd; /* non-blocking */
	gnutls_session_t tls; /* NULL within one process */
	gnutls_psk_client_credentials_t client;
	gnutls_psk_server_credentials_t server;
};

/* Finds the configuration of side 1: 0 or -errno. The peer is not authenticated yet. */
typedef int cfs_find_config_fn(void *arg, uint64_t id, struct cfs_mirror_config *ret_config);

struct cfs_attempt {
	struct cfs_agent_socket socket;
	char error[CFS_MIRROR_ERROR_MAX];
};

/*
 * Tries the addresses from *@address on, and advances that: the next attempt starts at another one,
 * since an agent may answer and yet be unable to work. False: see the error.
 */
bool cfs_handshake_reach(uint64_t id, const struct cfs_mirror_config *config, unsigned *address,
			 struct cfs_attempt *ret_attempt);
/* Returns NULL, or closes the socket and returns static text that says why it failed. */
const char *cfs_handshake_accept(struct cfs_agent_socket *socket, cfs_find_config_fn *find,
				 void *arg);
void cfs_agent_socket_close(struct cfs_agent_socket *socket);

#endif
