/* SPDX-License-Identifier: MIT */
/* process.h - what the library shares with the rest of its process: the log and signals. */
#ifndef CFS_LIB_PROCESS_H
#define CFS_LIB_PROCESS_H

/* Counts connections, since the log file cannot be replaced while their threads run. */
void cfs_process_add_connection(void);
void cfs_process_remove_connection(void);
/* The number of forks between the first process that connected and this one. */
unsigned cfs_process_fork_depth(void);

#endif
