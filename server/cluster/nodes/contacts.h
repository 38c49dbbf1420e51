/* SPDX-License-Identifier: MIT */
/*
 * contacts.h - the metadata servers that a node asks when it knows of none that answers: those in
 * its configuration, and those that it remembers in its state directory. They are only hints; the
 * log and the map say who is a member. Main reactor only.
 */
#ifndef CFS_SERVER_CLUSTER_CONTACTS_H
#define CFS_SERVER_CLUSTER_CONTACTS_H

#include "server/member/host.h"

#define CFS_CONTACTS_FILE "members"
#define CFS_CONTACTS_MAX (3 * CFS_NODE_MEMBERS_MAX)

struct cfs_address_list {
	unsigned count;
	char items[CFS_NODE_MEMBERS_MAX][CFS_ADDR_BYTES];
};

struct cfs_contacts {
	struct cfs_address_list loaded; /* from the file, at the start */
	struct cfs_address_list stored; /* what the file has now */
	uint64_t retry_ns; /* after a failed write */
	struct cfs_address_list members; /* the parameters only lend them until the start */
	unsigned count;
	const char *all[CFS_CONTACTS_MAX]; /* the configured ones first; never this node */
};

/* Once the host knows its cluster. Without `members` and `join`, the remembered ones are its `join`. */
void cfs_contacts_load(struct cfs_contacts *c, struct cfs_host *host);
/* Stores the other metadata servers of the host's map, if they have changed. Blocks in that case. */
void cfs_contacts_update(struct cfs_contacts *c, const struct cfs_host *host);

/* Empty if the file is absent or of another cluster. Malformed lines are skipped. */
struct cfs_address_list cfs_contacts_read(const char *state_dir, const uint8_t cluster[16]);

#endif
