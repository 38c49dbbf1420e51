// SPDX-License-Identifier: MIT
/* credentials.c - see credentials.h. */
#include "s3/credentials.h"

#include <errno.h>
#include <fcntl.h>
#include <ini.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/base.h"
#include "base/escape.h"

#define FILE_MAX_BYTES CFS_MIB
#define BLANKS " \t\r"

/* The file has the same names in lower case. */
#define ACCESS_KEY "AWS_ACCESS_KEY_ID"
#define SECRET "AWS_SECRET_ACCESS_KEY"
#define TOKEN "AWS_SESSION_TOKEN"

struct parser {
	char *rest; /* the lines that inih has not seen */
	const char *line;
	const char *profile;
	const char *invalid; /* the name of a key with an unusable value */
	struct cfs_s3_keys keys;
	char text[FILE_MAX_BYTES + 1];
};

static const char *variable(const char *name)
{
	const char *value = getenv(name);

	return value && *value ? value : NULL;
}

/* Keys go into HTTP headers, so that only visible ASCII is acceptable. */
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

/* Ignores other names. Returns NULL, or the name if the value is unusable. */
static const char *set_key(struct cfs_s3_keys *keys, const char *name, const char *value)
{
	if (!strcasecmp(name, ACCESS_KEY))
		return copy_key(keys->access_key, sizeof(keys->access_key), value) ? NULL :
										     ACCESS_KEY;
	if (!strcasecmp(name, SECRET))
		return copy_key(keys->secret, sizeof(keys->secret), value) ? NULL : SECRET;
	if (!strcasecmp(name, TOKEN))
		return copy_key(keys->token, sizeof(keys->token), value) ? NULL : TOKEN;
	return NULL;
}

static int load_environment(struct cfs_s3_keys *keys, char *err, size_t errlen)
{
	static const char *const names[] = { ACCESS_KEY, SECRET, TOKEN };

	for (size_t i = 0; i < CFS_ARRAY_SIZE(names); i++) {
		if (set_key(keys, names[i], variable(names[i]) ?: "")) {
			snprintf(err, errlen, "%s is too long or has a space or control character",
				 names[i]);
			return -EINVAL;
		}
	}
	if (keys->access_key[0] && keys->secret[0])
		return 0;
	snprintf(err, errlen, "%s is not set", keys->secret[0] ? ACCESS_KEY : SECRET);
	return -EINVAL;
}

/* inih's lines are shorter than a session token: it sees their start, and on_entry() the rest. */
static char *next_line(char *buf, int size, void *stream)
{
	struct parser *p = stream;
	char *line = strsep(&p->rest, "\n");

	if (!line)
		return NULL;
	line += strspn(line, BLANKS);
	for (size_t len = strlen(line); len && strchr(BLANKS, line[len - 1]); len--)
		line[len - 1] = 0;
	p->line = line;
	snprintf(buf, (size_t)size, "%.*s\n", size - 3, line);
	return buf;
}

static int on_entry(void *arg, const char *section, const char *name, const char *truncated_value)
{
	struct parser *p = arg;
	const char *separator = strpbrk(p->line, "=:");

	(void)truncated_value;
	if (separator && !p->invalid && !strcmp(section, p->profile))
		p->invalid = set_key(&p->keys, name, separator + 1 + strspn(separator + 1, BLANKS));
	return 1;
}

/* Returns the length or -errno. O_NONBLOCK keeps a FIFO from stopping the caller. */
static ssize_t read_text(const char *path, char text[FILE_MAX_BYTES + 1])
{
	const int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
	ssize_t len;

	if (fd < 0)
		return -errno;
	len = read(fd, text, FILE_MAX_BYTES + 1);
	if (len < 0)
		len = -errno;
	close(fd);
	return len > (ssize_t)FILE_MAX_BYTES ? -EFBIG : len;
}

static int load_file(struct cfs_s3_credentials *creds, char *err, size_t errlen)
{
	struct parser *p = calloc(1, sizeof(*p));
	const ssize_t len = p ? read_text(creds->path, p->text) : -ENOMEM;
	char path[160], profile[CFS_S3_PROFILE_MAX + 8];
	int rc = -EINVAL, bad_line;

	cfs_escape(creds->path, path, sizeof(path));
	cfs_escape(creds->profile, profile, sizeof(profile));
	if (len < 0) {
		rc = (int)len;
		snprintf(err, errlen, "no S3 credentials: cannot read %s: %s", path, strerror(-rc));
		goto out;
	}
	p->rest = p->text;
	p->profile = creds->profile;
	bad_line = ini_parse_stream(next_line, p, on_entry, p);
	if (bad_line) {
		snprintf(err, errlen, "%s:%d: neither [profile] nor key = value", path, bad_line);
	} else if (p->invalid) {
		snprintf(err, errlen, "%s: [%s] %s is too long or has a space or control character",
			 path, profile, p->invalid);
	} else if (!p->keys.access_key[0] || !p->keys.secret[0]) {
		snprintf(err, errlen, "%s: profile [%s] has no %s", path, profile,
			 p->keys.access_key[0] ? "aws_secret_access_key" : "aws_access_key_id");
	} else {
		creds->generation += memcmp(&creds->keys, &p->keys, sizeof(p->keys)) != 0;
		creds->keys = p->keys;
		rc = 0;
	}
	explicit_bzero(&p->keys, sizeof(p->keys));
	explicit_bzero(p->text, (size_t)len);
out:
	free(p);
	return rc;
}

/* Services often run without HOME. */
static bool default_path(char path[PATH_MAX])
{
	const char *home = variable("HOME");
	struct passwd entry, *found = NULL;
	char strings[4096];

	if (!home && !getpwuid_r(geteuid(), &entry, strings, sizeof(strings), &found) && found)
		home = found->pw_dir;
	return home && snprintf(path, PATH_MAX, "%s/.aws/credentials", home) < PATH_MAX;
}

/* The path is made absolute, because a daemon changes its directory before the next refresh. */
static bool find_file(const struct cfs_s3_options *options, char path[PATH_MAX])
{
	const char *file = options->credentials_file[0] ? options->credentials_file :
							  variable("AWS_SHARED_CREDENTIALS_FILE");
	char dir[PATH_MAX];

	if (!file)
		return default_path(path);
	if (*file == '/')
		return snprintf(path, PATH_MAX, "%s", file) < PATH_MAX;
	return getcwd(dir, sizeof(dir)) && snprintf(path, PATH_MAX, "%s/%s", dir, file) < PATH_MAX;
}

int cfs_s3_credentials_load(struct cfs_s3_credentials *creds, const struct cfs_s3_options *options,
			    char *err, size_t errlen)
{
	const char *profile = options->profile[0]     ? options->profile :
			      variable("AWS_PROFILE") ?:
							"default";
	const bool configured = options->profile[0] || options->credentials_file[0];
	int rc;

	memset(creds, 0, sizeof(*creds));
	if (!configured && (variable(ACCESS_KEY) || variable(SECRET)))
		return load_environment(&creds->keys, err, errlen);
	if (strlen(profile) >= sizeof(creds->profile)) {
		snprintf(err, errlen, "AWS_PROFILE has more than %u characters",
			 CFS_S3_PROFILE_MAX - 1);
		return -EINVAL;
	}
	snprintf(creds->profile, sizeof(creds->profile), "%s", profile);
	if (!find_file(options, creds->path)) {
		snprintf(err, errlen, "no S3 credentials: cannot locate the credentials file");
		return -ENOENT;
	}
	rc = load_file(creds, err, errlen);
	if (rc == -ENOENT && !configured && errlen)
		snprintf(err + strlen(err), errlen - strlen(err),
			 ", and " ACCESS_KEY " is not set");
	return rc;
}

void cfs_s3_credentials_refresh(struct cfs_s3_credentials *creds)
{
	char ignored[1];

	if (creds->path[0])
		(void)load_file(creds, ignored, sizeof(ignored));
}
