/* SPDX-License-Identifier: MIT */
/*
 * data_offer.h - offers a file's read-only opens to the BPF program (client/cache/open_table.h). An
 * offer stands only while the lease does, no recall is under way, and nobody writes the file.
 */
#ifndef CFS_CLIENT_DATA_DATA_OFFER_H
#define CFS_CLIENT_DATA_DATA_OFFER_H

#include <stdint.h>

struct cfs_attr;
struct cfs_data;

/* The caller has just opened the file for the page cache. It does nothing if the file does not suit. */
void cfs_data_offer(struct cfs_data *d, const struct cfs_attr *attr);
/* Counts a read-only open of the program's as the client's own. Return: the last known size. */
uint64_t cfs_data_adopt(struct cfs_data *d);

#endif
