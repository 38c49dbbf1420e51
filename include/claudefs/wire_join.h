/* SPDX-License-Identifier: MIT */
/* wire_join.h - the request with which `claudefs cluster join` obtains the ids of its targets. */
#ifndef CLAUDEFS_WIRE_JOIN_H
#define CLAUDEFS_WIRE_JOIN_H

enum cfs_join_action {
	/*
	 * member: the lowest acceptable id, plus one. value: how many consecutive ids. addr: a random
	 * text, by which the leader recognizes a repetition. Reply: {"id": FIRST}
	 */
	CFS_MEMBER_NEW_IDS = 48,
};

#endif
