/* SPDX-License-Identifier: MIT */
/*
 * direct.h - drives a channel (channel.h) from the calling thread, which waits on the socket itself.
 *
 * This spares a request the hand-off to a reactor, and needs no io_uring. Bodies and payloads are
 * received into the caller's buffers. Nothing is allocated after connecting, except by TLS.
 *
 * One thread at a time. Deadlines are in cfs_boot_ns() time. Once a connection is broken, every
 * call returns the error that broke it.
 */
#ifndef CFS_NET_DIRECT_H
#define CFS_NET_DIRECT_H

#include "net/channel.h"
#include "net/zerocopy.h"

#define CFS_DIRECT_PARTS_MAX 60u /* of one body */
#define CFS_DIRECT_NO_DEADLINE UINT64_MAX

#define CFS_DIRECT_WATCH_MS 100u

/* Lets the owner end a wait for lack of progress, before its deadline. */
struct cfs_direct_watch {
	/*
	 * Called every CFS_DIRECT_WATCH_MS of a wait in which the peer has neither sent nor accepted a
	 * byte for @quiet_ns, and as often with 0 while a message trickles in. Returns 0 to wait on, or
	 * a negative error that breaks the connection.
	 */
	int (*quiet)(struct cfs_direct_watch *watch, uint64_t quiet_ns);
};

/* The owner embeds this struct, may read `err`, and may set `watch`. */
struct cfs_direct {
	int err; /* 0, or the negative error that broke the connection */
	int fd;
	struct cfs_direct_watch *watch; /* or NULL */
	uint64_t watched_ns;
	bool sent; /* nothing was received since the last send, so wait before reading */
	uint32_t rx_at, rx_len, rx_size; /* rx[rx_at, rx_len) is received and not yet fed */
	uint8_t *rx;
	uint8_t *staging; /* CFS_CHANNEL_STAGING_BYTES, if the channel is staged */
	struct cfs_zerocopy zerocopy;
	struct cfs_channel channel;
};

/*
 * What ends a receive early. Between messages, -ETIMEDOUT and -EINTR leave the connection usable.
 * Inside a message both break it, and the interrupt counts only after 2 s of silence.
 */
struct cfs_direct_wait {
	uint64_t deadline_ns;
	int interrupt_fd; /* interrupts while it is readable; -1 for none */
	bool nonblocking; /* -EAGAIN instead of any wait, which leaves the connection usable */
};

/**
 * cfs_direct_connect() - connect to the first address of @addr that answers.
 * @link: NULL for the defaults. Its credentials are borrowed until cfs_direct_close(), and the first
 *        send does the handshake.
 * @timeout_ms: for all addresses together, without the resolver
 * Return: 0; -EINVAL malformed address; -EHOSTUNREACH unknown name; -ENOMEM; errors of connect(2).
 * After an error there is nothing to close.
 */
int cfs_direct_connect(struct cfs_direct *d, const char *addr, const struct cfs_link_opts *link,
		       uint32_t timeout_ms);
void cfs_direct_close(struct cfs_direct *d);
struct cfs_link_info cfs_direct_describe(const struct cfs_direct *d);

/**
 * cfs_direct_send() - seal @hdr, and return once the socket has taken the whole message.
 *
 * A large payload may be sent without a copy. The call then waits until the peer has acknowledged
 * those pages, so the caller can reuse them in either case. Buffers from send_buffer.h are
 * cheapest to send.
 *
 * Return: 0; -EMSGSIZE, and nothing was sent; any other error breaks the connection.
 */
int cfs_direct_send(struct cfs_direct *d, struct cfs_msg_hdr *hdr, const struct iovec *body,
		    unsigned n_body, const void *payload, uint32_t payload_len,
		    uint64_t deadline_ns);

/* Sends whole messages that the caller has sealed (header.h). Returns as cfs_direct_send(). */
int cfs_direct_send_sealed(struct cfs_direct *d, void *messages, size_t bytes,
			   uint64_t deadline_ns);

/* A payload that the kernel takes from a file's page cache, without a copy. */
struct cfs_file_range {
	int fd;
	uint32_t len;
	uint64_t off;
};

/**
 * cfs_direct_send_file() - as cfs_direct_send(). The process must ignore SIGPIPE.
 *
 * The peer gets whatever the pages hold when they are transmitted, which is after this returns.
 *
 * Return: also -EOPNOTSUPP with TLS, and nothing was sent; -ENODATA if the file is too short.
 */
int cfs_direct_send_file(struct cfs_direct *d, struct cfs_msg_hdr *hdr, const struct iovec *body,
			 unsigned n_body, const struct cfs_file_range *payload,
			 uint64_t deadline_ns);

/**
 * cfs_direct_recv_header() - wait for the verified header of the next message.
 *
 * cfs_direct_recv_rest() or cfs_direct_discard_rest() must follow.
 *
 * Return: 0; -ETIMEDOUT; -EINTR; -EPIPE if the peer closed between messages, -ECONNRESET if inside
 * one; -EPROTO for a malformed message; -CFS_TLS_E_*; socket errors.
 */
int cfs_direct_recv_header(struct cfs_direct *d, const struct cfs_direct_wait *wait,
			   struct cfs_msg_hdr *ret_hdr);
/* Receives body and payload, and verifies the body. -EPROTO also if they do not fit. */
int cfs_direct_recv_rest(struct cfs_direct *d, const struct cfs_direct_wait *wait,
			 struct iovec body, struct iovec payload);
int cfs_direct_discard_rest(struct cfs_direct *d, const struct cfs_direct_wait *wait);

/* Breaks the connection with @err, unless it is broken already. Returns the error that broke it. */
int cfs_direct_break(struct cfs_direct *d, int err);

#endif
