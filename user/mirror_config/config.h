/* SPDX-License-Identifier: MIT */
/* config.h - the configuration of a mirror's end, which its shard stores as JSON. Any thread. */
#ifndef CFS_MIRROR_CONFIG_H
#define CFS_MIRROR_CONFIG_H

#include "mirror_config/idmap.h"

#define CFS_MIRROR_PORT 9530u
#define CFS_MIRROR_RESYNC_PREFIX "diverged-" /* of the snapshots with divergent changes */
#define CFS_MIRROR_MOVE_PREFIX ".move-" /* and 16 hex digits: the hidden copy of a move */
#define CFS_MIRROR_SECRET_BYTES 32u
#define CFS_MIRROR_ADDRESSES_MAX 8u
#define CFS_MIRROR_ADDRESS_SIZE 264u /* HOST:PORT with its NUL */
#define CFS_MIRROR_ADDRESSES_SIZE ((size_t)CFS_MIRROR_ADDRESSES_MAX * CFS_MIRROR_ADDRESS_SIZE)

struct cfs_mirror_config {
	uint8_t secret[CFS_MIRROR_SECRET_BYTES];
	unsigned n_addresses;
	char addresses[CFS_MIRROR_ADDRESSES_MAX][CFS_MIRROR_ADDRESS_SIZE]; /* of side 1's agents */
	uint64_t bandwidth; /* bytes per second; 0: unlimited */
	struct cfs_idmap uids, gids; /* without ranges: the identity */
	bool local; /* both ends are in one cluster, for `volume move` */
	uint64_t member; /* the id under which that volume then returns to its tree, or 0 */
};

/* Returns 0 or -EINVAL. Unknown keys are ignored. */
[[nodiscard]] int cfs_mirror_config_decode(const void *json, size_t len,
					   struct cfs_mirror_config *ret_config);
/* The caller frees the text, which may exceed CFS_MIRROR_CONFIG_MAX. NULL: out of memory. */
char *cfs_mirror_config_encode(const struct cfs_mirror_config *config);

/* Replaces the addresses by HOST[:PORT][,...], without resolving them. Returns 0 or -EINVAL. */
int cfs_mirror_config_set_addresses(struct cfs_mirror_config *config, const char *list);
void cfs_mirror_config_format_addresses(const struct cfs_mirror_config *config,
					char ret_list[CFS_MIRROR_ADDRESSES_SIZE]);

/* Whether a name, or any component of a path, has the form of a move's hidden copy. */
bool cfs_mirror_is_move_name(const char *name, size_t len);
bool cfs_mirror_has_move_name(const char *path, size_t len);

#endif
