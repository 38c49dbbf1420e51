// SPDX-License-Identifier: MIT
/* mounts.c - see mounts.h and proc_pid_mountinfo(5). getmntent(3) does not report a mount's root. */
#include "client/fuse/caller/mounts.h"

#include "client/core/client.h"
#include "client/fuse/caller/caller.h"
#include "client/fuse/kernel.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define MINORS (1u << 20)

enum field {
	FIELD_ID,
	FIELD_PARENT,
	FIELD_DEVICE,
	FIELD_ROOT,
	FIELD_TARGET,
	FIELD_OPTIONS,
	FIELD_COUNT
};

/* Decode \ooo in place. */
static const char *unescape(char *text)
{
	for (char *p = text; (p = strchr(p, '\\')) && strspn(p + 1, "01234567") >= 3; p++) {
		const char digits[] = { p[1], p[2], p[3], '\0' };

		*p = (char)strtoul(digits, NULL, 8);
		memmove(p + 1, p + 4, strlen(p + 4) + 1);
	}
	return text;
}

/* Reads up to the next mount of this file system. @fields point into *@line. False at the end. */
static bool next_mount(const struct cfs_client *c, FILE *table, char **line, size_t *size,
		       char *fields[FIELD_COUNT])
{
	const uint32_t number = __atomic_load_n(&c->kernel->device, __ATOMIC_RELAXED);
	char device[24];

	snprintf(device, sizeof(device), "%u:%u", number / MINORS, number % MINORS);
	while (getline(line, size, table) > 0) {
		char *rest = *line;

		for (unsigned i = 0; i < FIELD_COUNT; i++)
			fields[i] = strsep(&rest, " ");
		if (rest && !strcmp(fields[FIELD_DEVICE], device))
			return true;
	}
	return false;
}

bool cfs_mounts_walk(const struct cfs_client *c, cfs_mounts_fn fn, void *arg)
{
	FILE *table = fopen(CFS_MOUNTINFO, "re");
	char *fields[FIELD_COUNT], *line = NULL;
	bool stop = false;
	size_t size = 0;

	if (!table)
		return false;
	while (!stop && next_mount(c, table, &line, &size, fields))
		stop = fn(arg, unescape(fields[FIELD_ROOT]), unescape(fields[FIELD_TARGET]));
	free(line);
	fclose(table);
	return stop;
}

bool cfs_mounts_read_only(const struct cfs_client *c, uint32_t tid)
{
	char *fields[FIELD_COUNT], *line = NULL, path[40];
	bool found = false, writable = false;
	size_t size = 0;
	FILE *table;

	snprintf(path, sizeof(path), "/proc/%u/mountinfo", tid);
	table = fopen(tid ? path : CFS_MOUNTINFO, "re");
	if (!table)
		return false;
	while (!writable && next_mount(c, table, &line, &size, fields)) {
		found = true;
		writable = !strncmp(fields[FIELD_OPTIONS], "rw", 2);
	}
	free(line);
	fclose(table);
	return found && !writable;
}

/* The line ends with the options of the superblock, which a remount can make read-only. */
static unsigned flags_of(const char *options)
{
	const char *super = strrchr(options + strlen(options) + 1, ' ');
	const bool read_only = !strncmp(options, "ro", 2) || (super && !strncmp(super, " ro", 3));

	return (read_only ? CFS_MOUNT_READ_ONLY : 0) |
	       (strstr(options, ",idmapped") ? CFS_MOUNT_ID_MAPPED : 0);
}

/* Of the mount @id, or of all if there is no such mount. */
static unsigned find_flags(const struct cfs_client *c, uint32_t tid, long id)
{
	char *fields[FIELD_COUNT], *line = NULL, path[40];
	bool found = false;
	unsigned flags = 0;
	size_t size = 0;
	FILE *table;

	snprintf(path, sizeof(path), "/proc/%u/mountinfo", tid);
	table = fopen(path, "re");
	if (!table)
		return CFS_MOUNT_READ_ONLY | CFS_MOUNT_ID_MAPPED;
	while (!found && next_mount(c, table, &line, &size, fields)) {
		found = strtol(fields[FIELD_ID], NULL, 10) == id;
		flags = (found ? 0 : flags) | flags_of(fields[FIELD_OPTIONS]);
	}
	free(line);
	fclose(table);
	return flags;
}

unsigned cfs_mounts_ioctl_flags(const struct cfs_client *c, uint32_t tid, uint64_t ino)
{
	return find_flags(c, tid, -1) ? find_flags(c, tid, cfs_caller_ioctl_mount(tid, ino)) : 0;
}
