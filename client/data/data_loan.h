/* SPDX-License-Identifier: MIT */
/*
 * data_loan.h - lets a read leave its bytes in the read-ahead pool, for a caller that only passes
 * them on. That saves a copy of every byte of a stream. A loan belongs to one thread.
 */
#ifndef CFS_CLIENT_DATA_DATA_LOAN_H
#define CFS_CLIENT_DATA_DATA_LOAN_H

#include <stdint.h>

struct cfs_data_loan {
	const void *buf;
	uint64_t size;
	const void *bytes; /* where the result of the last read into @buf is */
	struct cfs_read_buffer *buffer; /* private: NULL, or what holds @bytes */
};

/* Until the end, this thread's cfs_data_read() of @size bytes into @buf may leave @buf untouched. */
void cfs_data_loan_begin(struct cfs_data_loan *loan, const void *buf, uint64_t size);
void cfs_data_loan_end(struct cfs_data_loan *loan);

#endif
