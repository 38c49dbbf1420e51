// SPDX-License-Identifier: MIT
/*
 * instructions.c - checksums and erasure coding use the processor's CRC and vector instructions.
 * Each runs in single steps, and must take a fraction of the steps that table lookups take. The
 * counts are the same under emulation, where times mean nothing.
 */
#include "prog.h"

#include "base/crc32c.h"
#include "placement/erasure.h"

#include <isa-l.h>
#include <sys/ptrace.h>

enum { BYTES = 4096, DATA = 2, FACTOR = 4 };

static uint8_t fragments[DATA + 1][BYTES], tables[32 * DATA];
static uint8_t *data[DATA] = { fragments[0], fragments[1] }, *parity = fragments[DATA];

static void checksum(void)
{
	cfs_crc32c(0, fragments[0], BYTES);
}

static void checksum_by_table(void)
{
	crc32_iscsi_base(fragments[0], BYTES, 0);
}

static void encode(void)
{
	enum cfs_pool_id pool;

	EXPECT(cfs_pool_parse("2+1", &pool));
	cfs_ec_encode(pool, BYTES, (const uint8_t *const *)data, &parity);
}

static void encode_by_table(void)
{
	ec_encode_data_base(BYTES, DATA, 1, tables, data, &parity);
}

/* The instructions that @work takes, or @limit if there are more. */
static unsigned count_steps(void (*work)(void), unsigned limit)
{
	unsigned steps = 0;
	pid_t child;
	int status;

	work(); /* resolves its symbols, and selects the implementation */
	child = (pid_t)OK(fork());
	if (!child) {
		OK(ptrace(PTRACE_TRACEME, 0, NULL, NULL));
		OK(kill(getpid(), SIGSTOP));
		work();
		_exit(0);
	}
	while (OK(waitpid(child, &status, 0)) && WIFSTOPPED(status)) {
		EXPECT(WSTOPSIG(status) == SIGSTOP || WSTOPSIG(status) == SIGTRAP);
		if (++steps < limit)
			OK(ptrace(PTRACE_SINGLESTEP, child, NULL, NULL));
		else
			OK(kill(child, SIGKILL));
	}
	EXPECT(steps == limit || (WIFEXITED(status) && !WEXITSTATUS(status)));
	return steps;
}

static void compare(void (*work)(void), void (*by_table)(void))
{
	const unsigned steps = count_steps(work, 4 * BYTES);

	printf("# %u instructions for %u bytes\n", steps, BYTES);
	EXPECT(steps < 4 * BYTES);
	IS(count_steps(by_table, FACTOR * steps), FACTOR * steps);
}

CHECK(crc32c, "CRC-32C takes less than a quarter of the instructions of a table")
{
	compare(checksum, checksum_by_table);
}

CHECK(erasure, "erasure coding takes less than a quarter of the instructions of a table")
{
	compare(encode, encode_by_table);
}

int main(int argc, char **argv)
{
	return run_checks(argc, argv);
}
