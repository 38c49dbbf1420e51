/* SPDX-License-Identifier: MIT */
/*
 * link_table.h - descriptions of connections, published by the threads that own them for status
 * documents. The table's lock is held only to copy or count entries, never across I/O.
 */
#ifndef CFS_NET_LINK_TABLE_H
#define CFS_NET_LINK_TABLE_H

#include <pthread.h>

#include "base/addr.h"
#include "base/list.h"
#include "net/link.h"
#include "tls/creds.h"

#define CFS_LINKS_LISTED_MAX 256u
#define CFS_LINK_KINDS_MAX 128u /* more than there are combinations in cfs_link_info */

struct cfs_link_desc {
	struct cfs_link_info info;
	const char *use; /* static text */
	char peer[CFS_ADDR_MAX];
	/* Of the peer's certificate. CFS_CERT_NONE: there is none, or it is not known. */
	enum cfs_cert_role role;
	time_t expires;
	char name[CFS_CERT_NAME_MAX + 1];
};

/* @who may be NULL. */
struct cfs_link_desc cfs_link_desc(struct cfs_link_info info, const char *use, const char *peer,
				   const struct cfs_identity *who);

struct cfs_link_table {
	pthread_mutex_t lock;
	struct cfs_list entries;
};

/* Only the thread that owns the connection passes an entry to these functions. */
struct cfs_link_entry {
	struct cfs_list link;
	struct cfs_link_table *table;
	uint32_t uses;
	struct cfs_link_desc desc;
};

void cfs_link_table_init(struct cfs_link_table *table);
void cfs_link_table_destroy(struct cfs_link_table *table);
/* NULL if out of memory. The functions below accept that, and the connection is not reported. */
struct cfs_link_entry *cfs_link_table_add(struct cfs_link_table *table, struct cfs_link_desc desc);
void cfs_link_entry_free(struct cfs_link_entry *entry);
void cfs_link_entry_update(struct cfs_link_entry *entry, struct cfs_link_info info);

/* Counts a use. The transport and offloads change, mostly early: due on 16 uses, then every 64th. */
static inline bool cfs_link_entry_due(struct cfs_link_entry *entry)
{
	return entry && (entry->uses++ < 16 || entry->uses % 64 == 0);
}

typedef void cfs_link_visit_fn(void *arg, const struct cfs_link_desc *desc);
/* @visit runs under the table's lock. */
void cfs_link_table_visit(struct cfs_link_table *table, cfs_link_visit_fn *visit, void *arg);

/* The first CFS_LINKS_LISTED_MAX connections, and counts of all. Starts zeroed; too big for a stack. */
struct cfs_link_census {
	unsigned total, n_kinds;
	struct cfs_link_desc listed[CFS_LINKS_LISTED_MAX];
	struct {
		struct cfs_link_info info;
		unsigned count;
	} kinds[CFS_LINK_KINDS_MAX];
};

cfs_link_visit_fn cfs_link_census_add;
/* Sets `links`, `links_omitted` and `link_counts` in @doc. */
void cfs_link_census_json(const struct cfs_link_census *census, struct json_t *doc);

#endif
