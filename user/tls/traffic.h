/* SPDX-License-Identifier: MIT */
/*
 * traffic.h - a stream (stream.h) after its handshake: records, alerts and key updates. Each
 * direction starts in user space, and may move to the kernel between two records.
 */
#ifndef CFS_TLS_TRAFFIC_H
#define CFS_TLS_TRAFFIC_H

#include "tls/record.h"

/* Wire bytes go to the caller's buffer while it has room, and are pending after that. */
struct cfs_tls_output {
	uint8_t *at;
	size_t room;
	uint8_t *pending;
	size_t n_pending;
};

/* 0 or -ENOMEM, also when more than 64 KiB would be pending. */
int cfs_output_put(struct cfs_tls_output *out, const void *bytes, size_t len);
/* Lends @wire, and moves pending bytes there. */
void cfs_output_begin(struct cfs_tls_output *out, uint8_t *wire, size_t room);

struct cfs_tls_input {
	const uint8_t *at;
	size_t left;
};

enum cfs_traffic_place {
	CFS_TRAFFIC_MOVABLE, /* in user space, and the kernel has not been asked */
	CFS_TRAFFIC_USER,
	CFS_TRAFFIC_KERNEL,
};

/* Starts as zeros. The owner sets the secrets and starts the keys. */
struct cfs_traffic {
	struct cfs_record_key key[CFS_TLS_DIRECTIONS];
	enum cfs_traffic_place place[CFS_TLS_DIRECTIONS];
	bool attached; /* the kernel's TLS layer, to fd */
	int fd;
	uint32_t key_records; /* after so many, the sending key is replaced */
	uint32_t uncounted; /* sends by the kernel since it was asked for its count */
	bool update_due;
	int alert; /* to be sent for the error that was returned; 0: none */
	struct cfs_tls_output out;
	uint8_t *opened; /* the plaintext of one record */
	size_t opened_room;
	uint8_t *pieces; /* `gathered` bytes of an incomplete record */
	size_t gathered;
};

void cfs_traffic_fini(struct cfs_traffic *t);
/* Frees the receive buffers. The plaintext of the last record must not be in use. */
void cfs_traffic_trim(struct cfs_traffic *t);

/* All errors are final, and those of the stream.h function with the same job. */

/**
 * cfs_traffic_open() - consume input up to the end of one record.
 * @place: used for the plaintext if it is large enough
 * Return: the bytes at *ret_plain; 0 if the record is incomplete or carries no data.
 */
ssize_t cfs_traffic_open(struct cfs_traffic *t, struct cfs_tls_input *in, struct iovec place,
			 const uint8_t **ret_plain);
int cfs_traffic_seal(struct cfs_traffic *t, const struct iovec *parts, size_t from, size_t bytes);
/* With the kernel sending, the alert is lost if the socket is full. */
void cfs_traffic_alert(struct cfs_traffic *t, gnutls_alert_description_t alert);

void cfs_traffic_offload(struct cfs_traffic *t, int fd, enum cfs_tls_direction direction);
int cfs_traffic_before_send(struct cfs_traffic *t);
int cfs_traffic_receive_failed(struct cfs_traffic *t, int err);

#endif
