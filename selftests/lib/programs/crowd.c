// SPDX-License-Identifier: MIT
/*
 * crowd ADDRESS CLUSTER ROLE SESSION COUNT - opens COUNT connections, or until one is refused, and prints how
 * many it has and the status of the last HELLO. It keeps them, idle, until it is killed.
 * CLUSTER is the UUID in hexadecimal, without dashes. ROLE is a number of enum cfs_role.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/base.h"
#include "base/errname.h"
#include "rpc/conn.h"

#define TIMEOUT_MS 60000u

int main(int argc, char **argv)
{
	unsigned long n = 0;
	uint8_t cluster[16];
	int rc = 0;

	if (argc != 6 || strlen(argv[2]) != 2 * sizeof(cluster)) {
		fprintf(stderr, "usage: crowd ADDRESS CLUSTER ROLE SESSION COUNT\n");
		return 2;
	}
	for (size_t i = 0; i < sizeof(cluster); i++)
		cluster[i] = (uint8_t)strtoul((char[]){ argv[2][2 * i], argv[2][2 * i + 1], 0 },
					      NULL, 16);
	while (!rc && n < strtoul(argv[5], NULL, 0)) {
		struct cfs_rpc_conn *conn;
		struct cfs_hello_rep rep;

		rc = cfs_rpc_connect(argv[1], NULL, TIMEOUT_MS, &conn);
		if (!rc)
			rc = cfs_rpc_hello(conn, (uint32_t)strtoul(argv[3], NULL, 0),
					   strtoull(argv[4], NULL, 0), cluster, &rep, -1,
					   cfs_boot_ns() + TIMEOUT_MS * CFS_NSEC_PER_MSEC);
		n += !rc;
	}
	printf("%lu %s\n", n, cfs_error_name(rc));
	fflush(stdout);
	pause();
	return 0;
}
