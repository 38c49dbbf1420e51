// SPDX-License-Identifier: MIT
/* redact.c - see redact.h. */
#include "redact.h"

#include "tools/claudefs/cmd.h"

#include <errno.h>
#include <regex.h>
#include <stdlib.h>
#include <string.h>

#define MARK "[removed]"
#define LINE_MAX_BYTES 2048u /* bounds the time for matching */

/* A line is cut at the first of these: where a secret ends cannot be told reliably. */
static const char pattern[] =
	"(secret|passw|token|authorization|signature|(access|private|api)[_-]?key)"
	"[a-z_-]*[\"' ]*[=:]"
	"|(server|client|admin)-[0-9a-f]{32}"
	"|claudefs-key-[0-9a-f]{16}"
	"|\\<(AKIA|ASIA)[A-Z0-9]{12}"
	"|://[^ ]*[@?]";

static void put_line(const regex_t *secret, char *line, FILE *out)
{
	bool cut = strlen(line) > LINE_MAX_BYTES;
	regmatch_t match;
	char *escaped;

	if (cut)
		line[LINE_MAX_BYTES] = 0;
	if (!regexec(secret, line, 1, &match, 0)) {
		line[match.rm_so] = 0;
		cut = true;
	}
	escaped = cmd_escape(line);
	fprintf(out, "%s%s\n", escaped, cut ? MARK : "");
	free(escaped);
}

int doctor_redact(char *text, FILE *out)
{
	bool in_pem = false;
	regex_t secret;

	if (regcomp(&secret, pattern, REG_EXTENDED | REG_ICASE))
		return -ENOMEM;
	while (text && *text) {
		char *line = strsep(&text, "\n");

		if (strstr(line, "-----BEGIN")) {
			fputs(MARK "\n", out);
			in_pem = true;
		}
		if (in_pem)
			in_pem = !strstr(line, "-----END");
		else
			put_line(&secret, line, out);
	}
	regfree(&secret);
	return 0;
}
