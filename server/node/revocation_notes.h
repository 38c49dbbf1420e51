/* SPDX-License-Identifier: MIT */
/* revocation_notes.h - reports a failed reload of credentials, and a revocation list that lapses. */
#ifndef CFS_SERVER_NODE_REVOCATION_NOTES_H
#define CFS_SERVER_NODE_REVOCATION_NOTES_H

#include "server/member/notes.h"
#include "tls/creds.h"

/* @creds NULL: the node has no TLS. */
void cfs_revocation_notes(struct cfs_creds *creds, struct cfs_notes *notes);

#endif
