/* SPDX-License-Identifier: MIT */
/*
 * tickets.h - session resumption (RFC 8446 2.2; docs/guide/security.md). Thread-safe.
 *
 * A ticket works only at the server that issued it. Servers share no ticket key, because its holders
 * could impersonate anybody, even after their own certificates were revoked.
 */
#ifndef CFS_TLS_TICKETS_H
#define CFS_TLS_TICKETS_H

#include "tls/creds.h"

#define CFS_TICKET_LIFETIME_S 86400

/* Whether the next connection to the address @server would offer a ticket. */
bool cfs_tickets_have(struct cfs_creds *creds, const char *server);

#endif
