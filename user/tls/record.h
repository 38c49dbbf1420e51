/* SPDX-License-Identifier: MIT */
/*
 * record.h - TLS 1.3 record protection in one direction (RFC 8446 5.2, 5.3, 7.2, 7.3).
 *
 * GnuTLS supplies the secret, the key derivation and the cipher. Its own record functions are not
 * used after the handshake: they copy every byte twice more, and cannot follow a key that the
 * kernel has used.
 */
#ifndef CFS_TLS_RECORD_H
#define CFS_TLS_RECORD_H

#include <gnutls/crypto.h>
#include <stdint.h>
#include <sys/uio.h>

#include "tls/stream.h"

#define CFS_RECORD_HEADER 5u
#define CFS_RECORD_TAG 16u
#define CFS_RECORD_OVERHEAD (CFS_RECORD_HEADER + 1 + CFS_RECORD_TAG)
#define CFS_RECORD_WIRE_MAX (CFS_TLS_RECORD_BYTES + CFS_RECORD_OVERHEAD)

enum cfs_record_type {
	CFS_RECORD_ALERT = 21,
	CFS_RECORD_HANDSHAKE = 22,
	CFS_RECORD_DATA = 23,
};

/* Starts as zeros. The owner sets the secret, then calls cfs_record_key_start(). */
struct cfs_record_key {
	uint8_t secret[48];
	unsigned secret_len;
	gnutls_cipher_algorithm_t cipher;
	gnutls_mac_algorithm_t hash;
	uint8_t key[32], iv[12];
	uint64_t seq; /* of the next record */
	gnutls_aead_cipher_hd_t aead;
};

/* Both return 0 or a GnuTLS code. */
int cfs_record_key_start(struct cfs_record_key *k, gnutls_cipher_algorithm_t cipher,
			 gnutls_mac_algorithm_t hash);
int cfs_record_key_update(struct cfs_record_key *k);
void cfs_record_key_wipe(struct cfs_record_key *k);

/**
 * cfs_record_seal() - write one record of @bytes + CFS_RECORD_OVERHEAD bytes to @wire.
 * @parts, @from, @bytes: 1 to CFS_TLS_RECORD_BYTES bytes, from this offset into the parts
 * Return: 0 or a GnuTLS code.
 */
int cfs_record_seal(struct cfs_record_key *k, enum cfs_record_type type, const struct iovec *parts,
		    size_t from, size_t bytes, uint8_t *wire);

/* The size of the whole record with this header, at most CFS_RECORD_WIRE_MAX; 0 if it is invalid. */
size_t cfs_record_size(const uint8_t header[CFS_RECORD_HEADER]);

/* The room that opening a record of @size bytes needs. */
static inline size_t cfs_record_room(size_t size)
{
	return size - CFS_RECORD_HEADER - CFS_RECORD_TAG;
}

/* Decrypts a whole record. Returns the bytes of content at @plain, or a GnuTLS code. */
ssize_t cfs_record_open(struct cfs_record_key *k, const uint8_t *record, size_t size,
			uint8_t *plain, uint8_t *ret_type);

#endif
