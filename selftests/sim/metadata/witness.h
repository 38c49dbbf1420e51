/* SPDX-License-Identifier: MIT */
/* witness.h - what witness.c shares with the other parts of the model. */
#ifndef CFS_SELFTESTS_SIM_WITNESS_H
#define CFS_SELFTESTS_SIM_WITNESS_H

#include "sim_i.h"

/* The statuses that would be right. With none in `e`, so would success. */
struct errs {
	unsigned n, n_maybe;
	uint32_t e[8];
	uint32_t maybe[8]; /* these depend on what the model does not know */
};

/* One record of a log entry, and its result. */
struct apply {
	uint64_t t, index;
	struct cfs_meta *m; /* which has applied the whole entry */
	const struct cfs_log_hdr *entry;
	const struct cfs_log_rec *rec;
	const uint8_t *body;
	uint32_t len;
	const uint8_t *holders;
	unsigned n_holders;
	uint32_t status;
	const uint8_t *rep;
	uint32_t rep_len;
};

static inline void err(struct errs *s, uint32_t e)
{
	s->e[s->n++] = e;
}

static inline void maybe(struct errs *s, uint32_t e)
{
	s->maybe[s->n_maybe++] = e;
}

uint8_t *content(struct inode *in);
struct inode *live_dir(struct errs *e, uint64_t ino);
void set_ent(struct inode *dir, unsigned name, uint64_t ino);
void born(struct apply *a, uint64_t ino, uint32_t mode, uint64_t dir);
void lose(struct apply *a, struct inode *dir, struct inode *in, unsigned name);
void note_attr(struct inode *in);
void compare_inode(struct cfs_meta *m, struct inode *in, uint64_t index);
/* When the record's request was first sent; 0 if its client has forgotten it. */
uint64_t requested_ns(const struct apply *a);

/* extents.c: the first two set W->extents_rearranged if the entry deserves the third */
void extents_shortened(const struct apply *a, const struct inode *in, uint64_t size);
void extents_relocated(uint64_t ino, uint64_t off, const uint8_t *bytes, uint32_t len);
void extents_check(struct cfs_meta *m, uint64_t index);

#endif
