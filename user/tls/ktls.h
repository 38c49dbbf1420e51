/* SPDX-License-Identifier: MIT */
/* ktls.h - the kernel's TLS socket interface. Nothing here waits. Failures are -errno. */
#ifndef CFS_TLS_KTLS_H
#define CFS_TLS_KTLS_H

#include "tls/record.h"

/* Fails without the tls module, and on MPTCP. Bytes pass unchanged until a direction has a key. */
int cfs_ktls_attach(int fd);
/* Replacing a key needs Linux 6.14. */
int cfs_ktls_set_key(int fd, enum cfs_tls_direction direction, const struct cfs_record_key *k);
/* Sets k->seq to the number of records that the kernel has sent with the key. */
int cfs_ktls_count_sent(int fd, struct cfs_record_key *k);

int cfs_ktls_send_control(int fd, enum cfs_record_type type, const struct iovec *content);
/* Returns the bytes that were stored in @content. */
ssize_t cfs_ktls_receive_control(int fd, struct iovec content, uint8_t *ret_type);

#endif
