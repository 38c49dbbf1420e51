/* SPDX-License-Identifier: MIT */
/* data_stage.h - a small write-back in one round trip: the COMMIT carries the object. */
#ifndef CFS_CLIENT_DATA_STAGE_H
#define CFS_CLIENT_DATA_STAGE_H

#include "client/data/data_i.h"
#include "client/data/writeback/job_i.h"

/*
 * For a job that has just been taken. True: it is committed, or j->rc says why not; end it.
 * False: it is too large or the server has no room, and the job is unchanged.
 */
bool cfs_data_stage(struct cfs_data_job *j);

#endif
