// SPDX-License-Identifier: MIT
/* finding.c - see finding.h. */
#include "server/cluster/events/finding.h"

#include "base/base.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#define SUBJECTS " target shard node inode server client "
#define UNITS " us ms s seconds minutes hours days B KiB MiB GiB TiB PiB "
#define IN_MEASUREMENT "0123456789.,:;%()-TZKMGPsmhd" /* as in 1.5G, 90s or 2027-03-01T14:30Z */

static bool is_listed(const char *list, const char *word)
{
	char spaced[16];

	snprintf(spaced, sizeof(spaced), " %.*s ", (int)strcspn(word, " ,:;)"), word);
	return spaced[strlen(spaced) - 1] == ' ' && strstr(list, spaced);
}

static bool is_measurement(const char *word, size_t len)
{
	unsigned dots = 0; /* an IPv4 address has three */

	for (size_t i = 0; i < len; i++)
		dots += word[i] == '.';
	return isdigit((unsigned char)word[*word == '(']) && dots < 3 &&
	       strspn(word, IN_MEASUREMENT) == len;
}

void cfs_finding_key(const char *line, char ret_key[CFS_FINDING_KEY_BYTES])
{
	bool is_id = false, after_among = false, is_example = false, measured = false;
	size_t used = 0;

	ret_key[0] = 0;
	while (*line && used < CFS_FINDING_KEY_BYTES) {
		const size_t len = strcspn(line, " ");
		const bool is_unit = measured && is_listed(UNITS, line);

		measured = !is_id && is_measurement(line, len);
		if (!measured && !is_unit && !is_example)
			used += (size_t)snprintf(ret_key + used, CFS_FINDING_KEY_BYTES - used,
						 "%.*s ", (int)len, line);
		is_id = len && isalpha((unsigned char)line[len - 1]) && is_listed(SUBJECTS, line);
		is_example = !strncmp(line, "them ", strlen("them ")) && after_among;
		after_among = !strncmp(line, "among ", strlen("among "));
		line += len + (line[len] != 0);
	}
}
