/* SPDX-License-Identifier: MIT */
/*
 * limit.h - bounds, batch sizes and step sizes that the simulators may shrink.
 *
 * A limit is a static variable that only a simulator writes, before it starts a seed. The
 * simulators therefore run the objects that are released.
 */
#ifndef CFS_BASE_LIMIT_H
#define CFS_BASE_LIMIT_H

#include <stdint.h>

struct cfs_limit_info {
	const char *name;
	void *value;
	uint64_t full;
	uint32_t least;
	uint32_t value_bytes;
};

/*
 * CFS_LIMIT() - declares @name at file scope, with the value and the type of @full.
 *
 * The code must be correct, though slower, with every value from @least to @full, whatever values
 * the other limits have. An array takes its size from the constant NAME_FULL. A number that a
 * stored format or a peer depends on is not a limit. One that decides a log entry's result can be
 * shrunk, because a seed's members share it, but its full value changes only with a format level.
 */
#define CFS_LIMIT(name, full, least)                                                            \
	static_assert((least) <= (full));                                                       \
	[[maybe_unused]] constexpr typeof(full) name##_FULL = (full);                           \
	static typeof(full)(name) = (full);                                                     \
	static_assert(sizeof(name) == 4 || sizeof(name) == 8);                                  \
	[[gnu::used, gnu::section("cfs_limits"), gnu::aligned(8)]]                              \
	static struct cfs_limit_info name##_limit = { __FILE_NAME__ ":" #name, &(name), (full), \
						      (least), sizeof(name) }

#endif
