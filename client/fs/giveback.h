/* SPDX-License-Identifier: MIT */
/* giveback.h - leases that nothing stands under any more are given back, and what was opened for nobody is closed */
#ifndef CFS_CLIENT_GIVEBACK_H
#define CFS_CLIENT_GIVEBACK_H

struct cfs_mds;

/* from time to time; asks the server */
void cfs_give_back(struct cfs_mds *m);

#endif
