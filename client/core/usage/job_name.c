// SPDX-License-Identifier: MIT
/* job_name.c - see job_name.h. */
#include "client/core/usage/job_name.h"

#include "base/base.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define CGROUPS_BYTES 8192u /* version 1 has a line for each of about 13 hierarchies */
#define POD_ID_BYTES 36u
#define STATIC_POD_ID_BYTES 32u

/* Of several names, the highest rank wins, and then the last one. */
enum rank { RANK_NONE, RANK_PATH, RANK_UNIT, RANK_POD, RANK_SLURM };

struct choice {
	enum rank rank;
	char job[CFS_USAGE_JOB_BYTES];
};

/* Long names differ at their ends, so they lose their beginnings. */
static void offer(struct choice *choice, enum rank rank, const char *name)
{
	const char *prefix = rank == RANK_SLURM ? "slurm:" : rank == RANK_POD ? "pod:" : "";
	const size_t length = strlen(name);
	size_t kept = cfs_min(length, sizeof(choice->job) - 1 - strlen(prefix));

	if (rank < choice->rank)
		return;
	while (cfs_utf8_is_continuation(name[length - kept]))
		kept--;
	choice->rank = rank;
	memcpy(stpcpy(choice->job, prefix), name + length - kept, kept + 1);
}

static bool ends_with(const char *text, const char *suffix)
{
	const size_t length = strlen(text);

	return length >= strlen(suffix) && !strcmp(text + length - strlen(suffix), suffix);
}

/* The kubelet's drivers name it "podID" or "kubepods-CLASS-podID.slice", with '_' for '-'. */
static void offer_pod(struct choice *choice, const char *part)
{
	for (const char *at = part; (at = strstr(at, "pod"));) {
		char id[POD_ID_BYTES + 1] = "";
		size_t length;

		at += strlen("pod");
		length = strspn(at, "0123456789abcdef-_");
		if (length != POD_ID_BYTES && length != STATIC_POD_ID_BYTES)
			continue;
		for (size_t i = 0; i < length; i++)
			id[i] = (char)(at[i] == '_' ? '-' : at[i]);
		offer(choice, RANK_POD, id);
	}
}

static void offer_path(struct choice *choice, char *path)
{
	const bool in_slurm = strstr(path, "slurm");
	const char *parent = "";

	if (strcmp(path, "/") != 0)
		offer(choice, RANK_PATH, path);
	for (const char *part; (part = strsep(&path, "/")); parent = part) {
		if (in_slurm && !strncmp(part, "job_", strlen("job_")))
			offer(choice, RANK_SLURM, part + strlen("job_"));
		else if (ends_with(parent, "slurmstepd.scope") && strcmp(part, "system") != 0)
			offer(choice, RANK_SLURM, part);
		else if (ends_with(part, ".service") || ends_with(part, ".scope"))
			offer(choice, RANK_UNIT, part);
		offer_pod(choice, part);
	}
}

void cfs_job_name_parse(char *cgroups, char ret_job[CFS_USAGE_JOB_BYTES])
{
	struct choice choice = { RANK_NONE, "" };

	for (char *line; (line = strsep(&cgroups, "\n"));) {
		char *path = strchr(line, '/');

		if (path)
			offer_path(&choice, path);
	}
	memcpy(ret_job, choice.job, strlen(choice.job) + 1);
}

void cfs_job_name_of(uint32_t tid, char ret_job[CFS_USAGE_JOB_BYTES])
{
	char path[32], text[CGROUPS_BYTES];
	ssize_t length = 0;
	int fd;

	snprintf(path, sizeof(path), "/proc/%u/cgroup", tid);
	fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd >= 0) {
		length = read(fd, text, sizeof(text) - 1);
		close(fd);
	}
	text[length > 0 ? length : 0] = 0;
	cfs_job_name_parse(text, ret_job);
}
