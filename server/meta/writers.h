/* SPDX-License-Identifier: MIT */
/*
 * writers.h - the single writers of directories (docs/internals/silence.md). Format level 5.
 *
 * key             value
 * WRITER dir      the writer's le64 token, and the name of its node
 * CLAIM session   cfs_writer_claim. With another token than the writer's, the session is deposed
 */
#ifndef CFS_SERVER_META_WRITERS_H
#define CFS_SERVER_META_WRITERS_H

#include "server/meta/meta.h"

#include <claudefs/wire_writer.h>

enum cfs_writer_role { CFS_WRITER_NO_CLAIM, CFS_WRITER_CURRENT, CFS_WRITER_DEPOSED };

/* A claim that cannot be read is deposed. @ret_dir is set for a current one, and may be NULL. */
enum cfs_writer_role cfs_meta_writer_role(struct cfs_meta *m, uint64_t session, uint64_t *ret_dir);

/* ---- for the state machine ---- */
struct cfs_tx;

enum cfs_writer_role cfs_ms_writer_role(struct cfs_tx *t, uint64_t session, uint64_t *ret_dir);
int cfs_ms_claim_put(struct cfs_tx *t, uint64_t session, const struct cfs_writer_claim *claim);
/* Deletes the key of a session or directory that ends, if it has one; in session.c. */
int cfs_ms_claim_drop(struct cfs_tx *t, uint64_t session);
int cfs_ms_writer_drop(struct cfs_tx *t, uint64_t dir);
/* Answers a well-formed request for a directory that exists. */
int cfs_ms_writer_decide(struct cfs_tx *t, const struct cfs_writer_req *req, const char *name);
int cfs_ms_op_writer(struct cfs_tx *t, const uint8_t *body, uint32_t len); /* op_session.c */

#endif
