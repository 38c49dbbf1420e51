/* SPDX-License-Identifier: MIT */
/*
 * accel_maps.h - the mirror of the dcache in the BPF maps (claudefs/bpf_shared.h), from which a program answers the kernel: see
 * bpf/accel.h. Functions may be called with NULL.
 */
#ifndef CFS_CLIENT_ACCEL_MAPS_H
#define CFS_CLIENT_ACCEL_MAPS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct cfs_accel_maps;
struct cfs_attr;
struct cfs_bpf_ctl;

struct cfs_accel_maps_params {
	int dirs, names, long_names, attrs;	/* map descriptors; duplicated */
	struct cfs_bpf_ctl *ctl;
	/* is the file's own state ahead of the server's? NULL: never */
	bool (*ahead)(void *arg, uint64_t ino);
	void *arg;
};
int cfs_accel_maps_create(const struct cfs_accel_maps_params *p, struct cfs_accel_maps **ret_m);
void cfs_accel_maps_destroy(struct cfs_accel_maps *m);

/* the lease on a directory: epochs are never used twice, nor 0 */
void cfs_accel_put_dir(struct cfs_accel_maps *m, uint64_t dir, uint64_t epoch);
void cfs_accel_drop_dir(struct cfs_accel_maps *m, uint64_t dir);
/* ino 0: absent */
void cfs_accel_put_name(struct cfs_accel_maps *m, uint64_t dir, const char *name, size_t len, uint64_t ino, uint64_t epoch);
void cfs_accel_drop_name(struct cfs_accel_maps *m, uint64_t dir, const char *name, size_t len);
/* epoch: of attr's parent. Attributes that stand under no directory are not put, but dropped */
void cfs_accel_put_attr(struct cfs_accel_maps *m, const struct cfs_attr *attr, uint64_t epoch);
void cfs_accel_drop_attr(struct cfs_accel_maps *m, uint64_t ino);
/* everything with an epoch up to this one */
void cfs_accel_drop_all(struct cfs_accel_maps *m, uint32_t shard, uint64_t epoch);

struct cfs_accel_maps_stat {
	uint64_t put_dirs, put_names, put_attrs, dropped, withheld, failed;
};
void cfs_accel_maps_stat(const struct cfs_accel_maps *m, struct cfs_accel_maps_stat *ret);

#endif
