/* SPDX-License-Identifier: GPL-2.0 */
/*
 * fuse_opens.h - answers OPEN, FLUSH and RELEASE from the map of claudefs/bpf_opens.h. Like
 * fuse_answer.h, which includes it, it is compiled for the kernel and for its unit test.
 *
 * From outside:
 *	cfs_find_open_set(ino)		the inode's set, or NULL
 *	cfs_find_closes()		the struct cfs_bpf_closes, or NULL
 *	cfs_client_open_flags		the flags of open(2) that only the client can serve
 *	cfs_open_reply_flags		the FOPEN_* of an answer
 */
#ifndef CFS_BPF_FUSE_OPENS_H
#define CFS_BPF_FUSE_OPENS_H

#include <claudefs/bpf_opens.h>

#include "uapi/fuse_open.h"

#define CFS_SWAP_TRIES 4 /* then the client does it */

/*
 * 0 if the element is not the inode's. The state is read first, so a swap fails if the element was
 * reused in between.
 */
CFS_ANSWER_INLINE uint64_t cfs_open_state(struct cfs_bpf_open *e, uint64_t ino)
{
	const uint64_t state = cfs_load(&e->state);

	return cfs_load(&e->ino) == ino ? state : 0;
}

CFS_ANSWER_INLINE struct cfs_bpf_open *cfs_find_open(uint64_t ino)
{
	struct cfs_bpf_open_set *set = cfs_find_open_set(ino);

	for (uint32_t i = 0; set && i < CFS_BPF_OPEN_WAYS; i++)
		if (*(volatile uint64_t *)&set->ways[i].ino == ino &&
		    cfs_open_is_live(cfs_open_state(&set->ways[i], ino)))
			return &set->ways[i];
	return NULL;
}

CFS_ANSWER_FN int cfs_answer_open(struct cfs_fuse_req *req)
{
	struct cfs_bpf_open *e = cfs_find_open(req->nodeid);
	struct fuse_open_out *out = e ? cfs_room(req, CFS_FUSE_OPEN_OUT_BYTES) : NULL;
	struct cfs_bpf_closes *closes = cfs_find_closes();

	if (!closes || *(volatile uint64_t *)&closes->paused)
		return CFS_FUSE_PASS;
	for (int i = 0; out && i < CFS_SWAP_TRIES; i++) {
		const uint64_t state = cfs_open_state(e, req->nodeid);
		const uint64_t next = (state + CFS_OPEN_SERIAL + 1) | CFS_OPEN_USED;

		if (!(state & CFS_OPEN_OFFERED) || !(next & CFS_OPEN_COUNT))
			break;
		if (__sync_val_compare_and_swap(&e->state, state, next) != state)
			continue;
		if (__sync_fetch_and_add(&closes->unreleased, 1) >= CFS_OPEN_UNRELEASED_MAX - 1)
			__sync_lock_test_and_set(&closes->paused, 1);
		__builtin_memset(out, 0, CFS_FUSE_OPEN_OUT_BYTES);
		out->fh = (next & ~(CFS_OPEN_SERIAL - 1)) | CFS_OPEN_HANDLE_TAG;
		out->open_flags = cfs_open_reply_flags;
		return 0;
	}
	return CFS_FUSE_PASS;
}

/* An offered file has no lock to release, and no write-back error to report. */
CFS_ANSWER_FN int cfs_answer_flush(struct cfs_fuse_req *req)
{
	struct cfs_bpf_open *e = cfs_find_open(req->nodeid);

	return e && cfs_open_state(e, req->nodeid) & CFS_OPEN_OFFERED ? 0 : CFS_FUSE_PASS;
}

CFS_ANSWER_FN int cfs_answer_release(struct cfs_fuse_req *req)
{
	struct cfs_bpf_open *e = cfs_find_open(req->nodeid);
	struct cfs_bpf_closes *closes = cfs_find_closes();

	for (int i = 0; e && closes && i < CFS_SWAP_TRIES; i++) {
		const uint64_t state = cfs_open_state(e, req->nodeid);

		if (!cfs_open_release_is_plain(state))
			break;
		if (__sync_val_compare_and_swap(&e->state, state, state - 1) != state)
			continue;
		cfs_closes_count_release(closes);
		return 0;
	}
	return CFS_FUSE_PASS;
}

/* Python's open() calls isatty(3). Its command has the type 'T', or 't' on POWER. */
CFS_ANSWER_INLINE int cfs_is_terminal_ioctl(uint32_t command)
{
	const uint8_t type = (uint8_t)(command >> 8);

	return type == 'T' || type == 't';
}

/* False for the opens and ioctls that the client must serve, and for its own handles. */
CFS_ANSWER_INLINE int cfs_may_answer(const struct cfs_fuse_req *req)
{
	if (req->opcode == FUSE_IOCTL)
		return cfs_is_terminal_ioctl(req->arg);
	if (req->opcode == FUSE_OPEN)
		return !(req->arg & cfs_client_open_flags);
	return (req->opcode != FUSE_FLUSH && req->opcode != FUSE_RELEASE) ||
	       req->arg & CFS_OPEN_HANDLE_TAG;
}

#endif
