/* SPDX-License-Identifier: MIT */
/* bench_load.h - the workloads of `claudefs bench`. Each job has a thread and a directory. */
#ifndef CFS_TOOLS_BENCH_LOAD_H
#define CFS_TOOLS_BENCH_LOAD_H

#include <claudefs/bpf_shared.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>

#define BENCH_CHUNK_BYTES ((size_t)1 << 20)
#define BENCH_FILES_MAX 20000u /* of each job */

/* In the order in which they must run. */
enum bench_phase {
	BENCH_WRITE,
	BENCH_READ,
	BENCH_RANDOM_READ,
	BENCH_FSYNC,
	BENCH_CREATE,
	BENCH_STAT,
	BENCH_UNLINK,
	BENCH_PHASES
};

struct bench_job {
	int parent; /* the directory of all jobs */
	unsigned index;
	uint64_t chunks_max;

	/* of the current phase */
	enum bench_phase phase;
	uint64_t end_ns;
	pthread_t thread;
	struct cfs_bpf_op ops;
	uint64_t bytes;
	int error; /* an errno; EILSEQ: a read returned wrong data */

	int dir, data;
	uint64_t *buffer;
	uint64_t chunks, files;
};

/* Ends every phase after its current operation. A signal handler may set it. */
extern atomic_bool bench_stop;

/* Return: 0 or an errno. In both cases bench_job_close() must follow. */
int bench_job_open(struct bench_job *job);
/* A thread's function: runs job->phase until job->end_ns, for one operation at least. */
void *bench_job_run(void *arg);
/* Removes the job's files and directory. What it cannot remove makes the parent's removal fail. */
void bench_job_close(struct bench_job *job);

#endif
