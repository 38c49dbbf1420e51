/* SPDX-License-Identifier: MIT */
/* job_name.h - names the Slurm job, pod or systemd unit that a thread belongs to. No state. */
#ifndef CFS_CLIENT_CORE_USAGE_JOB_NAME_H
#define CFS_CLIENT_CORE_USAGE_JOB_NAME_H

#include <claudefs/wire_usage.h>
#include <stdbool.h>

/* A name that is cut before such a byte is no longer UTF-8. */
static inline bool cfs_utf8_is_continuation(char byte)
{
	return ((unsigned char)byte & 0xc0) == 0x80;
}

/* @cgroups is the text of /proc/TID/cgroup, and is overwritten. The name is "" if there is none. */
void cfs_job_name_parse(char *cgroups, char ret_job[CFS_USAGE_JOB_BYTES]);
/* This waits while the kernel moves any process between cgroups. */
void cfs_job_name_of(uint32_t tid, char ret_job[CFS_USAGE_JOB_BYTES]);

#endif
