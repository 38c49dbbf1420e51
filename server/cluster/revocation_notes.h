/* SPDX-License-Identifier: MIT */
/* revocation_notes.h - warns before and after this node's revocation list lapses. */
#ifndef CFS_SERVER_CLUSTER_REVOCATION_NOTES_H
#define CFS_SERVER_CLUSTER_REVOCATION_NOTES_H

#include "server/cluster/notes.h"
#include "tls/creds.h"

/* @creds NULL: the node has no TLS. */
void cfs_revocation_notes(struct cfs_creds *creds, struct cfs_notes *notes);

#endif
