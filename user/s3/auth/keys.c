// SPDX-License-Identifier: MIT
/* keys.c - see keys.h. */
#include "s3/auth/keys.h"

#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/escape.h"

#define BLANKS " \t\r\n"

static bool copy_key(char *key, size_t size, const char *value)
{
	for (const char *c = value; *c; c++)
		if (*c <= ' ' || *c > '~')
			return false;
	if (strlen(value) >= size)
		return false;
	strncpy(key, value, size - 1);
	return true;
}

bool cfs_aws_key_set(struct cfs_s3_keys *keys, enum cfs_aws_key key, const char *value)
{
	if (key == CFS_AWS_ACCESS_KEY)
		return copy_key(keys->access_key, sizeof(keys->access_key), value);
	if (key == CFS_AWS_SECRET)
		return copy_key(keys->secret, sizeof(keys->secret), value);
	return copy_key(keys->token, sizeof(keys->token), value);
}

int cfs_aws_fail(char *why, int rc, const char *format, ...)
{
	char line[CFS_AWS_WHY_MAX];
	va_list args;

	va_start(args, format);
	vsnprintf(line, sizeof(line), format, args);
	va_end(args);
	cfs_escape_message(line, why, CFS_AWS_WHY_MAX);
	return rc;
}

/* O_NONBLOCK keeps a FIFO from stopping the caller. */
int cfs_aws_read_file(const char *path, char *text, size_t size, char *why)
{
	const int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
	const ssize_t len = fd < 0 ? -1 : read(fd, text, size);
	const int error = len < 0 ? errno : EFBIG;

	if (fd >= 0)
		close(fd);
	if (len < 0 || (size_t)len == size)
		return cfs_aws_fail(why, -error, "cannot read %.160s: %s", path, strerror(error));
	text[len] = 0;
	return (int)len;
}

bool cfs_aws_is_quoted(const char *value)
{
	return (*value == '"' || *value == '\'') && value[strlen(value) - 1] == *value;
}

char *cfs_aws_trim(char *text)
{
	text += strspn(text, BLANKS);
	for (size_t len = strlen(text); len && strchr(BLANKS, text[len - 1]); len--)
		text[len - 1] = 0;
	return text;
}
