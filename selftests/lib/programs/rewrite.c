/* SPDX-License-Identifier: MIT */
/*
 * rewrite.c - `rewrite FILE COPY SIZE_MIB MIB SEED`: writes MIB MiB over a file of SIZE_MIB, as a
 * database does: 8 KiB at random places, with an fsync after each 64. FILE and COPY are made if they
 * are not there, and get the same bytes. Prints MiB a second and how long the longest fsync took.
 */
#include <err.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "base/rng.h"

#define PIECE 8192u
#define MIB (1u << 20)

static struct cfs_rng rng;

static double seconds(void)
{
	struct timespec ts;

	clock_gettime(CLOCK_MONOTONIC, &ts);
	return (double)ts.tv_sec + (double)ts.tv_nsec / 1e9;
}

static void put(const int fd[2], size_t len, off_t off)
{
	static uint64_t buf[MIB / 8];

	for (size_t i = 0; i < len / 8; i++)
		buf[i] = cfs_rng_next(&rng);
	for (int i = 0; i < 2; i++)
		if (pwrite(fd[i], buf, len, off) != (ssize_t)len)
			err(1, "write");
}

static void save(int fd)
{
	if (fsync(fd))
		err(1, "fsync");
}

int main(int argc, char **argv)
{
	unsigned long size, n;
	double begin, longest = 0;
	int fd[2];

	if (argc != 6)
		errx(2, "usage: rewrite FILE COPY SIZE_MIB MIB SEED");
	size = strtoul(argv[3], NULL, 0) * MIB;
	n = strtoul(argv[4], NULL, 0) * (MIB / PIECE);
	cfs_rng_seed(&rng, strtoul(argv[5], NULL, 0));
	for (int i = 0; i < 2; i++) {
		fd[i] = open(argv[1 + i], O_RDWR | O_CREAT | O_CLOEXEC, 0600);
		if (fd[i] < 0)
			err(1, "%s", argv[1 + i]);
	}
	for (off_t off = lseek(fd[0], 0, SEEK_END); off < (off_t)size; off += MIB)
		put(fd, MIB, off);
	save(fd[0]);
	begin = seconds();
	for (unsigned long i = 1; i <= n; i++) {
		put(fd, PIECE, (off_t)(cfs_rng_below(&rng, size / PIECE) * PIECE));
		if (i % 64 == 0) {
			double at = seconds();

			save(fd[0]);
			at = seconds() - at;
			longest = at > longest ? at : longest;
		}
	}
	save(fd[0]);
	printf("%.1f MiB/s, longest fsync %.0f ms\n", (double)n * PIECE / MIB / (seconds() - begin),
	       longest * 1000);
	return 0;
}
