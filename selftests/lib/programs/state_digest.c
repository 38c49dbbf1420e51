// SPDX-License-Identifier: MIT
/* state_digest DIR UUID - prints the applied index and the digest of a copy of shard 0's state. */
#include "server/meta/meta.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static bool parse_uuid(const char *text, uint8_t ret[16])
{
	for (unsigned i = 0; i < 16; i++, text += 2) {
		text += *text == '-';
		if (strspn(text, "0123456789abcdef") < 2)
			return false;
		ret[i] = (uint8_t)strtoul((const char[]){ text[0], text[1], 0 }, NULL, 16);
	}
	return !*text;
}

int main(int argc, char **argv)
{
	struct cfs_meta_params p = { .map_bytes = 1ull << 32 };
	char why[256] = "cannot read the state";
	struct cfs_meta *meta = NULL;
	uint64_t digest;
	int rc;

	if (argc != 3 || !parse_uuid(argv[2], p.cluster)) {
		fputs("usage: state_digest DIR UUID\n", stderr);
		return 2;
	}
	p.path = argv[1];
	rc = cfs_meta_open(&p, &meta, why, sizeof(why));
	if (!rc)
		rc = cfs_meta_digest(meta, &digest);
	if (rc)
		fprintf(stderr, "state_digest: %s\n", why);
	else
		printf("%" PRIu64 " %016" PRIx64 "\n", cfs_meta_applied(meta), digest);
	cfs_meta_close(meta);
	return rc ? 1 : 0;
}
