/* SPDX-License-Identifier: MIT */
/*
 * rewrite_i.h - changes to a private copy of a state, which bypass the log. They count as part of
 * the entry that was applied last. All functions return 0 or -errno.
 */
#ifndef CFS_SERVER_META_REWRITE_I_H
#define CFS_SERVER_META_REWRITE_I_H

#include "server/meta/meta_i.h"

/* One transaction. @step is repeated if the map has to grow. */
int cfs_ms_transact(struct cfs_meta *m, int (*step)(struct cfs_tx *t, void *arg), void *arg);

/* @v is valid until the first write. */
typedef int cfs_ms_visit_fn(struct cfs_tx *t, const struct cfs_key *k, const MDB_val *v);
/* Visits all keys of a type, @batch in each transaction. */
int cfs_ms_for_each(struct cfs_meta *m, enum cfs_key_type type, unsigned batch,
		    cfs_ms_visit_fn *visit);

/* ops/op_session.c */
int cfs_ms_end_sessions(struct cfs_meta *m);

#endif
