/* SPDX-License-Identifier: MIT */
/* session.h - the tables of sessions and connections. serve/lifetime.c decides when sessions end. */
#ifndef CFS_SERVER_LEADER_SESSION_SESSION_H
#define CFS_SERVER_LEADER_SESSION_SESSION_H

#include "server/leader/request/request.h"

/* ---- table.c ---- */

struct shard_sess *sess_find(struct cfs_shard *s, uint64_t id);
/* Adds a session of the state, unless the table has it. Return: 0 or -ENOMEM. */
int sess_add(struct cfs_shard *s, uint64_t id, uint32_t slots, const char *name, size_t name_len,
	     struct shard_sess **ret_sess);
void sess_note_reclaimed(struct cfs_shard *s, struct shard_sess *sess);
void sess_end_grace_if_complete(struct cfs_shard *s);
/* True if the session becomes silent when its lease runs out, instead of being evicted. */
bool silence_protects(const struct shard_sess *sess);
enum silence_yield silence_yield(const struct cfs_shard *s, const struct shard_sess *sess);

/* ---- conn.c ---- */

struct shard_conn *conn_find(struct cfs_shard *s, const struct cfs_conn *conn);
/* NULL if out of memory. */
struct shard_conn *conn_new(struct cfs_shard *s, struct cfs_conn *conn, uint64_t session,
			    uint32_t role);
/* Cancels its reads. A mutation goes on, and its slot keeps the reply. */
void conn_free(struct cfs_shard *s, struct shard_conn *c);
void sess_unbind(struct shard_conn *c);

#endif
