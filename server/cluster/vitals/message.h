/* SPDX-License-Identifier: MIT */
/* message.h - the body of a VITALS request, and the limits of a good link. */
#ifndef CFS_SERVER_CLUSTER_VITALS_MESSAGE_H
#define CFS_SERVER_CLUSTER_VITALS_MESSAGE_H

#include "base/base.h"

#include <claudefs/wire_vitals.h>

#define CFS_SLOW_TRANSFER_US 20000u /* of a large probe: about 100 Mbit/s */
#define CFS_LOSSY_PPM 10000u

struct cfs_vitals_msg {
	struct cfs_vitals_head head;
	struct cfs_drive_vitals drives[CFS_VITALS_DRIVES_MAX];
	struct cfs_link_vitals links[CFS_VITALS_LINKS_MAX];
	cfs_le32 unreached[CFS_VITALS_UNREACHED_MAX];
};

/* Return: the length. */
uint32_t cfs_vitals_encode(const struct cfs_vitals_msg *msg, uint8_t out[sizeof(*msg)]);
/* Checks untrusted bytes. Return: 0 or -EPROTO. */
[[nodiscard]] int cfs_vitals_decode(const void *body, uint32_t len, struct cfs_vitals_msg *ret);

/* At least 1, and saturated. */
static inline cfs_le32 cfs_vitals_us(uint64_t ns)
{
	return cfs_cpu_to_le32((uint32_t)cfs_min(ns / 1000 + 1, (uint64_t)UINT32_MAX));
}

#endif
