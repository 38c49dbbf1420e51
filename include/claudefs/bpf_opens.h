/* SPDX-License-Identifier: MIT */
/*
 * bpf_opens.h - the map `opens`: the files whose read-only opens the BPF program answers, and how many
 * descriptors each has. Shared by the program and the client; see docs/internals/fast-paths.md.
 *
 * It is an array of sets in shared memory, so it never evicts. An element's state is one word that
 * both sides change by compare-and-swap. An element that is not offered and has no descriptor is free.
 */
#ifndef CLAUDEFS_BPF_OPENS_H
#define CLAUDEFS_BPF_OPENS_H

#include <claudefs/bpf_shared.h>

#define CFS_BPF_OPEN_WAYS 8u

#define CFS_OPEN_COUNT 0xfffffull /* descriptors that the program has opened */
#define CFS_OPEN_OFFERED (1ull << 20) /* it may open more */
#define CFS_OPEN_USED (1ull << 21) /* it has, since the client last looked */
#define CFS_OPEN_ADOPTED (1ull << 22) /* the client has a handle for them, until the last RELEASE */
#define CFS_OPEN_LOCKED (1ull << 23) /* the client needs every FLUSH and RELEASE */
#define CFS_OPEN_SERIAL (1ull << 25) /* the unit of the rest, which each open and reuse raises */
/* In the file handle of such a descriptor, beside the serial number. The client's own lack it. */
#define CFS_OPEN_HANDLE_TAG (1u << 24)

struct cfs_bpf_open {
	uint64_t ino, state;
};

struct cfs_bpf_open_set {
	struct cfs_bpf_open ways[CFS_BPF_OPEN_WAYS];
};
_Static_assert(sizeof(struct cfs_bpf_open_set) == 128, "cfs_bpf_open_set");

/*
 * The map `closes`. close(2) does not wait for its RELEASE, so nothing else would slow down callers
 * whose RELEASEs queue up in the kernel.
 */
#define CFS_OPEN_UNRELEASED_MAX 512

struct cfs_bpf_closes {
	int64_t unreleased; /* the program's opens since its last pause, less the RELEASEs */
	uint64_t paused; /* the program sets it at the limit, and only the client clears it */
};

/* Descriptors from before the last pause earn no credit. */
static inline void cfs_closes_count_release(struct cfs_bpf_closes *closes)
{
	if (__sync_fetch_and_add(&closes->unreleased, -1) <= 0)
		__sync_fetch_and_add(&closes->unreleased, 1);
}

static inline uint32_t cfs_bpf_open_set_of(uint64_t ino, uint32_t n_sets)
{
	return (uint32_t)((cfs_bpf_hash(ino) >> 32) * n_sets >> 32);
}

static inline int cfs_open_is_live(uint64_t state)
{
	return (state & (CFS_OPEN_OFFERED | CFS_OPEN_COUNT)) != 0;
}

/* Whether a RELEASE only has to lower the count. */
static inline int cfs_open_release_is_plain(uint64_t state)
{
	const uint64_t count = state & CFS_OPEN_COUNT;

	return !(state & CFS_OPEN_LOCKED) && count > (state & CFS_OPEN_ADOPTED ? 1u : 0u);
}

#endif
