// SPDX-License-Identifier: MIT
/* lane: gate,long */
/*
 * Fuzz target: TLS records after the handshake. The input is a cut size, then items of type, length
 * and content. Type 0 goes on the wire as it is; others are sealed with the peer's key. Whatever
 * data arrives must be the content that was sealed.
 */
#include <string.h>

#include "tls/traffic.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void start_key(struct cfs_record_key *k)
{
	k->secret_len = 32;
	CFS_ASSERT(!cfs_record_key_start(k, GNUTLS_CIPHER_AES_128_GCM, GNUTLS_MAC_SHA256));
}

/* False once the connection has failed. */
static bool deliver(struct cfs_traffic *t, struct iovec wire, size_t cut,
		    const struct iovec *content)
{
	uint8_t place[64];

	for (size_t at = 0; at < wire.iov_len; at += cut) {
		struct cfs_tls_input in = { (uint8_t *)wire.iov_base + at,
					    cfs_min(cut, wire.iov_len - at) };

		while (in.left) {
			const uint8_t *plain;
			const ssize_t n = cfs_traffic_open(
				t, &in, (struct iovec){ place, sizeof(place) }, &plain);

			if (n < 0)
				return false;
			CFS_ASSERT(!n || ((size_t)n == content->iov_len &&
					  !memcmp(plain, content->iov_base, (size_t)n)));
		}
	}
	return true;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct cfs_traffic t = { 0 };
	struct cfs_record_key peer = { 0 };
	bool alive = true;

	start_key(&peer);
	start_key(&t.key[CFS_TLS_RECEIVE]);
	for (size_t at = 1; alive && at + 2 < size && data[at + 1];) {
		const uint8_t type = data[at];
		uint8_t bytes[UINT8_MAX], record[UINT8_MAX + CFS_RECORD_OVERHEAD];
		const struct iovec content = { bytes,
					       cfs_min((size_t)data[at + 1], size - at - 2) };
		struct iovec wire = content;

		memcpy(bytes, data + at + 2, content.iov_len);
		if (type) {
			CFS_ASSERT(!cfs_record_seal(&peer, type, &content, 0, content.iov_len,
						    record));
			wire = (struct iovec){ record, content.iov_len + CFS_RECORD_OVERHEAD };
		}
		alive = deliver(&t, wire, data[0] + 1u, &content);
		if (type == CFS_RECORD_HANDSHAKE)
			CFS_ASSERT(!cfs_record_key_update(&peer));
		at += 2 + content.iov_len;
	}
	cfs_record_key_wipe(&peer);
	cfs_traffic_fini(&t);
	return 0;
}
