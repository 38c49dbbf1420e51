/* SPDX-License-Identifier: MIT */
/* cmd.c - small helpers of the verbs: messages, sizes, uuids. */
#include "cmd.h"

#include "base/escape.h"
#include "base/size.h"
#include "base/uuid.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <jansson.h>
#include <limits.h>
#include <sched.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

char *cmd_escape(const char *text)
{
	const size_t size = (strlen(text) + 2) * strlen("\\xNN");
	char *escaped = malloc(size);

	if (!escaped) {
		fputs("claudefs: out of memory\n", stderr);
		exit(CMD_FAIL);
	}
	cfs_escape_message(text, escaped, size);
	return escaped;
}

/* jansson's parser bounds the depth. */
void cmd_escape_strings(json_t *document)
{
	const char *key;
	json_t *item;
	size_t i;

	json_object_foreach(document, key, item)
		cmd_escape_strings(item);
	json_array_foreach(document, i, item)
		cmd_escape_strings(item);
	if (json_is_string(document)) {
		char *escaped = cmd_escape(json_string_value(document));

		json_string_set(document, escaped);
		free(escaped);
	}
}

int cmd_fail(int code, const char *verb, const char *fmt, ...)
{
	char *text, *escaped;
	va_list ap;

	va_start(ap, fmt);
	if (vasprintf(&text, fmt, ap) < 0)
		text = NULL;
	va_end(ap);
	escaped = cmd_escape(text ?: "out of memory");
	fprintf(stderr, "claudefs %s: %s\n", verb, escaped);
	free(escaped);
	free(text);
	return code;
}

bool cmd_enter_namespace(const char *verb, const char *path)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC);
	bool entered = fd >= 0 && !setns(fd, CLONE_NEWNS);

	if (!entered)
		cmd_fail(CMD_FAIL, verb, "cannot enter the mount namespace %s: %s", path, strerror(errno));
	if (fd >= 0)
		close(fd);
	return entered;
}

const char *cmd_human(uint64_t bytes, char *buf, size_t len)
{
	return cfs_size_text(bytes, buf, len);
}

const char *cmd_date(time_t when, char buf[16])
{
	struct tm tm;

	return gmtime_r(&when, &tm) && strftime(buf, 16, "%F", &tm) ? buf : "?";
}

int cmd_parse_uuid(const char *text, uint8_t uuid[16])
{
	uint8_t out[16];
	unsigned n = 0;

	for (; *text; text++) {
		unsigned d;

		if (*text == '-')
			continue;
		if (!isxdigit((unsigned char)*text) || n == 32)
			return -EINVAL;
		d = (unsigned)(isdigit((unsigned char)*text) ? *text - '0' : tolower(*text) - 'a' + 10);
		out[n / 2] = (uint8_t)(n % 2 ? out[n / 2] | d : d << 4);
		n++;
	}
	if (n != 32)
		return -EINVAL;
	memcpy(uuid, out, 16);
	return 0;
}

void cmd_print_uuid(char out[37], const uint8_t u[16])
{
	cfs_uuid_text(out, u);
}

void cmd_print_text(const char *text)
{
	char escaped[4 * PATH_MAX];

	fputs(cfs_escape(text, escaped, sizeof(escaped)), stdout);
}
