/* SPDX-License-Identifier: MIT */
/* state.h - the read-ahead of an inode and of the mount. Only this folder names it. */
#ifndef CFS_CLIENT_DATA_READ_STATE_H
#define CFS_CLIENT_DATA_READ_STATE_H

#include <stdbool.h>
#include <stdint.h>

struct cfs_data_readahead {
	uint64_t direct_end; /* atomic: of the last read with O_DIRECT */
	uint64_t repeats_until_ms; /* a READ has timed out, and the kernel may repeat it; or 0 */
	struct cfs_readahead_state *state; /* NULL, or from the first read to the last close */
	bool active; /* the pool may have bytes of it */
	bool missed; /* a read since the last open has needed a server */
};

struct cfs_mount_readahead {
	unsigned skimmed; /* atomic: small files in a row of which programs read only a little */
};

#endif
