// SPDX-License-Identifier: MIT
/* config_edit.c - see config_edit.h. The server's own parser checks a draft before it is renamed. */
#include "config_edit.h"

#include "tools/claudefs/cmd.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#define VERB "target"
#define NOTE_PREFIX "# Added by: claudefs target "
#define DRAFT_SUFFIX ".draft~"
#define BLANKS " \t\r\xc2\xa0\xef\xbb\xbf" /* with a no-break space and a byte order mark */
#define LOCK_TRIES 8u

static int fail(const char *path, const char *what)
{
	return cmd_fail(CMD_FAIL, VERB, "%s: %s: %s", path, what, strerror(errno));
}

static int parse(const char *path, struct cfs_config *config)
{
	char why[PATH_MAX + 256] = "out of memory";

	if (cfs_config_init(config) || cfs_config_read(config, path, why, sizeof(why)))
		return cmd_fail(CMD_FAIL, VERB, "%s", why);
	return CMD_OK;
}

/* The holder of the lock may have renamed another file into place meanwhile. */
static int lock(struct cmd_config_file *f, struct stat *ret_stat)
{
	for (unsigned i = 0; i < LOCK_TRIES; i++) {
		struct stat named;

		f->fd = open(f->path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
		if (f->fd < 0 || fstat(f->fd, ret_stat))
			return fail(f->path, "cannot read");
		if (flock(f->fd, LOCK_EX | LOCK_NB))
			break;
		if (!stat(f->path, &named) && named.st_ino == ret_stat->st_ino)
			return CMD_OK;
		close(f->fd);
		f->fd = -1;
	}
	return cmd_fail(CMD_FAIL, VERB, "%s: another command is changing it: try again", f->path);
}

static const char *directory_of(const struct cmd_config_file *f, char buf[PATH_MAX])
{
	memcpy(buf, f->path, PATH_MAX);
	return dirname(buf);
}

int cmd_config_open(struct cmd_config_file *f, const char *path)
{
	struct stat st = { .st_size = 0 };
	char dir[PATH_MAX];

	*f = (struct cmd_config_file){ .fd = -1 };
	if (!realpath(path, f->path))
		return cmd_fail(CMD_FAIL, VERB, "%s: %s: run this on the server, or give --config",
				path, strerror(errno));
	if (lock(f, &st))
		return CMD_FAIL;
	if (!S_ISREG(st.st_mode))
		return cmd_fail(CMD_FAIL, VERB, "%s: not a regular file", path);
	if (eaccess(directory_of(f, dir), W_OK))
		return fail(f->path, "cannot be changed");
	if (parse(f->path, &f->config))
		return CMD_FAIL;
	f->text = calloc(1, (size_t)st.st_size + 1);
	if (!f->text || read(f->fd, f->text, (size_t)st.st_size) != st.st_size)
		return fail(f->path, "cannot read");
	return CMD_OK;
}

void cmd_config_close(struct cmd_config_file *f)
{
	if (f->fd >= 0)
		close(f->fd);
	free(f->text);
	free(f->previous);
	cfs_config_free(&f->config);
	*f = (struct cmd_config_file){ .fd = -1 };
}

/* ---- lines ---- */

static size_t line_len(const char *line)
{
	const size_t len = strcspn(line, "\n");

	return len + (line[len] == '\n');
}

/* Follows the section headers. "[fd00::1]:9510" continues a list of addresses. */
static bool is_in_section(const char *line, unsigned section, bool was_in)
{
	const char *text = line + strspn(line, BLANKS);
	const size_t len = strcspn(text, "]\n");

	if (*text != '[' || text[len] != ']' || text[len + 1] == ':')
		return was_in;
	text += 1 + strspn(text + 1, BLANKS);
	return !strncasecmp(text, "target.", strlen("target.")) &&
	       strtoul(text + strlen("target."), NULL, 10) == section;
}

static bool is_note(const char *line)
{
	return !strncmp(line, NOTE_PREFIX, strlen(NOTE_PREFIX));
}

bool cmd_config_has_note(const struct cmd_config_file *f, unsigned section, const char *note)
{
	bool inside = false;

	for (const char *line = f->text; *line; line += line_len(line)) {
		inside = is_in_section(line, section, inside);
		if (inside && is_note(line) &&
		    strcspn(line, "\r\n") == strlen(NOTE_PREFIX) + strlen(note) &&
		    !strncmp(line + strlen(NOTE_PREFIX), note, strlen(note)))
			return true;
	}
	return false;
}

int cmd_config_check_name(const char *device)
{
	bool valid = !strchr(device, '"') || !strchr(device, '\'');

	for (const char *p = device; *p; p++)
		valid &= !iscntrl((unsigned char)*p);
	if (valid)
		return CMD_OK;
	return cmd_fail(
		CMD_USAGE, VERB,
		"a device's name cannot contain control characters, or both kinds of quotes");
}

/* The first release knows no quotes, so they are used only where they are needed. */
static void put_section(FILE *out, unsigned section, const char *device, const char *note)
{
	const char *quote = strchr(device, '"') ? "'" : "\"";
	bool plain = true;

	for (const char *p = device; *p; p++)
		plain &= isalnum((unsigned char)*p) || strchr("/._-:+@", *p);
	if (plain)
		quote = "";
	fprintf(out, "[target.%u]\n" NOTE_PREFIX "%s\npath = %s%s%s\n", section, note, quote,
		device, quote);
}

/* The user's comments stay, because they may be about the next section. NULL: out of memory. */
static char *edit(const char *text, unsigned section, const char *device, const char *note)
{
	bool inside = false, pending = device != NULL;
	char *result = NULL;
	size_t len = 0;
	FILE *out = open_memstream(&result, &len);

	if (!out)
		return NULL;
	for (const char *line = text; *line; line += line_len(line)) {
		inside = is_in_section(line, section, inside);
		if (inside && pending)
			put_section(out, section, device, note);
		pending &= !inside;
		if (!inside ||
		    (strchr(device ? "#;\n" : "#;", line[strspn(line, BLANKS)]) && !is_note(line)))
			fwrite(line, 1, line_len(line), out);
	}
	if (pending) {
		fputs(*text && text[strlen(text) - 1] != '\n' ? "\n\n" : "\n", out);
		put_section(out, section, device, note);
	}
	return fclose(out) ? NULL : result;
}

/* ---- replacing the file ---- */

static int write_draft(const struct cmd_config_file *f, int fd, const char *text)
{
	const ssize_t len = (ssize_t)strlen(text);
	struct stat st;

	errno = ENOSPC; /* for a short write */
	if (fstat(f->fd, &st) || flock(fd, LOCK_EX) || fchown(fd, st.st_uid, st.st_gid) ||
	    fchmod(fd, st.st_mode & ALLPERMS) || write(fd, text, (size_t)len) != len || fsync(fd))
		return fail(f->path, "cannot write");
	return CMD_OK;
}

static int check_targets(const struct cmd_config_file *f, const struct cfs_config *draft,
			 const char *const *wanted)
{
	for (unsigned i = 0; wanted && i < CFS_NODE_TARGETS_MAX; i++)
		if (strcmp(wanted[i] ? wanted[i] : "",
			   draft->targets[i] ? draft->targets[i] : "") != 0)
			return cmd_fail(
				CMD_FAIL, VERB,
				"%s: cannot edit [target.%u]: put its header on a plain line",
				f->path, i);
	return CMD_OK;
}

static int sync_directory(const struct cmd_config_file *f)
{
	char dir[PATH_MAX];
	const int fd = open(directory_of(f, dir), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	const int rc = fd < 0 || fsync(fd) ? fail(f->path, "cannot sync its directory") : CMD_OK;

	if (fd >= 0)
		close(fd);
	return rc;
}

/* Takes @text. @wanted: the paths that it must have, or NULL. */
static int publish(struct cmd_config_file *f, char *text, const char *const *wanted)
{
	char draft[PATH_MAX + sizeof(DRAFT_SUFFIX)];
	struct cfs_config config = { .listen = NULL };
	int fd, rc;

	snprintf(draft, sizeof(draft), "%s" DRAFT_SUFFIX, f->path);
	unlink(draft);
	fd = open(draft, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	rc = fd < 0 ? fail(draft, "cannot create") : write_draft(f, fd, text);
	if (!rc)
		rc = parse(draft, &config);
	if (!rc)
		rc = check_targets(f, &config, wanted);
	if (!rc && rename(draft, f->path))
		rc = fail(f->path, "cannot replace");
	if (rc) {
		unlink(draft);
		if (fd >= 0)
			close(fd);
		cfs_config_free(&config);
		free(text);
		return rc;
	}
	close(f->fd);
	cfs_config_free(&f->config);
	free(f->previous);
	f->fd = fd;
	f->config = config;
	f->previous = f->text;
	f->text = text;
	return sync_directory(f);
}

int cmd_config_set_target(struct cmd_config_file *f, unsigned section, const char *device,
			  const char *note)
{
	char *text = edit(f->text, section, device, note);
	const char *wanted[CFS_NODE_TARGETS_MAX];

	if (!text)
		return cmd_fail(CMD_FAIL, VERB, "out of memory");
	for (unsigned i = 0; i < CFS_NODE_TARGETS_MAX; i++)
		wanted[i] = i == section ? device : f->config.targets[i];
	return publish(f, text, wanted);
}

int cmd_config_undo(struct cmd_config_file *f)
{
	char *text = f->previous;

	f->previous = NULL;
	return text ? publish(f, text, NULL) : CMD_OK;
}
