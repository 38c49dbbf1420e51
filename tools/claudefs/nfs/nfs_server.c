// SPDX-License-Identifier: MIT
/*
 * nfs_server.c - drives the kernel's NFS server. Exports are changed one by one, because
 * `exportfs -r` would drop those that an administrator has made on the command line.
 */
#include "nfs_i.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define LEASES "/proc/sys/fs/leases-enable"
#define LEASES_DIR "/etc/sysctl.d"
#define LEASES_FILE LEASES_DIR "/90-claudefs-nfs.conf"
#define LEASES_WERE_ON "# The last claudefs nfs unexport sets it to 1 again.\n"

enum { PROGRAM_TIMEOUT_S = 60, NOT_FOUND = 127, PROC_BYTES = 8192 };

/* Runs a program from $PATH. Return: its exit status, or -1. @said: its first line. */
static int run(const char *const argv[], char said[NFS_TEXT_BYTES])
{
	const int output = memfd_create("output", MFD_CLOEXEC);
	const pid_t child = output < 0 ? -1 : fork();
	int status = -1;

	if (!child) {
		dup2(output, STDOUT_FILENO);
		dup2(output, STDERR_FILENO);
		alarm(PROGRAM_TIMEOUT_S);
		execvp(argv[0], (char *const *)(uintptr_t)argv);
		_exit(NOT_FOUND);
	}
	memset(said, 0, NFS_TEXT_BYTES);
	if (child < 0 || waitpid(child, &status, 0) < 0 ||
	    pread(output, said, NFS_TEXT_BYTES - 1, 0) < 0)
		snprintf(said, NFS_TEXT_BYTES, "cannot run %s: %s", argv[0], strerror(errno));
	else if (status && !*said)
		snprintf(said, NFS_TEXT_BYTES, "%s %s", argv[0],
			 WIFEXITED(status) ? "failed" : "was killed, or took over a minute");
	said[strcspn(said, "\n")] = 0;
	if (output >= 0)
		close(output);
	return WIFEXITED(status) ? WEXITSTATUS(status) : -1;
}

/* The start of a file. Empty if it cannot be read. */
static const char *read_text(const char *path, char text[PROC_BYTES])
{
	FILE *file = fopen(path, "re");

	text[file ? fread(text, 1, PROC_BYTES - 1, file) : 0] = 0;
	if (file)
		fclose(file);
	return text;
}

/* 0 or an errno */
static int write_control(const char *path, const char *text)
{
	const int fd = open(path, O_WRONLY | O_CLOEXEC);
	const int err = fd < 0 || write(fd, text, strlen(text)) < 0 ? errno : 0;

	if (fd >= 0)
		close(fd);
	return err;
}

static bool kernel_has_nfsd(void)
{
	char text[PROC_BYTES];

	return strstr(read_text("/proc/filesystems", text), "\tnfsd\n");
}

int cmd_nfs_check_server(void)
{
	char said[NFS_TEXT_BYTES];

	if (!kernel_has_nfsd())
		run((const char *const[]){ "modprobe", "nfsd", NULL }, said);
	if (!kernel_has_nfsd())
		return cmd_fail(CMD_FAIL, "nfs",
				"this kernel has no nfsd (CONFIG_NFSD): use the Ganesha gateway");
	if (run((const char *const[]){ "exportfs", "-h", NULL }, said) == NOT_FOUND)
		return cmd_fail(CMD_FAIL, "nfs",
				"exportfs is not in PATH: install the package nfs-kernel-server");
	if (!cmd_nfs_offers_xattrs())
		run((const char *const[]){ "modprobe", NFS_XATTR_MODULE, NULL }, said);
	return CMD_OK;
}

bool cmd_nfs_offers_xattrs(void)
{
	return !access("/sys/module/" NFS_XATTR_MODULE, F_OK);
}

bool cmd_nfs_server_runs(void)
{
	char text[PROC_BYTES];

	return strtol(read_text("/proc/fs/nfsd/threads", text), NULL, 10) > 0;
}

/* With @options NULL, unexports. */
static int exportfs(const char *client, const char *dir, const char *options)
{
	char operand[NFS_CLIENT_BYTES + NFS_PATH_BYTES + 4], said[NFS_TEXT_BYTES];
	const char *const add[] = { "exportfs", "-i", "-o", options, operand, NULL };
	const char *const drop[] = { "exportfs", "-u", operand, NULL };
	const int len = (int)strcspn(client, "/");

	if (strchr(client, ':'))
		snprintf(operand, sizeof(operand), "[%.*s]%s:%s", len, client, client + len, dir);
	else
		snprintf(operand, sizeof(operand), "%s:%s", client, dir);
	/* A server that is stopped has no exports. */
	if (!run(options ? add : drop, said) || (!options && strstr(said, "Could not find")))
		return CMD_OK;
	return cmd_nfs_fail(operand, "%s", said);
}

int cmd_nfs_publish(const struct nfs_export *export)
{
	char options[NFS_TEXT_BYTES];
	int rc = CMD_OK;

	cmd_nfs_options(export, options);
	for (unsigned i = 0; !rc && i < export->n_clients; i++)
		rc = exportfs(export->clients[i], export->dir, options);
	return rc;
}

static bool has_client(const struct nfs_export *export, const char *client)
{
	for (unsigned i = 0; export && i < export->n_clients; i++)
		if (!strcasecmp(export->clients[i], client))
			return true;
	return false;
}

int cmd_nfs_withdraw(const struct nfs_export *export, const struct nfs_export *kept)
{
	int rc = CMD_OK;

	for (unsigned i = 0; i < export->n_clients; i++)
		if (!has_client(kept, export->clients[i]) &&
		    exportfs(export->clients[i], export->dir, NULL))
			rc = CMD_FAIL;
	return rc;
}

void cmd_nfs_revoke(const char *dir)
{
	char line[2 * NFS_PATH_BYTES + 4], *end = stpcpy(line, "\\x");

	while (*dir)
		end += sprintf(end, "%02x", (unsigned char)*dir++);
	stpcpy(end, "\n");
	write_control("/proc/fs/nfsd/unlock_filesystem", line); /* fails if the server is stopped */
}

bool cmd_nfs_grants_delegations(void)
{
	char text[PROC_BYTES];

	return *read_text(LEASES, text) != '0';
}

static int set_leases(const char *value)
{
	const int err = write_control(LEASES, value);

	return err ? cmd_nfs_fail(LEASES, "%s", strerror(err)) : CMD_OK;
}

/* The kernel has no switch for one export or mount. The exports outlive a reboot, so this must. */
int cmd_nfs_disable_delegations(void)
{
	const bool on = cmd_nfs_grants_delegations();
	char text[NFS_TEXT_BYTES];
	int rc = CMD_OK;

	snprintf(text, sizeof(text),
		 "# Written by claudefs nfs export: ClaudeFS cannot recall NFS delegations.\n"
		 "%sfs.leases-enable = 0\n",
		 on ? LEASES_WERE_ON : "");
	mkdir(LEASES_DIR, 0755);
	if (on || access(LEASES_FILE, F_OK))
		rc = cmd_nfs_write_file(LEASES_FILE, text);
	return rc || !on ? rc : set_leases("0\n");
}

int cmd_nfs_restore_delegations(void)
{
	char text[PROC_BYTES];
	const bool were_on = strstr(read_text(LEASES_FILE, text), LEASES_WERE_ON);

	if (unlink(LEASES_FILE) && errno != ENOENT)
		return cmd_nfs_fail(LEASES_FILE, "%s", strerror(errno));
	return were_on ? set_leases("1\n") : CMD_OK;
}
