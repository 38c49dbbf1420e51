/* SPDX-License-Identifier: MIT */
/*
 * tunnel.h - messages between two agents, with keepalives and a bandwidth limit.
 *
 * One thread at a time sends, and one receives. Any thread may ping or stop it. The first reason to
 * stop is kept, and from then on the functions that return int fail with -ECANCELED.
 */
#ifndef CFS_MIRROR_TUNNEL_H
#define CFS_MIRROR_TUNNEL_H

#include "base/base.h"
#include "tools/mirror-agent/handshake.h"

#include <claudefs/wire_mirror.h>
#include <pthread.h>
#include <stdatomic.h>

#define CFS_TUNNEL_FRAME_MAX (256u << 10)

enum cfs_tunnel_type {
	CFS_TUNNEL_PING = 1, /* these two may come between the frames of a message */
	CFS_TUNNEL_CLOSE, /* the sender's error, if any */
	CFS_TUNNEL_HELLO,
	CFS_TUNNEL_CONFIG, /* side 0's, after each state with a new config_hash */
	CFS_TUNNEL_STATE, /* cfs_end_state */
	CFS_TUNNEL_BEGIN, /* cfs_mirror_point */
	CFS_TUNNEL_PARCEL,
	CFS_TUNNEL_PARCEL_ZSTD,
	CFS_TUNNEL_PROGRESS, /* cfs_round_progress */
	CFS_TUNNEL_REPAIR, /* repair.h */
	CFS_TUNNEL_MARK, /* before the parcels: 1 if the round is incomplete */
	/* The rest is for trees. */
	CFS_TUNNEL_SUSPEND, /* instead of a parcel: the round's turn is over. One word, 0 */
	CFS_TUNNEL_TASK, /* task.h */
	CFS_TUNNEL_RESULT,
	CFS_TUNNEL_VISIT, /* lane.h */
	CFS_TUNNEL_SETTINGS, /* settings.h; also for an end by itself */
	CFS_TUNNEL_TYPES,
};

struct cfs_tunnel_frame {
	cfs_le32 len; /* of what follows */
	cfs_le16 type;
	cfs_le16 more; /* the message continues in another frame */
};
_Static_assert(sizeof(struct cfs_tunnel_frame) == 8, "cfs_tunnel_frame");

enum cfs_tunnel_state {
	CFS_TUNNEL_OPEN,
	CFS_TUNNEL_STOPPED, /* by this agent */
	CFS_TUNNEL_CLOSED, /* by the peer */
	CFS_TUNNEL_BROKEN,
};

struct cfs_tunnel {
	_Atomic enum cfs_tunnel_state state;
	char error[CFS_MIRROR_ERROR_MAX]; /* constant once it is not open; may be empty */
	int stop_fd; /* readable once it is not open */
	_Atomic uint64_t bytes; /* sent and received; the owner may reset it */
	_Atomic uint64_t heard_ms;
	_Atomic uint64_t message_ms; /* of the last frame in either direction, besides keepalives */
	uint64_t bandwidth; /* bytes per second, or 0; for the sending thread */

	/* private */
	struct cfs_agent_socket socket;
	pthread_mutex_t lock; /* for the TLS session and for stopping; never held while waiting */
	pthread_mutex_t frame_lock; /* held while a frame is sent */
	char reason[CFS_MIRROR_ERROR_MAX]; /* for the peer, which escapes it */
	bool torn; /* a frame was sent in part */
	uint64_t sent_ms, stopped_ms, paced_ns;
	struct cfs_tunnel_frame next; /* a header that has been read, unless its type is 0 */
};

/* Takes @socket, also on failure. 0 or -errno. */
int cfs_tunnel_open(struct cfs_tunnel *t, struct cfs_agent_socket *socket);
/* Tells the peer why it has stopped. No other thread may still use it. */
void cfs_tunnel_close(struct cfs_tunnel *t);

int cfs_tunnel_fail(struct cfs_tunnel *t, const char *format, ...) CFS_PRINTF(2, 3);
/* Fails because the peer has sent an invalid @what. */
int cfs_tunnel_reject(struct cfs_tunnel *t, const char *what);
/* Stops without an error. */
int cfs_tunnel_stop(struct cfs_tunnel *t);

int cfs_tunnel_send(struct cfs_tunnel *t, enum cfs_tunnel_type type, const void *body, size_t len);
int cfs_tunnel_send_words(struct cfs_tunnel *t, enum cfs_tunnel_type type, const void *words,
			  size_t size);
/* Sends a keepalive if one is due. Call it at least once a second. */
void cfs_tunnel_ping(struct cfs_tunnel *t);

/* Returns the type of the next message, or 0 after @timeout_ms, unless that is -1. */
int cfs_tunnel_peek(struct cfs_tunnel *t, int timeout_ms);
/* Returns the length of the next message, which must have this type and fit. */
int cfs_tunnel_receive(struct cfs_tunnel *t, enum cfs_tunnel_type type, void *body, size_t size);
int cfs_tunnel_receive_words(struct cfs_tunnel *t, enum cfs_tunnel_type type, void *words,
			     size_t size);

#endif
