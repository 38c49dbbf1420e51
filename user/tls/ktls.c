// SPDX-License-Identifier: MIT
/* ktls.c - see ktls.h. */
#include "tls/ktls.h"

#include <endian.h>
#include <linux/tls.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/socket.h>

#include "base/compat.h"

/* For each of our ciphers, the kernel's struct is this header, 12 bytes of IV and key, and seq. */
union crypto_info {
	struct tls_crypto_info head;
	struct tls12_crypto_info_aes_gcm_128 aes128;
	struct tls12_crypto_info_aes_gcm_256 aes256;
	struct tls12_crypto_info_chacha20_poly1305 chacha;
};

struct layout {
	uint16_t cipher;
	socklen_t size;
	uint8_t *salt, *iv, *key, *seq;
	size_t salt_len, key_len;
};

#define LAYOUT(id, s)                                                                              \
	((struct layout){ id, sizeof(s), (s).salt, (s).iv, (s).key, (s).rec_seq, sizeof((s).salt), \
			  sizeof((s).key) })

static struct layout layout_of(union crypto_info *info, gnutls_cipher_algorithm_t cipher)
{
	if (cipher == GNUTLS_CIPHER_AES_128_GCM)
		return LAYOUT(TLS_CIPHER_AES_GCM_128, info->aes128);
	if (cipher == GNUTLS_CIPHER_AES_256_GCM)
		return LAYOUT(TLS_CIPHER_AES_GCM_256, info->aes256);
	CFS_ASSERT(cipher == GNUTLS_CIPHER_CHACHA20_POLY1305);
	return LAYOUT(TLS_CIPHER_CHACHA20_POLY1305, info->chacha);
}

int cfs_ktls_attach(int fd)
{
	return setsockopt(fd, IPPROTO_TCP, TCP_ULP, "tls", sizeof("tls")) ? -errno : 0;
}

int cfs_ktls_set_key(int fd, enum cfs_tls_direction direction, const struct cfs_record_key *k)
{
	union crypto_info info = { .head.version = TLS_1_3_VERSION };
	const struct layout l = layout_of(&info, k->cipher);
	const uint64_t seq = htobe64(k->seq);
	int rc;

	info.head.cipher_type = l.cipher;
	memcpy(l.salt, k->iv, l.salt_len);
	memcpy(l.iv, k->iv + l.salt_len, sizeof(k->iv) - l.salt_len);
	memcpy(l.key, k->key, l.key_len);
	memcpy(l.seq, &seq, sizeof(seq));
	rc = setsockopt(fd, SOL_TLS, direction == CFS_TLS_SEND ? TLS_TX : TLS_RX, &info, l.size) ?
		     -errno :
		     0;
	explicit_bzero(&info, sizeof(info));
	/* Lets the kernel decrypt into the receiver's buffer. Before Linux 6.0 it copies instead. */
	if (!rc && direction == CFS_TLS_RECEIVE)
		(void)setsockopt(fd, SOL_TLS, CFS_TLS_RX_EXPECT_NO_PAD, &(int){ 1 }, sizeof(int));
	return rc;
}

int cfs_ktls_count_sent(int fd, struct cfs_record_key *k)
{
	union crypto_info info = { 0 };
	struct layout l = layout_of(&info, k->cipher);
	uint64_t seq;

	if (getsockopt(fd, SOL_TLS, TLS_TX, &info, &l.size))
		return -errno;
	memcpy(&seq, l.seq, sizeof(seq));
	explicit_bzero(&info, sizeof(info));
	k->seq = be64toh(seq);
	return 0;
}

int cfs_ktls_send_control(int fd, enum cfs_record_type type, const struct iovec *content)
{
	_Alignas(struct cmsghdr) uint8_t control[CMSG_SPACE(1)] = { 0 };
	struct iovec iov = *content;
	const struct msghdr msg = { .msg_iov = &iov,
				    .msg_iovlen = 1,
				    .msg_control = control,
				    .msg_controllen = sizeof(control) };
	struct cmsghdr *cmsg = (struct cmsghdr *)control;

	cmsg->cmsg_level = SOL_TLS;
	cmsg->cmsg_type = TLS_SET_RECORD_TYPE;
	cmsg->cmsg_len = CMSG_LEN(1);
	*CMSG_DATA(cmsg) = (uint8_t)type;
	return sendmsg(fd, &msg, MSG_DONTWAIT | MSG_NOSIGNAL) < 0 ? -errno : 0;
}

ssize_t cfs_ktls_receive_control(int fd, struct iovec content, uint8_t *ret_type)
{
	_Alignas(struct cmsghdr) uint8_t control[CMSG_SPACE(1)];
	struct msghdr msg = { .msg_iov = &content,
			      .msg_iovlen = 1,
			      .msg_control = control,
			      .msg_controllen = sizeof(control) };
	const ssize_t n = recvmsg(fd, &msg, MSG_DONTWAIT);
	const struct cmsghdr *cmsg;

	if (n < 0)
		return -errno;
	cmsg = CMSG_FIRSTHDR(&msg);
	if (!cmsg || cmsg->cmsg_level != SOL_TLS || cmsg->cmsg_type != TLS_GET_RECORD_TYPE)
		return -EBADMSG;
	*ret_type = *CMSG_DATA(cmsg);
	return n;
}
