/* SPDX-License-Identifier: MIT */
/* iov.h - resuming a vectored send that was short. */
#ifndef CFS_NET_IOV_H
#define CFS_NET_IOV_H

#include <sys/uio.h>

#include "base/base.h"

/* Removes @bytes, at most their sum, from the front of @iov. Returns how many parts are used up. */
static inline unsigned cfs_iov_advance(struct iovec *iov, size_t bytes)
{
	unsigned used_up = 0;

	while (bytes) {
		struct iovec *part = &iov[used_up];
		size_t n = cfs_min(bytes, part->iov_len);

		part->iov_base = (char *)part->iov_base + n;
		part->iov_len -= n;
		bytes -= n;
		used_up += !part->iov_len;
	}
	return used_up;
}

#endif
