/* SPDX-License-Identifier: MIT */
/* wire_tls.h - the messages that carry revocations and certificates (docs/guide/security.md). */
#ifndef CLAUDEFS_WIRE_TLS_H
#define CLAUDEFS_WIRE_TLS_H

enum cfs_tls_opcode {
	/*
	 * ADMIN or PEER. Body: revocation lists in PEM. The reply to a peer has the node's own lists.
	 * That to an admin has status 0 once they are in force and stored, or else a line of text.
	 * Without a body an admin gets the node's lists too.
	 */
	CFS_OP_REVOCATIONS = 118,
	/* The only message of a peer without a certificate, instead of HELLO: user/tls/token.h. */
	CFS_OP_ENROL = 119,
};

#endif
