/* SPDX-License-Identifier: MIT */
/*
 * operator.h - an operator who follows the advice of health and ok-to-stop, and makes mistakes with
 * disks and state directories.
 *
 *   operator.c           the course of a seed, and the checks
 *   operator_mistakes.c  what can be done to a stopped node
 *   image.c              copies of disks and state directories
 */
#ifndef CFS_SELFTESTS_FLEET_OPERATOR_H
#define CFS_SELFTESTS_FLEET_OPERATOR_H

#include "fleet.h"

#define IMAGE_CHUNK_BYTES (64UL << 10)
#define STATE_FILES 4u
#define SMALL_DISK_BYTES (48UL << 20) /* the largest disk has twice that */

struct disk_image {
	uint64_t n_chunks; /* 0: there is no image */
	uint8_t **chunks; /* NULL: zeros */
};

struct state_image {
	struct {
		uint8_t *bytes; /* NULL: absent */
		size_t len;
	} files[STATE_FILES];
};

struct backup {
	struct disk_image disks[DISKS_MAX];
	struct state_image state;
};

/* image.c. Taking one replaces the old one; writing needs a stopped node. */
void image_take(struct disk_image *image, const struct server *s, unsigned disk);
void image_write(const struct disk_image *image, struct server *s, struct cfs_sim_disk *disk);
void image_free(struct disk_image *image);
void disk_zero(struct server *s, struct cfs_sim_disk *disk, uint64_t offset, uint64_t len);
void state_take(struct state_image *image, const struct server *s);
void state_write(const struct state_image *image, const struct server *s);
void state_free(struct state_image *image);
void backup_take(struct backup *backup, const struct server *s);
void backup_free(struct backup *backup);

/* operator_mistakes.c */
struct tampering {
	struct backup backup; /* from some time ago */
	struct backup original; /* of the disks that have been overwritten since mistakes_end() */
	struct cfs_sim_disk *spare;
	unsigned blank; /* a bit for each disk that is */
	bool reversible; /* the originals will come back, so the history must not go on without them */
};
/* @keep: a disk that stays as it is, or DISKS_MAX. */
void mistake_make(struct server *s, struct tampering *t, unsigned keep);
/* What a refusal advises: the right configuration, and formatting what was overwritten. */
void mistakes_replace(struct server *s, struct tampering *t);
/* Puts the original disks and configuration back. */
void mistakes_undo(struct server *s, struct tampering *t);
/* Forgets the original disks. */
void mistakes_end(struct tampering *t);

/* operator.c. @nodes 0: the seed chooses. */
void scenario_operator(uint64_t seed, unsigned nodes);
const char *operator_summary(void);

#endif
