/* SPDX-License-Identifier: MIT */
/* outdated.h - refuses clients and commands from before the previous release. Main reactor only. */
#ifndef CFS_SERVER_NODE_OUTDATED_H
#define CFS_SERVER_NODE_OUTDATED_H

#include "server/member/notes.h"

#define CFS_OUTDATED_MAX 16u

/* The hosts that were refused lately. Further ones are neither logged nor listed until one has left. */
struct cfs_outdated {
	struct cfs_outdated_host {
		char name[64];
		uint16_t version;
		uint64_t refused_ns; /* 0: unused */
	} hosts[CFS_OUTDATED_MAX];
};

/* Whether a client with these HELLO flags is too old. @peer is its HOST:PORT. */
[[nodiscard]] bool cfs_outdated_refuses(struct cfs_outdated *o, const char *peer, uint32_t flags,
					uint64_t now_ns);
void cfs_outdated_notes(const struct cfs_outdated *o, uint64_t now_ns, struct cfs_notes *notes);

#endif
