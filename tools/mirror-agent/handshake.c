// SPDX-License-Identifier: MIT
/* handshake.c - see handshake.h. */
#include "tools/mirror-agent/handshake.h"

#include "tools/mirror-agent/wait.h"
#include "net/socket.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { CONNECT_MS = 5000, HANDSHAKE_MS = 10000, ID_DIGITS = 16 };

#define SESSION_FLAGS (GNUTLS_NONBLOCK | GNUTLS_NO_SIGNAL | GNUTLS_NO_TICKETS)
#define PRIORITIES \
	"NORMAL:-VERS-ALL:+VERS-TLS1.3:-KX-ALL:+ECDHE-PSK:-CIPHER-ALL:+AES-128-GCM:+CHACHA20-POLY1305"

void cfs_agent_socket_close(struct cfs_agent_socket *socket)
{
	if (socket->tls)
		gnutls_deinit(socket->tls);
	if (socket->client)
		gnutls_psk_free_client_credentials(socket->client);
	if (socket->server)
		gnutls_psk_free_server_credentials(socket->server);
	close(socket->fd);
	*socket = (struct cfs_agent_socket){ .fd = -1 };
}

/* Returns a GnuTLS status. */
static int negotiate(struct cfs_agent_socket *s, unsigned role, void *credentials, void *context)
{
	const uint64_t until_ms = cfs_agent_now_ms() + HANDSHAKE_MS;
	int rc = gnutls_init(&s->tls, role | SESSION_FLAGS);

	if (!rc)
		rc = gnutls_priority_set_direct(s->tls, PRIORITIES, NULL);
	if (!rc)
		rc = gnutls_credentials_set(s->tls, GNUTLS_CRD_PSK, credentials);
	if (rc)
		return rc;
	cfs_socket_tune(s->fd);
	gnutls_session_set_ptr(s->tls, context);
	gnutls_transport_set_int(s->tls, s->fd);
	while ((rc = gnutls_handshake(s->tls)) && !gnutls_error_is_fatal(rc)) {
		if (cfs_agent_now_ms() >= until_ms)
			return GNUTLS_E_TIMEDOUT;
		cfs_agent_poll(s->fd, gnutls_record_get_direction(s->tls) ? POLLOUT : POLLIN, -1,
			       until_ms);
	}
	if (!rc && gnutls_auth_get_type(s->tls) != GNUTLS_CRD_PSK)
		rc = GNUTLS_E_INSUFFICIENT_CREDENTIALS;
	if (rc)
		gnutls_alert_send_appropriate(s->tls, rc);
	return rc;
}

static const char *conclude(struct cfs_agent_socket *s, int rc)
{
	if (!rc)
		return NULL;
	cfs_agent_socket_close(s);
	switch (rc) {
	case GNUTLS_E_FATAL_ALERT_RECEIVED:
	case GNUTLS_E_RECEIVED_ILLEGAL_PARAMETER:
		return "the secret differs, or the second site cannot find the mirror";
	case GNUTLS_E_PULL_ERROR:
	case GNUTLS_E_PUSH_ERROR:
	case GNUTLS_E_PREMATURE_TERMINATION:
		return "the connection was closed during the TLS handshake";
	default:
		return gnutls_strerror(rc);
	}
}

static int connect_to(const struct cfs_addr *addr)
{
	const int fd = cfs_socket_open(addr, SOCK_NONBLOCK, false);
	int err = ETIMEDOUT;
	socklen_t len = sizeof(err);

	if (fd < 0)
		return fd;
	if (connect(fd, (const struct sockaddr *)&addr->ss, addr->len) && errno != EINPROGRESS)
		err = errno;
	else if (cfs_agent_poll(fd, POLLOUT, -1, cfs_agent_now_ms() + CONNECT_MS))
		getsockopt(fd, SOL_SOCKET, SO_ERROR, &err, &len);
	if (err)
		close(fd);
	return err ? -err : fd;
}

static const char *dial(const char *address, uint64_t id, const struct cfs_mirror_config *config,
			struct cfs_agent_socket *ret_socket)
{
	const gnutls_datum_t key = { (unsigned char *)config->secret, sizeof(config->secret) };
	struct cfs_addr addrs[CFS_ADDRS_MAX];
	const int n = cfs_addr_parse(address, false, addrs, CFS_ADDRS_MAX);
	struct cfs_agent_socket s = { .fd = -1 };
	char identity[ID_DIGITS + 1];
	int rc;

	if (n < 0)
		return "its name cannot be resolved";
	for (int i = 0; i < n && s.fd < 0; i++)
		s.fd = connect_to(&addrs[i]);
	if (s.fd < 0)
		return strerror(-s.fd);
	snprintf(identity, sizeof(identity), "%016" PRIx64, id);
	rc = gnutls_psk_allocate_client_credentials(&s.client);
	if (!rc)
		rc = gnutls_psk_set_client_credentials(s.client, identity, &key,
						       GNUTLS_PSK_KEY_RAW);
	if (!rc)
		rc = negotiate(&s, GNUTLS_CLIENT, s.client, NULL);
	if (!rc)
		*ret_socket = s;
	return conclude(&s, rc);
}

bool cfs_handshake_reach(uint64_t id, const struct cfs_mirror_config *config, unsigned *address,
			 struct cfs_attempt *ret_attempt)
{
	snprintf(ret_attempt->error, sizeof(ret_attempt->error), "the other site has no address");
	for (unsigned i = 0; i < config->n_addresses; i++) {
		const char *name = config->addresses[(*address)++ % config->n_addresses];
		const char *why = dial(name, id, config, &ret_attempt->socket);

		if (!why)
			return true;
		snprintf(ret_attempt->error, sizeof(ret_attempt->error),
			 "cannot connect to the agent at %.300s: %s", name, why);
	}
	return false;
}

struct lookup {
	cfs_find_config_fn *find;
	void *arg;
	uint64_t id;
};

/* One connection may name only one mirror, so the key that it proves is that mirror's. */
static int find_key(gnutls_session_t tls, const char *identity, gnutls_datum_t *ret_key)
{
	enum { USE_RANDOM_KEY = 1 }; /* an unknown mirror fails as a wrong secret does */
	struct lookup *lookup = gnutls_session_get_ptr(tls);
	const uint64_t id = strtoull(identity, NULL, 16);
	struct cfs_mirror_config config;

	if (!id || (lookup->id && lookup->id != id))
		return -1;
	lookup->id = id;
	if (lookup->find(lookup->arg, id, &config))
		return USE_RANDOM_KEY;
	ret_key->size = sizeof(config.secret);
	ret_key->data = gnutls_malloc(ret_key->size);
	if (!ret_key->data)
		return -1;
	memcpy(ret_key->data, config.secret, ret_key->size);
	return 0;
}

const char *cfs_handshake_accept(struct cfs_agent_socket *socket, cfs_find_config_fn *find,
				 void *arg)
{
	struct lookup lookup = { .find = find, .arg = arg };
	int rc = gnutls_psk_allocate_server_credentials(&socket->server);

	if (!rc) {
		gnutls_psk_set_server_credentials_function(socket->server, find_key);
		rc = negotiate(socket, GNUTLS_SERVER, socket->server, &lookup);
	}
	return conclude(socket, rc);
}
