/* SPDX-License-Identifier: MIT */
/* lane.h - lets a test program choose its counts, as by_lane in tap.sh does for a script. */
#pragma once

#include <stdlib.h>
#include <string.h>

static inline unsigned by_lane(unsigned gate, unsigned full)
{
	const char *lane = getenv("T_LANE"), *is_long = getenv("T_LONG");

	if (is_long && *is_long && strcmp(is_long, "0") != 0)
		return full;
	return lane && !strcmp(lane, "gate") ? gate : full;
}
