// SPDX-License-Identifier: MIT
/*
 * bug_report.c - see bug_report.h. The report is text in sections. It copies no credentials and no
 * environment, shows the configuration only as parsed, and passes every section through redact.h.
 */
#include "bug_report.h"

#include "base/version.h"
#include "client/mount/mount.h"
#include "redact.h"
#include "server/config/config_list.h"
#include "tools/claudefs/cluster/setup_start.h"
#include "tools/claudefs/cmd.h"

#include <fcntl.h>
#include <spawn.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define TAIL_BYTES ((off_t)256 << 10) /* of each log and each command's output */
#define BOUNDED "timeout", "-k1", "10" /* begins each command line */
#define ARGS_MAX 12u

struct report {
	FILE *out;
	const struct doctor_site *site;
};

/* Takes @text. NULL stands for the error in errno. */
static void add_text(const struct report *r, const char *title, char *text)
{
	const int err = text ? ENOMEM : errno;
	char *heading = cmd_escape(title);

	fprintf(r->out, "\n==== %s ====\n", heading);
	if (!text || doctor_redact(text, r->out))
		fprintf(r->out, "not available: %s\n", strerror(err));
	free(heading);
	free(text);
}

static void add_json(const struct report *r, const char *title, const json_t *value)
{
	add_text(r, title, json_dumps(value, JSON_INDENT(1) | JSON_ENCODE_ANY));
}

/* The last whole lines, which the caller frees; or NULL with errno set. */
static char *read_tail(int fd)
{
	const off_t size = lseek(fd, 0, SEEK_END);
	const off_t from = size > TAIL_BYTES ? size - TAIL_BYTES : 0;
	char *text = size < 0 ? NULL : calloc(1, TAIL_BYTES + 1);
	const ssize_t len = text ? pread(fd, text, TAIL_BYTES, from) : -1;
	size_t partial;

	if (len < 0) {
		free(text);
		return NULL;
	}
	for (ssize_t i = 0; i < len; i++) /* a crash can leave zeros in a log */
		if (!text[i])
			text[i] = ' ';
	partial = from ? strcspn(text, "\n") : 0;
	memmove(text, text + partial, (size_t)len - partial + 1);
	return text;
}

/* A file that does not exist gets no section. */
static void add_file(const struct report *r, const char *path)
{
	const int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);

	if (fd < 0 && errno == ENOENT)
		return;
	add_text(r, path, fd < 0 ? NULL : read_tail(fd));
	if (fd >= 0)
		close(fd);
}

static void add_output(const struct report *r, const char *title, const char *const argv[])
{
	const int fd = memfd_create("output", MFD_CLOEXEC);
	posix_spawn_file_actions_t redirect;
	int err = fd < 0 ? errno : posix_spawn_file_actions_init(&redirect);
	pid_t pid;

	if (fd >= 0 && !err) {
		posix_spawn_file_actions_adddup2(&redirect, fd, STDOUT_FILENO);
		posix_spawn_file_actions_adddup2(&redirect, fd, STDERR_FILENO);
		err = posix_spawnp(&pid, argv[0], &redirect, NULL, (char *const *)argv, environ);
		posix_spawn_file_actions_destroy(&redirect);
		if (!err)
			waitpid(pid, NULL, 0);
	}
	errno = err;
	add_text(r, title, fd < 0 || err ? NULL : read_tail(fd));
	if (fd >= 0)
		close(fd);
}

static void add_query(const struct report *r, const char *title, const char *verb, const char *word)
{
	const struct cmd_access *access = &r->site->access;
	char program[PATH_MAX];
	const char *argv[ARGS_MAX] = { BOUNDED, cmd_find_program("claudefs", program), verb, word,
				       r->site->servers };
	size_t count = 0;

	while (argv[count])
		count++;
	if (access->config || access->tls) {
		argv[count++] = access->config ? "--config" : "--tls";
		argv[count] = access->config ? access->config : access->tls;
	}
	add_output(r, title, argv);
}

static void add_cluster(const struct report *r)
{
	add_json(r, "server status and health", r->site->status);
	add_query(r, "nodes", "node", "ls");
	add_query(r, "targets", "target", "ls");
	add_query(r, "events", "events", "--since=30d");
}

static char *config_text(const struct cfs_config *config)
{
	char *text = NULL;
	size_t len = 0;
	FILE *stream = open_memstream(&text, &len);

	if (stream) {
		cfs_config_print(config, stream);
		fclose(stream);
	}
	return text;
}

/* The findings have the error of a configuration that cannot be read. */
static void add_server(const struct report *r, const char *path)
{
	char program[PATH_MAX], log_file[PATH_MAX], why[256];
	const char *const version[] = { BOUNDED, cmd_find_program("claudefsd", program), "-V",
					NULL };
	struct cfs_config config;

	add_output(r, "installed server", version);
	if (!cfs_config_init(&config) && !cfs_config_read(&config, path, why, sizeof(why)))
		add_text(r, "configuration", config_text(&config));
	if (config.log_file)
		add_file(r, config.log_file);
	cmd_setup_log_file(path, log_file);
	if (!config.log_file || strcmp(config.log_file, log_file) != 0)
		add_file(r, log_file);
	cfs_config_free(&config);
}

/* Without the option log, the log is beside the control socket. */
static void add_mount(const struct report *r, const char *dir, const json_t *status)
{
	const json_t *log_file = json_object_get(json_object_get(status, "options"), "log");
	char path[PATH_MAX];

	add_json(r, dir, status);
	if (json_string_length(log_file)) {
		add_file(r, json_string_value(log_file));
	} else if (!cfs_mount_control_path(dir, path, sizeof(path))) {
		memcpy(strrchr(path, '.'), ".log", sizeof(".log"));
		add_file(r, path);
	}
}

static void add_sections(const struct report *r, const json_t *findings)
{
	static const char *const journal[] = { BOUNDED,	       "journalctl",	   "--no-pager",
					       "--lines=1000", "--unit=claudefs*", NULL };
	const char *dir;
	json_t *status;

	fprintf(r->out, "Report of claudefs %s\n", CFS_VERSION);
	add_file(r, "/etc/os-release");
	add_json(r, "doctor", findings);
	if (r->site->access.config)
		add_server(r, r->site->access.config);
	if (r->site->status)
		add_cluster(r);
	json_object_foreach(r->site->mounts, dir, status) add_mount(r, dir, status);
	if (!access("/run/systemd/system", F_OK))
		add_output(r, "systemd journal", journal);
}

/* A file that already exists becomes private, too, if its owner and file system allow that. */
static FILE *create_private(const char *path)
{
	const mode_t mask = umask(077);
	FILE *file = fopen(path, "we");
	struct stat st;

	umask(mask);
	if (file && !fstat(fileno(file), &st) && S_ISREG(st.st_mode))
		(void)fchmod(fileno(file), 0600);
	return file;
}

int doctor_write_report(const char *path, const struct doctor_site *site, const json_t *findings)
{
	const struct report r = { create_private(path), site };
	bool failed = !r.out;

	if (r.out) {
		add_sections(&r, findings);
		failed = ferror(r.out);
		failed |= fclose(r.out) != 0;
	}
	if (failed)
		return cmd_fail(CMD_FAIL, "doctor", "cannot write %s: %s", path, strerror(errno));
	return cmd_fail(CMD_OK, "doctor",
			"wrote %s; it names hosts and files, so read it before you send it", path);
}
