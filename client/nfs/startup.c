// SPDX-License-Identifier: MIT
/*
 * startup.c - keeps NFS clients able to reclaim while a starting gateway waits for its cluster.
 *
 * Ganesha has read its records of clients, and begun the grace period, before it loads this module.
 */
#include "client/nfs/fsal_i.h"

#include <dirent.h>
#include <ftw.h>
#include <nfs_core.h>
#include <nfs_init.h>
#include <signal.h>
#include <stdio.h>

enum { RETRY_S = 5 };

static uint32_t grace_s; /* as configured */
static pthread_t grace_thread;
static bool has_grace_thread;

bool cfs_nfs_is_starting(void)
{
	return nfs_init_wait_timeout(0) == ETIMEDOUT;
}

/* ---- the grace period ---- */

static void *end_grace(void *)
{
	while (cfs_nfs_is_starting())
		sleep(1);
	sleep(grace_s);
	__atomic_store_n(&nfs_param.nfsv4_param.grace_period, grace_s, __ATOMIC_RELAXED);
	return nullptr;
}

/*
 * It has to count from the moment that clients are served. Starting it again would begin a second one
 * if it has ended for lack of clients, and the back end `fs_ng` then deletes its own directory.
 */
static void prolong_grace(void)
{
	if (has_grace_thread)
		return;
	grace_s = nfs_param.nfsv4_param.grace_period;
	nfs_param.nfsv4_param.grace_period = INT32_MAX;
	has_grace_thread = !pthread_create(&grace_thread, nullptr, end_grace, nullptr);
	if (!has_grace_thread)
		LogFatal(COMPONENT_FSAL, "claudefs: cannot start a thread");
}

void cfs_nfs_startup_fini(void)
{
	if (!has_grace_thread)
		return;
	pthread_cancel(grace_thread);
	pthread_join(grace_thread, nullptr);
	has_grace_thread = false;
}

/* ---- the records of the back end `fs` ---- */

static void name_records(const char *dir, char path[PATH_MAX])
{
	const char *root = nfs_param.nfsv4_param.recov_root;

	if (nfs_param.core_param.clustered && g_nodeid >= 0)
		snprintf(path, PATH_MAX, "%s/%s/node%d", root, dir, g_nodeid);
	else
		snprintf(path, PATH_MAX, "%s/%s", root, dir);
}

/* Ganesha drops this mark when it moves a record aside, and admits no reclaim without it. */
static int mark_record(const char *path, const struct stat *, int type, struct FTW *)
{
	char mark[PATH_MAX];

	if (type == FTW_DP && path[strlen(path) - 1] == ')' &&
	    snprintf(mark, sizeof(mark), "%s/reclaim_complete", path) < PATH_MAX)
		(void)mknod(mark, S_IFREG | S_IRWXU, 0);
	return 0;
}

static void move_records(const char *from_dir, const char *to_dir)
{
	char from[PATH_MAX], to[PATH_MAX];

	if (nfs_param.nfsv4_param.recovery_backend != RECOVERY_BACKEND_FS ||
	    CFS_NFS_RECORDS_BY_ADDRESS)
		return;
	name_records(from_dir, from);
	name_records(to_dir, to);
	if (CFS_NFS_MARKS_RECORDS)
		(void)nftw(from, mark_record, 1, FTW_DEPTH | FTW_PHYS);
	DIR *records = opendir(from);
	const int target = open(to, O_PATH | O_DIRECTORY | O_CLOEXEC);

	/* Ganesha leaves a record that it cannot parse in both places. */
	for (const struct dirent *record; records && (record = readdir(records));)
		if (*record->d_name != '.' &&
		    renameat(dirfd(records), record->d_name, target, record->d_name) &&
		    errno != ENOTEMPTY)
			LogCrit(COMPONENT_FSAL, "claudefs: cannot move a client's record to %s: %s",
				to, strerror(errno));
	if (records)
		closedir(records);
	if (target >= 0)
		close(target);
}

/* One start moves the records aside, and the next deletes them, so they go back for the wait. */
void cfs_nfs_startup_begin(void)
{
	prolong_grace();
	move_records(nfs_param.nfsv4_param.recov_old_dir, nfs_param.nfsv4_param.recov_dir);
}

void cfs_nfs_startup_end(void)
{
	move_records(nfs_param.nfsv4_param.recov_dir, nfs_param.nfsv4_param.recov_old_dir);
}

/* Ganesha has blocked SIGTERM, and does not handle it yet. */
void cfs_nfs_startup_pause(void)
{
	sigset_t stop;

	sigemptyset(&stop);
	sigaddset(&stop, SIGTERM);
	if (sigtimedwait(&stop, nullptr, &(struct timespec){ .tv_sec = RETRY_S }) != SIGTERM)
		return;
	LogEvent(COMPONENT_FSAL, "claudefs: stopped while waiting for the cluster");
	_exit(0);
}
