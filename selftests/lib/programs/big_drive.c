// SPDX-License-Identifier: MIT
/*
 * big_drive - the real store on simulated drives, for `make bench NAME=fleet`.
 *
 *   big_drive start GB PERCENT   fills, kills and opens it. Prints reads, bytes read, CPU ms,
 *                                objects, and the bytes of the object index and of the segment table
 *   big_drive cpu GB GB ROUNDS   prints each drive's CPU microseconds for a GiB that is written,
 *                                deleted and cleaned; the rounds alternate
 */
#include "selftests/lib/c/thindev.h"
#include "server/store/store_i.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define GIB_OBJECTS ((uint32_t)(CFS_GIB / CFS_OBJECT_MAX))

static uint64_t cpu_us(void)
{
	struct timespec t;

	clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &t);
	return (uint64_t)t.tv_sec * 1000000 + (uint64_t)t.tv_nsec / 1000;
}

static struct cfs_thin *open_drive(const char *gb)
{
	struct cfs_thin *thin = cfs_thin_create(strtoull(gb, NULL, 10) * 1000000000);

	cfs_thin_open(thin);
	cfs_thin_idle(thin);
	return thin;
}

static void measure_start(const char *gb, uint64_t percent)
{
	struct cfs_thin *thin = open_drive(gb);
	const uint64_t objects = thin->dev.info.size_bytes / 100 * percent / CFS_OBJECT_MAX;
	struct cfs_store_stat stat;
	uint64_t begun_us;

	cfs_thin_write(thin, objects, false);
	begun_us = cpu_us();
	cfs_thin_open(thin);
	cfs_store_stat(thin->store, &stat);
	CFS_ASSERT(stat.objects == objects && !stat.suspect);
	printf("%" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64 "\n",
	       thin->reads, thin->read_bytes, (cpu_us() - begun_us) / 1000, objects,
	       stat.index_bytes, stat.segments * sizeof(struct cfs_seg));
	cfs_thin_destroy(thin);
}

static void measure_cpu(char *const gb[2], uint64_t rounds)
{
	struct cfs_thin *drives[2] = { open_drive(gb[0]), open_drive(gb[1]) };
	uint64_t spent_us[2] = { 0 };

	for (uint64_t i = 0; i < 2 * rounds; i++) {
		struct cfs_thin *thin = drives[i % 2];
		const uint64_t begun_us = cpu_us();

		cfs_thin_write(thin, GIB_OBJECTS, true);
		cfs_thin_delete(thin, thin->written - GIB_OBJECTS, GIB_OBJECTS);
		cfs_thin_idle(thin);
		spent_us[i % 2] += cpu_us() - begun_us;
	}
	printf("%" PRIu64 " %" PRIu64 "\n", spent_us[0] / rounds, spent_us[1] / rounds);
	cfs_thin_destroy(drives[0]);
	cfs_thin_destroy(drives[1]);
}

int main(int argc, char **argv)
{
	const uint64_t last = strtoull(argv[argc - 1], NULL, 10);

	if (argc == 4 && !strcmp(argv[1], "start") && last <= 90) {
		measure_start(argv[2], last);
	} else if (argc == 5 && !strcmp(argv[1], "cpu") && last) {
		measure_cpu(argv + 2, last);
	} else {
		fputs("usage: big_drive start GB PERCENT | cpu GB GB ROUNDS\n", stderr);
		return 2;
	}
	return 0;
}
