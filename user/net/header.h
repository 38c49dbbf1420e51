/* SPDX-License-Identifier: MIT */
/* header.h - building and checking message headers (struct cfs_msg_hdr). No state; any thread. */
#ifndef CFS_NET_HEADER_H
#define CFS_NET_HEADER_H

#include <claudefs/wire.h>
#include <sys/uio.h>

/* A request's header: the opcode, CFS_SLOT_NONE, and zeros. */
void cfs_hdr_init(struct cfs_msg_hdr *hdr, uint16_t opcode);
/* The header of the reply to @req: repeats opcode, tag, session, slot and seq. */
void cfs_hdr_init_reply(struct cfs_msg_hdr *hdr, const struct cfs_msg_hdr *req, uint32_t status);
/* Fills in magic, version, lengths and both checksums, as the last step before sending. */
void cfs_hdr_seal(struct cfs_msg_hdr *hdr, const void *body, uint32_t body_len,
		  uint32_t payload_len);
/* The same for a body in parts, of at most CFS_BODY_MAX bytes together. */
void cfs_hdr_seal_iov(struct cfs_msg_hdr *hdr, const struct iovec *body, unsigned n_body,
		      uint32_t payload_len);

/**
 * cfs_hdr_check() - verify magic, version, flags, lengths and checksum.
 * @ret_why: on failure, static text that names the bad field
 * Return: 0 or -EPROTO.
 */
int cfs_hdr_check(const struct cfs_msg_hdr *hdr, const char **ret_why);
/* Verifies the checksum of the hdr->body_len bytes at @body. 0 or -EBADMSG. */
int cfs_body_check(const struct cfs_msg_hdr *hdr, const void *body);

#endif
